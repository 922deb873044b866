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

// Shard is a cluster master that a fan-out command is sent to.
type Shard struct {
	ID, Addr string
	Slots    []byte // expected slot bitmap; nil if the command does not depend on slots
	Optional bool   // the shard owns no slots, so its failure is ignored
}

// Call is one command for all shards.
type Call struct {
	Shards  []Shard
	User    string // ACL user that the command runs as
	Args    [][]byte
	Options client.Options
	// Timeout limits connecting and CLUSTER FANOUT BEGIN. The command itself may take longer.
	Timeout time.Duration
}

// Unchanged prefixes a shard's reply to a command such as FT.CREATE whose change the shard has already
// applied. The rest of the reply is the error that a standalone node would return.
const Unchanged = "UNCHANGED "

// Query runs a read-only command on all shards concurrently. The first failure cancels the rest.
func (p *Pool) Query(ctx context.Context, call *Call) ([]Reply, error) {
	if err := p.acquire(ctx); err != nil {
		return nil, err
	}
	defer p.release()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	replies := make([]Reply, len(call.Shards))
	parallel(len(replies), func(i int) {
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

// Define runs a command that changes a definition, such as FT.CREATE. Nothing changes unless all shards
// are reachable. The first shard arbitrates between conflicting commands: the others run a command only
// if it succeeds there. After a partial failure, retrying the command completes the change.
func (p *Pool) Define(ctx context.Context, call *Call) (resp.Value, error) {
	if err := p.acquire(ctx); err != nil {
		return resp.Value{}, err
	}
	defer p.release()
	n := len(call.Shards)
	conns, replies, errs := make([]*conn, n), make([]Reply, n), make([]error, n)
	parallel(n, func(i int) { conns[i], errs[i] = p.begin(ctx, call, &call.Shards[i]) })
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
	parallel(n, run)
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

// combine returns the reply that reports the most changes, or the standalone error if every shard
// replied Unchanged.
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

func parallel(n int, do func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { do(i) })
	}
	wg.Wait()
}

// begin returns a connection to shard on which CLUSTER FANOUT BEGIN has succeeded.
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
				return nil, shardError(ctx, shard.Addr, err)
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
		if c.Close(); !pooled || timed.Err() != nil { // retry only if a pooled connection turned out to be stale
			return nil, shardError(ctx, shard.Addr, err)
		}
	}
}

// finish sends the client's command and CLUSTER FANOUT END, then returns the connection to the pool.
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
		return Reply{}, shardError(ctx, c.key.addr, err)
	}
	if p.put(c); r.Value.Err() != nil {
		return Reply{}, r.Value.Err()
	}
	return r, err
}

// isReplyError reports whether err is a RESP error that can be forwarded to the client. It may be the
// call's cancellation cause rather than a reply on this connection.
func isReplyError(err error) bool { return errors.As(err, new(*resp.Error)) }

// shardError returns the client-facing error for a shard that did not reply.
func shardError(ctx context.Context, addr string, err error) error {
	switch {
	case isReplyError(context.Cause(ctx)):
		return context.Cause(ctx)
	case isReplyError(err):
		return err
	case errors.Is(err, resp.ErrReplyTooBig):
		return resp.Errorf("ERR The result of shard %s is too large to merge", addr)
	}
	return resp.Errorf("CLUSTERDOWN Shard %s is unreachable: %s", addr, client.Reason(err))
}
