package sentinel

import (
	"context"

	"github.com/vedette-ha/vedette/failover"
)

// At a failover, thousands of clients ask for the master. They wait for their turn outside the event loop's queue,
// so that the requests of peers and of the sentinel's own jobs find at most a few ahead of them. Proxies have
// their own turns, because a planned failover waits for their heartbeats.
const clientTurns, proxyTurns = 2, 8

// turns limits how many sessions of one kind are in the event loop's queue.
type turns chan struct{}

// take runs f during a turn. It returns the result of f, or the cause of ctx's end.
func (t turns) take(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return f()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// doForClient is [Sentinel.do] for a client's request.
func (s *Sentinel) doForClient(ctx context.Context, f func(*loop)) error {
	return s.clients.turns.take(ctx, func() error { return s.do(ctx, f) })
}

// withMaster is [Sentinel.withMaster] for a client's request.
func (c *session) withMaster(ctx context.Context, name []byte, f func(lp *loop, m *failover.Master)) error {
	return c.s.clients.turns.take(ctx, func() error { return c.s.withMaster(ctx, string(name), f) })
}
