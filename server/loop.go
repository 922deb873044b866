package server

import (
	"context"
	"runtime"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/pace"
)

// readSize is the size of the shared read buffer. It limits the bytes read from a socket per event-loop
// iteration, so that a busy client cannot starve the others.
const readSize = 64 << 10

// maxEvents is how many ready sockets the poller reports at a time.
const maxEvents = 512

// runEventLoop runs the event loop until the server shuts down. Canceling ctx starts a shutdown.
func (s *Server) runEventLoop(ctx context.Context) error {
	evs := make([]netpoll.Event, 0, maxEvents)
	end := s.loop.Mono() // end of the previous iteration
	for !s.loop.Stopped {
		s.onIteration()
		s.heartbeats.vitals.Sleep()
		idle := s.pollTimeout()
		if len(evs) > 0 && idle != 0 && s.sleeper.Pays() {
			s.loop.Poller.Rest(s.sleeper.For())
			s.sleeper.Rested(s.loop.Mono() - end)
		}
		var err error
		evs, err = s.loop.Poller.Wait(evs[:0], idle)
		if err != nil {
			return err
		}
		s.startIteration()
		s.requests.beginIteration(s.loop.TurnMono, end, s.lastIteration)
		s.handleAll(evs)
		s.finishIteration()
		now := s.loop.Mono()
		s.publishVitals(now)
		if len(s.requests.pending) > 0 {
			s.requests.advance(now)
		}
		s.stats.Iterations++
		s.lastIteration = now - s.loop.TurnMono
		s.stats.LoopTime += s.lastIteration
		var late time.Duration // time asleep beyond the poll timeout
		if idle >= 0 {
			late = max(0, s.loop.TurnMono-end-idle)
		}
		s.stats.Stalls.EndIteration(s.loop.Started, now, late, s.lastIteration)
		s.sleeper.Turned(s.loop.TurnMono-end, now)
		s.threads.adjust(s.cfg.IOThreads, &s.loop, &s.log, now, s.stats.Commands)
		end = now
		if ctx.Err() != nil && !s.loop.Stopped { // a second shutdown could save the data of an aborted script
			s.scripts.shutdownSignaled.Store(false)
			s.shutdown.Signal(context.Cause(ctx))
			s.stuck.terminator.SetStopping(s.shutdown.Pending())
		}
	}
	return s.stopErr
}

// finishIteration runs the steps that follow command execution in each event-loop iteration.
// Correctness depends on their order.
func (s *Server) finishIteration() {
	s.runInbox()      // first: later steps use the results of background work
	s.resumeYielded() // executes commands, so it precedes the remaining steps
	s.resumeWriters() // likewise
	s.resumeForRoom() // likewise
	s.heartbeats.vitals.SetCommand(nil)
	s.loop.RunTimers()           // before output, so that timer output is sent in this iteration
	s.loads.Step()               // before replication, which waits for the load to finish
	s.stepReplication()          // before output: decides what each replica is sent
	s.stepCluster()              // after replication: advertises the replication offset
	s.keyWaits.Serve()           // after every step that can unblock commands
	s.indexes.Step()             // after the steps that modify keys
	s.stepSliced()               // after indexing, so that queries see the changes
	s.snap.Step(s.lastIteration) // after commands, so that this iteration's requests share a snapshot
	if s.evictor.Step() {        // the last step that modifies keys
		s.keyWaits.Serve()
	}
	s.tracker.SendBroadcasts() // after eviction, so that invalidations cover every change
	s.commitChanges()          // after the last step that modifies keys
	// After the last read command: requests the replica ACKs that prove this server was still the
	// master.
	s.stepNoLoss()
	s.flushBeforeFsync()
	s.aof.Step()       // before output: writes reach the AOF before their replies are sent
	s.disk.Room.Step() // after the AOF has taken the iteration's writes
	s.closeScheduled() // before output: sessions about to close are sent nothing
	s.flushOutputs()   // holds replies whose writes are not durable yet
	s.release()        // after flushOutputs, so that replicas apply new writes in parallel
	s.evictSessions()  // after output, so that sent bytes are not counted
}

// ioThreads is the number of I/O threads.
type ioThreads struct {
	count  int
	scaler pace.Threads
}

