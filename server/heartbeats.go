package server

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/beats"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// heartbeats connects the event loop to package beats.
type heartbeats struct {
	vitals    beats.Vitals
	publisher beats.Publisher
	screen    beats.Screen
}

// initHeartbeats must run after the users are created, and before commands are renamed.
func (s *Server) initHeartbeats() {
	h := &s.heartbeats
	h.vitals.RunID, h.vitals.Now, h.vitals.Disk, h.vitals.Master = s.process.RunID, s.loop.Mono, s.aof.Ops, s.link.DescribeMaster
	allows := func(name string) func(*acl.User) bool {
		r := s.table.Original([]byte(name)).ACLRequest([][]byte{[]byte(name)}, nil)
		return func(u *acl.User) bool { return u.Check(&r).Reason == acl.Allowed }
	}
	// A heartbeat reveals less than INFO or PSYNC.
	ping, inform, psync := allows("ping"), allows("info"), allows("psync")
	h.publisher.Vitals, h.publisher.Permits = &h.vitals, func(u *acl.User) bool { return ping(u) && (inform(u) || psync(u)) }
	replicaOf, slaveOf := allows("replicaof"), allows("slaveof")
	h.publisher.MayOrder = func(u *acl.User) bool { return replicaOf(u) || slaveOf(u) }
	h.screen.Publisher, h.screen.Users, h.screen.Throttle, h.screen.Accepted = &h.publisher, s.users, &s.authThrottle, s.accepted
	h.screen.Wake = func() { s.loop.Poller.Wake() }
	h.screen.Init()
}

// publishVitals runs at the end of each event-loop iteration.
func (s *Server) publishVitals(now time.Duration) {
	var waits beats.Waits
	if s.held.Len() > 0 {
		oldest := s.held.All()[0]
		waits = beats.Waits{Since: oldest.Since(), Disk: s.aof.Safe().Before(oldest.Await().Place), Replica: s.noLoss.AwaitsReplicas(oldest.Await())}
	}
	s.heartbeats.vitals.EndIteration(now, s.vitalState(), int64(s.repl.Stream().Offset()), waits)
}

func (s *Server) vitalState() beats.State {
	state := beats.State{Replica: s.isReplica(), Loading: s.loads.Active(), WriteFault: s.writeFault(), Protected: s.protected(),
		Silent: s.paused.Conditions().Has(admission.PauseSilent), StopGrace: s.stopGrace()}
	if s.stuck.terminator.Restart != nil {
		state.Restart = s.restartEffect()
	}
	return state
}

// writeFault returns why the server could not store a write, if it were the master.
func (s *Server) writeFault() info.WriteFault {
	switch err := s.aof.Err(); {
	case s.cfg.AppendOnly && s.disk.Full(), s.lacksRoom():
		return info.WriteDiskFull
	case s.snap.WriteErr() == nil:
		return info.WriteOK
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return info.WriteDiskFull
	case err != nil:
		return info.WriteAOFError
	}
	return info.WriteRDBError
}

// reclaimScreened creates sessions for the connections that were screened during a stall.
func (s *Server) reclaimScreened() {
	for _, screened := range s.heartbeats.screen.Reclaim() {
		id := s.sessions.NextID()
		s.connect(screened.Conn)
		if c := s.sessions.Get(id); c != nil && len(screened.Input) > 0 {
			c.in, c.resuming = screened.Input, true
			s.resumed = append(s.resumed, c)
		}
	}
}

// maySubscribe reports whether c can become a heartbeat subscription: it is authenticated, and has sent
// nothing but AUTH. For any other session, the request is an ordinary PING.
func (c *session) maySubscribe() bool {
	fresh := !c.pastLogin && len(c.full.bufs) == 0
	return fresh && c.conn != nil && !c.isTunneled() && c.class == classNormal && c.authSatisfied()
}

// subscribeToHeartbeats passes c's connection to the publisher. It precedes the checks of the server's
// state, because heartbeats matter most when other commands are refused.
func (c *session) subscribeToHeartbeats() {
	s := c.srv
	if !s.loop.Poller.Retain(c.conn, true) { // an I/O thread has the socket
		c.block(&blocked{kind: blockedPaused, timer: s.loop.After(time.Millisecond, c.unblock)})
		return
	}
	if err := s.heartbeats.publisher.Admit(c.user); err != nil {
		c.borrowOutput()
		s.replyError(c, err)
		c.closeAfter(disconnect.Heartbeats)
		return
	}
	s.collector.KeepSpareThread()
	s.heartbeats.publisher.Serve(s.loop.Context(), c.user, slices.Clone(c.out.Buf[c.sent:]), s.loop.Poller.Detach(c.conn))
	c.conn = nil
	c.close(disconnect.Heartbeats)
}
