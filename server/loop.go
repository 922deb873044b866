package server

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/node"
)

// readSize is the loop's shared read buffer: what one readable socket may
// bring in one turn, so that one busy client cannot starve the others.
const readSize = 64 << 10

// runTurns runs turns until ctx ends and the shutdown that this causes is done.
func (s *Server) runTurns(ctx context.Context) error {
	evs := make([]netpoll.Event, 0, 512)
	var end time.Duration // of the last turn
	for !s.loop.Stopped {
		s.turn()
		idle := s.idleFor()
		if len(evs) > 0 && idle != 0 && s.rest.Pays() {
			s.loop.Poller.Rest(s.rest.For())
			s.rest.Rested(s.loop.Mono() - end)
		}
		var err error
		evs, err = s.loop.Poller.Wait(evs[:0], idle)
		if err != nil {
			return err
		}
		s.startTurn()
		s.handleAll(evs)
		s.finishTurn()
		now := s.loop.Mono()
		s.stats.turns++
		s.lastTurn = now - s.loop.TurnMono
		s.stats.turnTime += s.lastTurn
		s.rest.Turned(s.loop.TurnMono-end, now)
		s.spread(now)
		end = now
		if ctx.Err() != nil {
			s.shutdownBySignal(context.Cause(ctx))
		}
	}
	return s.stopErr
}

// finishTurn is what follows the commands of a turn, in an order on which the data depend.
func (s *Server) finishTurn() {
	s.runInbox()        // first: the steps below continue the work that other goroutines have finished
	s.resumeYielded()   // with the other commands
	s.loop.RunTimers()  // before output: what they send leaves in this turn
	s.stepLoading()     // before replication, which waits for its end
	s.replicationTurn() // before output: it settles what each replica gets
	s.clusterTurn()     // after replication, whose offset it tells the other nodes
	s.serveReady()      // after all that may let waiting commands run
	s.indexes.Step()    // after what changes keys
	s.stepSliced()      // after it: queries find what has changed
	s.stepSnapshot()    // after the commands: all that asked for a snapshot in this turn share it
	s.stepEviction()    // the last to change keys
	s.tellBroadcasts()  // so this names each key that has changed
	s.noLoss.step()     // after the last read: it asks the copies to confirm what reads rest on, too
	s.aof.Step()        // before output: no reply may be ahead of the file
	s.endDoomed()       // before output: they get none
	s.flushOutputs()    // holds back what is not safe yet
	s.release()         // after it: replicas work on what is new while this writes
	s.evictSessions()   // after output: what has been written counts no more
}

// spread has threads read and write the sockets if that pays, or io-threads says so.
func (s *Server) spread(now time.Duration) {
	n := s.cfg.IOThreads - 1
	if n < 0 {
		if !s.spreading.Turned(now-s.loop.TurnMono, now) {
			return
		}
		n = s.spreading.Decide(now, s.stats.commands, runtime.GOMAXPROCS(0))
	}
	if n == s.threads {
		return
	}
	s.threads = n
	s.log.Debug().Int("threads", n).Msg("Threads that read and write sockets")
	if err := s.loop.Poller.Spread(n); err != nil {
		s.log.Warn().Err(err).Msg("Sockets cannot be spread over threads")
	}
}

// idleFor is how long a turn may wait: not at all while there is work left over.
func (s *Server) idleFor() time.Duration {
	if s.snap.walking() || s.loading.busy() || len(s.resumed) > 0 || len(s.yielded) > 0 || len(s.arrived) > 0 ||
		s.evicting.goesOn || s.indexes.Busy() || s.hasSlicedWork() {
		return 0
	}
	return s.loop.IdleFor()
}

// startTurn reads the clocks; within a turn time moves with the commands' own.
func (s *Server) startTurn() {
	s.loop.StartTurn()
	s.cmdMono = s.loop.TurnMono
	s.space.SetNow(s.loop.TurnWall)
}

// nowMS is the Unix time in ms at the start of the command that runs.
func (s *Server) nowMS() int64 {
	return s.loop.TurnWall + int64((s.cmdMono-s.loop.TurnMono)/time.Millisecond)
}

