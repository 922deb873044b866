package shutdown

import (
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
)

// leaveTimeout is how long a replica waits to be removed from the in-sync set. The sentinels may be down.
const leaveTimeout = time.Second

// Leaving reports whether this replica is waiting to be removed from the in-sync set.
func (s *Sequence) Leaving() bool { return s.Pending() && s.pending.leaving }

// beginLeave asks the master for that removal. It returns false if there is no master to ask, or no time.
func (s *Sequence) beginLeave(opt config.ShutdownOn, timeout time.Duration) bool {
	if !s.repl.Keeping() || s.repl.LinkState() != replication.LinkConnected || opt&config.ShutdownNow != 0 || timeout == 0 {
		return false
	}
	s.log.Info().Msg("Leaving the in-sync set before shutting down.")
	now, wasMaster := s.loop.Mono(), s.HandingOver()
	p := &pending{opt: opt, deadline: now + timeout, leaving: true}
	var poll func()
	poll = func() {
		switch connected := s.repl.LinkState() == replication.LinkConnected; {
		case connected && s.loop.Mono() < now+leaveTimeout:
			p.timer = s.loop.After(pollInterval, poll)
		case connected:
			s.log.Warn().Msg("The master has not confirmed the removal from the in-sync set. Shutting down anyway.")
			s.proceed(p)
		case !wasMaster && s.beginHandover(opt): // a failover has promoted this server meanwhile
		default: // the master confirms by closing the link
			s.proceed(p)
		}
	}
	s.pending, p.timer = p, s.loop.After(pollInterval, poll)
	s.repl.SendAck()
	s.host.ApplyActions()
	return true
}
