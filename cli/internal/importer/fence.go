package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/cutover"
)

// This file lifts the fence. That must work after whatever has failed, so it needs neither a transaction, nor a
// writable file, nor the other processes, and it judges by the resulting value rather than by the reply.

// escape holds a claimed connection to each process of the source. Through these, the driver may lift the fence
// without the target: a successor closes them before it applies its own fence.
type escape struct {
	mu                 sync.Mutex
	servers, sentinels []*conn
	close              func()
}

// rehearse executes the commands of s.Fence on every process, with the original values. The caller closes the result.
func (d *Driver) rehearse(ctx context.Context, s *State) (*escape, error) {
	held, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	e := &escape{close: cancel}
	if s.Fence == nil {
		return e, nil
	}
	hold := func(addr string, o client.Options, into *[]*conn, try func(*conn) error) error {
		if slices.Contains(s.Ignore, addr) {
			return nil
		}
		c, err := dial(held, addr, o)
		if err == nil {
			err = cmp.Or(c.all([]any{"CLIENT", "SETNAME", c.name}), d.claim(ctx, c)) // a successor finds it by its name
		}
		if err != nil {
			return err
		}
		e.mu.Lock()
		*into = append(*into, c)
		e.mu.Unlock()
		return try(c)
	}
	return e, cmp.Or(concurrently(slices.Sorted(maps.Keys(s.Fence.Servers)), func(addr string) error {
		return hold(addr, d.Source, &e.servers, func(c *conn) error { return setFence(c, s.Fence, false) })
	}), concurrently(slices.Sorted(maps.Keys(s.Fence.Sentinels)), func(addr string) error {
		return hold(addr, d.SourceSentinel, &e.sentinels, func(c *conn) error {
			return c.all([]any{"SENTINEL", "SET", s.MasterName, "quorum", s.Fence.Sentinels[addr]})
		})
	}))
}

// lift lifts the fence. The phase Opening must not have been proposed.
func (e *escape) lift(d *Driver, s *State) {
	defer time.AfterFunc(briefTimeout, e.close).Stop()
	err := concurrently(slices.Concat(e.servers, e.sentinels), func(c *conn) error {
		if slices.Contains(e.sentinels, c) {
			return d.liftQuorum(c, s)
		}
		_, _ = c.do("CLIENT", "UNPAUSE") // otherwise it times out
		return d.liftServer(c, s.Fence)
	})
	if err == nil && len(e.servers) > 0 { // otherwise [Driver.unfence] reports it
		d.Log("The fence is lifted.")
	}
}

// concurrently calls f for all elements, and returns the first one's error.
func concurrently[T any](all []T, f func(T) error) error {
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, e := range all {
		running.Go(func() { errs[i] = f(e) })
	}
	running.Wait()
	return cmp.Or(errs...)
}

// liftServer restores a server's settings.
func (d *Driver) liftServer(c *conn, f *Fence) error {
	if fenced, err := isFenced(c); fenced || err != nil {
		_, _ = c.do("CONFIG", "SET", "min-replicas-max-lag", f.Servers[c.addr][1]) // the next command shows a failure
		if _, err := c.do("CONFIG", "SET", "min-replicas-to-write", f.Servers[c.addr][0]); err != nil {
			if fenced, unknown := isFenced(c); fenced || unknown != nil {
				return err
			}
		}
	}
	if f.Volatile {
		return nil
	}
	_, err := c.do("CONFIG", "REWRITE")
	if isReply(err) {
		d.warn("%v. If its configuration file has min-replicas-to-write %s or a new replicaof, remove that before it restarts.", err, unreachable)
		return nil
	}
	return err
}

// liftQuorum restores a sentinel's quorum. Redis applies it even if it then fails to save its file.
func (d *Driver) liftQuorum(c *conn, s *State) error {
	_, err := c.do("SENTINEL", "SET", s.MasterName, "quorum", s.Fence.Sentinels[c.addr])
	if isReply(err) {
		if m, _ := c.monitored(s.MasterName); field(m, "quorum") == s.Fence.Sentinels[c.addr] {
			d.warn("%v. If its configuration file has the quorum %s, correct that before it restarts.", err, unreachable)
			return nil
		}
	}
	return err
}

// liftServers lifts the fence of each server for which claim succeeds. It reports whether every shard then has a
// writable master.
func (d *Driver) liftServers(ctx context.Context, s *State, claim func(context.Context, *conn) error) (open bool, err error) {
	var masters atomic.Int64
	err = d.eachServer(ctx, s, nil, func(c *conn) error {
		err := claim(ctx, c)
		if err == nil {
			err = d.liftServer(c, s.Fence)
		}
		if now, refused := c.info(); err == nil && (now["role"] == "master" || isReply(refused) && c.addr == s.Fence.Master) {
			masters.Add(1)
		}
		return err
	})
	return masters.Load() >= int64(max(s.Fence.Shards, 1)), err
}

// unfence lifts the fence before the target has been opened, and ends the pause. If a process cannot be reached, the
// fence stays in the record, and left says why. A reason withdraws the cutover.
func (d *Driver) unfence(ctx context.Context, s *State, reason string) (left, err error) {
	open, next := true, s.Phase
	if s.Fence != nil {
		var sentinels sync.WaitGroup
		var quorumErr error
		lifting, cancel := context.WithTimeout(ctx, dialTimeout+briefTimeout)
		defer cancel()
		sentinels.Go(func() {
			quorumErr = d.eachSentinel(lifting, s, func(c *conn) error {
				if err := d.claimIfAllowed(lifting, c); err != nil {
					return err
				}
				return d.liftQuorum(c, s)
			})
		})
		open, left = d.liftServers(lifting, s, d.claimIfAllowed)
		sentinels.Wait()
		open, left = open || left == nil, cmp.Or(left, quorumErr)
	}
	if next == cutover.Fencing {
		next = next.Rule().Back
	}
	return left, d.advance(ctx, s, next, func(s *State) {
		if s.SourceClosed, s.Refusal = !open, cmp.Or(reason, s.Refusal); left == nil {
			s.Fence = nil
		}
	})
}

// warnings collects what the operator must repair by hand. It is safe for concurrent use.
type warnings struct{ seen sync.Map }

// warn logs a warning once. The next commit records it for the other commands.
func (d *Driver) warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, again := d.warnings.seen.LoadOrStore(text, nil); !again {
		d.Alert("Warning: %s", text)
	}
}

func (w *warnings) addTo(s *State) {
	const maxWarnings = 32
	for text := range w.seen.Range {
		if !slices.Contains(s.Warnings, text.(string)) && len(s.Warnings) < maxWarnings {
			s.Warnings = append(s.Warnings, text.(string))
		}
	}
}