// runInbox takes what other goroutines have brought.
func (s *Server) runInbox() {
	s.connectArrived()
	s.loop.RunInbox()
	s.resumeSessions()
}

// resumeSessions goes on with sessions that were blocked and have bytes waiting. Each stays in the queue until
// its turn: if an earlier one runs a long script, serveBusy calls this again for the rest.
func (s *Server) resumeSessions() {
	for n := len(s.resumed); n > 0 && len(s.resumed) > 0; n-- {
		c := s.resumed[0]
		s.resumed[0], s.resumed = nil, s.resumed[1:]
		if c == s.scripts.run.by {
			s.resumed = append(s.resumed, c)
			continue
		}
		c.resuming = false
		if !c.closed && !c.isBlocked() {
			c.consume(nil)
		}
	}
}

// handleAll serves the connections that are ready, some at a time.
func (s *Server) handleAll(evs []netpoll.Event) {
	for i := range evs {
		if s.loop.Stopped {
			break // what a client sends after the last save is not acknowledged
		}
		if i%keyspace.WarmMax == 0 && i+1 < len(evs) {
			s.batch = evs[i:min(i+keyspace.WarmMax, len(evs))]
			s.readAhead(s.batch)
		}
		s.handle(&evs[i])
	}
	s.batch = nil
}

func (s *Server) handle(ev *netpoll.Event) {
	c, ok := ev.Owner.(*session)
	if !ok && ev.Owner != nil {
		node.Handle(ev)
	}
	if !ok || c.closed {
		return
	}
	if ev.Writable && (c.held || !c.outQueued) { // what is queued may have to wait: see holding
		c.flush()
	}
	switch {
	case !ev.Readable || c.closed:
	case c.yielded && c.ahead == nil: // resumeYielded has the event reported again
	case c.receives():
		s.readMove(c)
	default:
		s.readFrom(c)
	}
}

// readFrom reads what has arrived, once, and executes it. It reports whether there was something.
func (s *Server) readFrom(c *session) bool {
	buf, n, fresh := c.ahead, len(c.ahead), true
	if c.ahead = nil; buf == nil {
		buf, fresh = c.readBuffer(s.rbuf)
		var err error
		if n, err = c.read(buf); err != nil {
			if !errors.Is(err, netpoll.ErrAgain) {
				c.close(byItself)
			}
			return false
		}
	}
	s.stats.reads++
	s.stats.threadedReads += uint64(min(s.threads, 1))
	s.rest.Read(c.readAt, s.loop.TurnMono)
	c.readAt = s.loop.TurnMono
	s.stats.netIn += uint64(n)
	c.netIn += uint64(n)
	c.lastActive = s.loop.TurnWall
	if c.upload != nil {
		s.stats.netReplIn += uint64(n)
		s.repl.Received(n, s.loop.Now())
	}
	if fresh {
		c.consume(buf[:n])
		return true
	}
	c.in = c.in[:len(c.in)+n]
	switch {
	case !c.queryLimitOK():
	case c.isBlocked():
		c.account()
	default:
		c.consume(nil)
	}
	return true
}

// endDoomed closes the sessions that doom has marked in this turn.
func (s *Server) endDoomed() {
	for i, c := range s.doomed {
		s.doomed[i] = nil
		if !c.closed {
			c.close(c.doomed)
		}
	}
	s.doomed = s.doomed[:0]
}

// flushOutputs writes each session that has output, once. The session that called a script which
// still runs is left out, since its reply may be incomplete.
func (s *Server) flushOutputs() {
	by := s.scripts.run.by
	waits := false
	for i := 0; i < len(s.pendingOut); i++ { // a session that ends may queue others
		c := s.pendingOut[i]
		s.pendingOut[i] = nil
		switch {
		case c.closed:
			c.outQueued = false
		case c == by:
			waits = true
		case s.holds(c):
			s.hold(c) // queued until it is let go
		default:
			c.outQueued = false
			c.flush()
		}
	}
	s.pendingOut = s.pendingOut[:0]
	if waits {
		s.pendingOut = append(s.pendingOut, by)
	}
}
