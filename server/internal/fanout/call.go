package fanout

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Shard is a master that takes part in a call.
type Shard struct {
	ID, Addr string
	Slots    []byte // a bitmap; nil for a command that does not depend on slots
	Optional bool   // it has no slots, so its failure does not fail the call
}

// Call is one command for all shards.
type Call struct {
	Shards  []Shard
	User    string // whose permissions apply
	Args    [][]byte
	Options client.Options
	Timeout time.Duration // for connecting and for BEGIN; the command itself may take longer
}

// Unchanged is the reply of a shard that already has the definition that a command asks for. The
// error that a single node would return follows.
const Unchanged = "UNCHANGED "

// Query runs a read-only command on all shards concurrently. The first failure ends it.
func (p *Pool) Query(ctx context.Context, call *Call) ([]Reply, error) {
	if err := p.acquire(ctx); err != nil {
		return nil, err
	}
	defer p.release()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	replies := make([]Reply, len(call.Shards))
	each(len(replies), func(i int) {
		c, err := p.begin(ctx, call, &call.Shards[i])
		if err == nil {
			replies[i], err = p.finish(ctx, c, call)
		}
		if err != nil {
			cancel(err)
		}
	})
	return replies, context.Cause(ctx)
}

// Define runs a command that changes a definition. Nothing changes unless all shards are reachable.
// The first shard decides between conflicting commands: the others follow only if it accepts. After a
// failure halfway, the same command completes the change.
func (p *Pool) Define(ctx context.Context, call *Call) (resp.Value, error) {
	if err := p.acquire(ctx); err != nil {
		return resp.Value{}, err
	}
	defer p.release()
	n := len(call.Shards)
	conns, replies, errs := make([]*conn, n), make([]Reply, n), make([]error, n)
	each(n, func(i int) { conns[i], errs[i] = p.begin(ctx, call, &call.Shards[i]) })
	run := func(i int) {
		if c := conns[i]; c != nil {
			conns[i] = nil
			replies[i], errs[i] = p.finish(ctx, c, call)
		}
	}
	defer func() {
		for _, c := range slices.DeleteFunc(conns, func(c *conn) bool { return c == nil }) {
			c.Close()
		}
	}()
	if _, err := call.firstError(errs); err != nil {
		return resp.Value{}, err
	}
	if run(0); errs[0] != nil {
		return resp.Value{}, errs[0]
	}
	each(n, run)
	if addr, err := call.firstError(errs); err != nil {
		return resp.Value{}, resp.Errorf("%v (on shard %s; other shards have applied the command, so repeat it)", err, addr)
	}
	return combine(replies)
}

func (call *Call) firstError(errs []error) (addr string, err error) {
	for i, err := range errs {
		if err != nil && !call.Shards[i].Optional {
			return call.Shards[i].Addr, err
		}
	}
	return "", nil
}

// combine returns the reply of the shard that changed most.
func combine(replies []Reply) (best resp.Value, err error) {
	for _, r := range replies {
		switch text := r.Value.Text(); {
		case len(text) > len(Unchanged) && text[:len(Unchanged)] == Unchanged:
			err = resp.NewError(text[len(Unchanged):])
		case best.Kind == 0 || r.Value.Int > best.Int:
			best = r.Value
		}
	}
	if best.Kind != 0 {
		return best, nil
	}
	return best, err
}

func (p *Pool) acquire(ctx context.Context) error {
	select {
	case p.calls <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (p *Pool) release() { <-p.calls }

func each(n int, do func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(i) })
	}
	wg.Wait()
}

// begin returns a connection on which BEGIN has succeeded.
func (p *Pool) begin(ctx context.Context, call *Call, shard *Shard) (*conn, error) {
	timed, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	o := call.Options
	key := poolKey{shard.Addr, o.Username, o.Password, o.RESP3}
	for {
		c := p.take(key)
		pooled := c != nil
		if !pooled {
			var err error
			if c, err = dial(timed, key, o); err != nil {
				return nil, failure(ctx, shard.Addr, err)
			}
		}
		v, err := c.Do(timed, "CLUSTER", "FANOUT", "BEGIN", call.User, shard.Slots)
		if err == nil {
			return c, nil
		}
		if v.Err() != nil {
			p.put(c)
			return nil, err
		}
		if c.Close(); !pooled || timed.Err() != nil { // an idle connection may have been closed long ago
			return nil, failure(ctx, shard.Addr, err)
		}
	}
}

// finish runs the command and END, and gives the connection back.
func (p *Pool) finish(ctx context.Context, c *conn, call *Call) (r Reply, err error) {
	args := make([]any, len(call.Args))
	for i := range args {
		args[i] = call.Args[i]
	}
	if err = errors.Join(c.Send(args...), c.Send("CLUSTER", "FANOUT", "END"), c.Flush(ctx)); err == nil {
		r.Value, err = c.Receive(ctx)
	}
	if err == nil || r.Value.Err() != nil {
		r.Exported, err = c.Receive(ctx)
	}
	if err != nil && r.Exported.Err() == nil {
		c.Close()
		return Reply{}, failure(ctx, c.key.addr, err)
	}
	if p.put(c); r.Value.Err() != nil {
		return Reply{}, r.Value.Err()
	}
	return r, err
}

// forClient reports whether an error is meant for the client. It need not be a reply on the connection
// that returned it: it may be why the call was cancelled.
func forClient(err error) bool { return errors.As(err, new(*resp.Error)) }

// failure is the client's error for a shard that gave no reply.
func failure(ctx context.Context, addr string, err error) error {
	switch {
	case forClient(context.Cause(ctx)):
		return context.Cause(ctx)
	case forClient(err):
		return err
	case errors.Is(err, resp.ErrReplyTooBig):
		return resp.Errorf("ERR The result of shard %s is too large to merge", addr)
	}
	return resp.Errorf("CLUSTERDOWN Shard %s is unreachable: %s", addr, client.Reason(err))
}
