package proxy

import (
	"sync/atomic"
	"time"
)

// loopSummary is what a heartbeat tells the sentinels about an event loop.
type loopSummary struct {
	master           string
	clients, waiting int
}

// quietState lets other goroutines skip an event loop at which nothing is happening, because waking its thread costs
// more than their questions. A loop is quiet from a sweep that finds no recent or pending request until its next work.
type quietState struct{ summary atomic.Pointer[loopSummary] }

// end runs before the loop does any work.
func (q *quietState) end() {
	if q.summary.Load() != nil {
		q.summary.Store(nil)
	}
}

// isQuietSince reports whether c has had no work since the sweep at that time, and awaits neither a server nor its reply.
func (c *conn) isQuietSince(sweptAt time.Duration) bool {
	return c.updatedAt < sweptAt && c.sentAt == 0 && !c.waiting && !c.dirty
}

func (l *eventLoop) currentSummary() loopSummary {
	return loopSummary{master: l.route.master, clients: l.conns.Len(), waiting: l.stats.Waiting}
}

// quietSummary returns nil unless the loop is quiet. Any goroutine may call it.
func (l *eventLoop) quietSummary() *loopSummary {
	if len(l.inbox) > 0 {
		return nil
	}
	return l.quiet.summary.Load()
}

// summary waits for the loop, unless it is quiet. Any goroutine may call it.
func (l *eventLoop) summary() (s loopSummary) {
	if quiet := l.quietSummary(); quiet != nil {
		return *quiet
	}
	l.call(func() { s = l.currentSummary() })
	return s
}

// hasActiveClients reports whether the loop has clients and is not quiet. Any goroutine may call it.
func (l *eventLoop) hasActiveClients() bool { return l.clients.Load() > 0 && l.quietSummary() == nil }