// adjust sets the number of I/O threads from io-threads or, in automatic mode, from the
// measured load.
func (t *ioThreads) adjust(configured int, l *loop.Loop, log *zerolog.Logger, now time.Duration, commands uint64) {
	n := configured - 1
	if n < 0 {
		if !t.scaler.Turned(now-l.TurnMono, now) {
			return
		}
		n = t.scaler.Decide(now, commands, runtime.GOMAXPROCS(0))
	}
	if n == t.count {
		return
	}
	t.count = n
	log.Debug().Int("threads", n).Msg("Changing the number of I/O threads")
	if err := l.Poller.Spread(n); err != nil {
		log.Warn().Err(err).Msg("Failed to change the number of I/O threads")
	}
}

// pollTimeout returns how long the poller may block. It is zero while work is pending.
func (s *Server) pollTimeout() time.Duration {
	if s.snap.Scanning() || s.loads.Busy() || len(s.resumed) > 0 || len(s.yielded) > 0 || len(s.accepted) > 0 ||
		len(s.sched.queue) > 0 || s.mayResumeWriters() || s.nextForRoom() != nil || s.evictor.Pending() || s.indexes.Busy() || s.hasSlicedWork() {
		return 0
	}
	idle := s.loop.IdleFor()
	for _, left := range [...]time.Duration{s.repl.UntilAckTimeout(s.loop.Now()), s.untilSlowTurn()} {
		if left >= 0 && (idle < 0 || left < idle) {
			idle = left
		}
	}
	return idle
}

// startIteration refreshes the cached clocks. Within an iteration, time advances after each command.
func (s *Server) startIteration() {
	s.loop.StartTurn()
	s.heartbeats.vitals.BeginIteration(s.loop.TurnMono)
	s.cmdMono = s.loop.TurnMono
	s.space.SetNow(s.loop.TurnWall)
}

// nowMS returns the start time of the current command in Unix ms.
func (s *Server) nowMS() int64 {
	return s.loop.TurnWall + int64((s.cmdMono-s.loop.TurnMono)/time.Millisecond)
}

// runInbox handles new connections, work posted by other goroutines, and unblocked sessions.
func (s *Server) runInbox() {
	s.registerAccepted()
	s.loop.RunInbox()
	s.resumeSessions()
}

// resumeSessions executes the buffered input of unblocked sessions. It dequeues them one at a time
// because it is reentrant: if one runs a long script, serveBusy calls it for the rest.
func (s *Server) resumeSessions() {
	for n := len(s.resumed); n > 0 && len(s.resumed) > 0; n-- {
		c := s.resumed[0]
		s.resumed[0], s.resumed = nil, s.resumed[1:]
		if c == s.scripts.run.client {
			s.resumed = append(s.resumed, c)
			continue
		}
		c.resuming, c.arrivedAt = false, s.loop.TurnMono
		if !c.closed && !c.isBlocked() {
			c.consume(nil)
		}
	}
}

func (s *Server) handle(ev *netpoll.Event) {
	if c, ok := ev.Owner.(*session); ok {
		s.serveSession(c, ev.Readable, ev.Writable)
	} else if ev.Owner != nil {
		node.Handle(ev)
	}
}

// serveSession writes c's output and reads its input, as far as its socket may be ready for that.
func (s *Server) serveSession(c *session, readable, writable bool) {
	if c.closed {
		return
	}
	// Leave newly queued output to flushOutputs, because it may have to wait until its writes are
	// durable. See package held.
	if writable && (c.hold.Held() || !c.outQueued) {
		c.flush()
	}
	switch {
	case !readable || c.closed:
	case c.isTunnel():
		s.serveTunnel(c)
	case c.readPaused && c.ahead == nil: // resuming re-arms the read event
		c.closeIfReset()
	case len(c.in) > 0 && c.delaysRead():
	case c.isMigrationSource():
		s.readMigration(c)
	default:
		s.readFrom(c)
	}
}

// closeScheduled closes the sessions marked by scheduleClose.
func (s *Server) closeScheduled() {
	for i, c := range s.closeQueue {
		s.closeQueue[i] = nil
		if !c.closed {
			c.close(c.closeASAP)
		}
	}
	s.closeQueue = s.closeQueue[:0]
}

// flushOutputs flushes each session with pending output once. It skips the client of a running script,
// whose reply may be incomplete.
func (s *Server) flushOutputs() {
	scriptClient := s.scripts.run.client
	waits := false
	for i := 0; i < len(s.pendingOut); i++ { // closing a session can queue output for others
		c := s.pendingOut[i]
		s.pendingOut[i] = nil
		if c == scriptClient && !c.closed {
			waits = true
		} else {
			s.flushOrHold(c)
		}
	}
	s.pendingOut = s.pendingOut[:0]
	if waits {
		s.pendingOut = append(s.pendingOut, scriptClient)
	}
}
