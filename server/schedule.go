package server

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/prefetch"
	"github.com/vedette-ha/vedette/server/internal/slowlane"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Overload must not look like failure. Control connections, which are replication links and sentinels, are
// therefore served as soon as they are ready, and clients take turns in a queue. Once the clients have used
// their time slice, the iteration ends after the current command, even in the middle of a pipeline.

// clientSlice is how long clients may run in one iteration. It is long enough that ordinary iterations, and
// their group commits, are not cut short.
const clientSlice = 5 * time.Millisecond

// scheduler decides which connections an iteration serves.
type scheduler struct {
	control ordered.Map[*session, struct{}]
	queue   []*session // clients that wait for a turn, oldest first; may include some that have had it
	// sliceEnd is when the clients' time ends, as server uptime. It is 0 if there is no control connection
	// to make room for.
	sliceEnd time.Duration
	ahead    []byte // input read from a batch of clients; see readAhead
	slow     slowlane.Lane[*command.Command, *session]
}

// turn is the work that a client in scheduler.queue waits to do.
type turn struct {
	queued, readable, writable bool
	preempted                  bool // session.in may hold complete commands
}

// becomeControl gives c priority over clients. The event loop reads its socket itself, because the input
// from an I/O thread would queue behind theirs.
func (c *session) becomeControl() {
	if c.control || c.conn == nil {
		return
	}
	c.control = true
	c.srv.listeners.Prefer(fairshare.HostOf(c.conn.RemoteAddr()))
	c.srv.sched.control.Set(c, struct{}{})
	c.srv.loop.Poller.Retain(c.conn, true)
}

// claimControl is called when c behaves like a sentinel. Any client can do that, so its user decides.
func (c *session) claimControl() {
	if !c.control && c.user != nil && frontend.MayControlServer(c.user) {
		c.becomeControl()
	}
}

// handleAll serves the connections that are ready, and the clients left over from earlier iterations.
func (s *Server) handleAll(evs []netpoll.Event) {
	s.startSlice()
	for i := range evs {
		ev := &evs[i]
		c, _ := ev.Owner.(*session)
		if c != nil && !c.turn.queued {
			c.noteArrival()
		}
		switch {
		case s.loop.Stopped:
			return // do not acknowledge commands after the final save
		case c != nil && ev.Readable && c.wasResetWhilePostponed():
			c.close(disconnect.PeerHangup)
		case c == nil || c.control || !c.turn.queued && c.isConnecting():
			s.handle(ev)
		default:
			c.turn.readable, c.turn.writable = c.turn.readable || ev.Readable, c.turn.writable || ev.Writable
			c.enqueue()
		}
	}
	s.startSlice()
	s.runClients()
	if s.sched.slow.Active() {
		s.runSlowLane()
	}
	if s.sliceOver() || len(evs) >= maxEvents {
		s.pollControl()
	}
}

// isConnecting reports whether c has yet to show who it is. It may be a control connection, and can run
// only cheap commands.
func (c *session) isConnecting() bool { return c.unauthEntry.Queued() || c.reserved }

// wasResetWhilePostponed is called for a read event. While reads are paused, the poller reports only a broken
// connection, and repeats that until the session is closed.
func (c *session) wasResetWhilePostponed() bool {
	return c.readPaused && c.isBlocked() && c.srv.loop.Poller.HungUp(c.conn)
}

func (c *session) enqueue() {
	if !c.turn.queued {
		c.turn.queued = true
		c.srv.sched.queue = append(c.srv.sched.queue, c)
	}
}

// startSlice starts the clients' time at the end of the last command, which saves reading the clock.
func (s *Server) startSlice() {
	s.sched.sliceEnd = 0
	if s.sched.control.Len() > 0 {
		s.sched.sliceEnd = s.cmdMono + clientSlice
	}
}

// sliceOver reports whether the clients' time was used up when the last command ended.
func (s *Server) sliceOver() bool { return s.sched.sliceEnd != 0 && s.cmdMono >= s.sched.sliceEnd }

// runClients gives the queued clients their turns until the time slice ends. It reads from them in batches,
// to prefetch the keys of each batch.
func (s *Server) runClients() {
	q := &s.sched
	n, done := len(q.queue), 0
	for ; done < n && !s.loop.Stopped && !s.sliceOver(); done++ {
		if done%keyspace.WarmMax == 0 && done+1 < n {
			s.readAhead(q.queue[done:min(done+keyspace.WarmMax, n)])
		}
		s.takeTurn(q.queue[done])
	}
	for _, c := range q.queue[done:min(done+keyspace.WarmMax, n)] {
		if c.ahead != nil && !c.closed {
			s.readFrom(c) // only moves the input out of the shared buffer, since the time is up
		}
	}
	q.queue = slices.Delete(q.queue, 0, done)
}

// takeTurn does the work for which c is queued, if any.
func (s *Server) takeTurn(c *session) {
	t := c.turn
	c.turn = turn{}
	if t.preempted && !c.closed && !c.isBlocked() {
		// Read no more until the buffered commands have run and their replies are flushed, because
		// reading EOF closes the session.
		if c.consume(nil); t.readable {
			c.turn.readable, t.readable, c.arrivedAt = true, false, s.cmdMono
			c.enqueue()
		}
	}
	s.serveSession(c, t.readable, t.writable)
	if t.writable {
		s.cmdMono = s.loop.Mono()
	}
}

// preempts is called before each command once the time slice is over. It reports whether c must stop, and
// then queues it for another turn.
func (c *session) preempts() bool {
	if c.control || c.isConnecting() || c.isMigrationSource() || c.srv.scripts.busy.on {
		return false
	}
	c.turn.preempted = true
	c.enqueue()
	return true
}

// pollControl serves the control connections without an event. Their input may have arrived during the
// clients' commands, or the poller may have more ready connections than it reports at a time.
func (s *Server) pollControl() {
	for c := range s.sched.control.All() {
		if s.loop.Stopped {
			return
		}
		s.serveSession(c, true, c.wantWrite)
	}
	// The replication stream gets as much time as the clients.
	for more := s.loop.Within(clientSlice); s.master != nil && !s.master.isBlocked() && !s.loop.Stopped && more(); {
		if !s.readFrom(s.master) {
			return
		}
	}
}

// pauseRead stops or resumes reading from c's connection.
func (c *session) pauseRead(on bool) {
	c.readPaused = on
	c.conn.PauseRead(on || c.share.readPaused)
}

// readAhead reads from a batch of clients before executing any of their commands, and prefetches the
// key of each client's first command.
func (s *Server) readAhead(batch []*session) {
	var keys prefetch.Batch
	free := s.sched.ahead
	for _, c := range batch {
		if !c.turn.readable || !c.readsAhead() || len(free) < readSize {
			continue
		}
		size, err := c.conn.Read(free[:readSize])
		if err != nil {
			continue // readFrom will get the same error
		}
		c.ahead, free = free[:size], free[size:]
		keys.Add(c.ctx.DB, c.ahead)
	}
	s.prefetcher.Load(&keys)
}

// readsAhead reports whether the session's next input starts a new command that will run in this batch.
// The master link is excluded because another client's command can block it.
func (c *session) readsAhead() bool {
	return !c.closed && c.ahead == nil && len(c.in) == 0 && !c.isBlocked() && !c.readPaused && c.masterLink == nil && !c.isMigrationSource()
}
