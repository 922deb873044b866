package cluster

import (
	"errors"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// handover is a failover that an operator asked for while the master is well. The replica asks
// its master to pause writes, waits until it has all data, and stands for election.
type handover struct {
	until time.Time // when it is given up; zero: there is none

	// On the master.
	replica *Node // who takes over

	// On the replica.
	paused bool  // the master takes no writes: its offset stays
	offset int64 // that it has
	ready  bool  // we may be elected although the master is up
}

const (
	handoverTime = 5 * time.Second
	// A master that hears nothing more goes on. The pause is longer, so that it is
	// ended by somebody who knows why.
	handoverPause = 2 * handoverTime
)

// Failover is how a replica takes over from its master.
type Failover int

// The forms of CLUSTER FAILOVER.
const (
	Coordinated Failover = iota // together with the master: nothing is lost
	Force                       // without the master, by votes
	Takeover                    // without votes either
)

// Failover makes this replica the master of its shard. It begins, and nil says no more.
func (s *State) Failover(how Failover) error {
	m := s.self.Master
	switch {
	case s.self.IsMaster():
		return errors.New("You should send CLUSTER FAILOVER to a replica")
	case m == nil:
		return errors.New("I'm a replica but my master is unknown to me")
	case how == Coordinated && (m.Flags&Failed != 0 || !m.Connected):
		return errors.New("Master is down or failed, please use CLUSTER FAILOVER FORCE")
	}
	if !s.handover.until.IsZero() && (how == Coordinated || how == Force && s.handover.ready) {
		return nil // it goes on: votes that are on their way would not be given twice
	}
	s.endHandover()
	s.election = election{}
	s.handover.until = s.now.Add(handoverTime)
	switch how {
	case Takeover:
		s.logf("Taking over the master (user request).")
		s.currentEpoch = s.highestEpoch() + 1
		s.self.ConfigEpoch = s.currentEpoch
		s.lead()
	case Force:
		s.logf("Forced failover user request accepted.")
		s.handover.ready = true
	default:
		s.logf("Manual failover user request accepted.")
		s.send(m.to, s.packet(wire.ManualStart))
	}
	return nil
}

// handOver is the part of the master: it pauses writes, and tells the replica its offset.
func (s *State) handOver(r *Node) {
	if !s.self.IsMaster() || r.Master != s.self {
		return
	}
	if s.handover.replica != r { // else it asks again, and may rely on the offset that it was told
		s.endHandover()
		s.logf("Manual failover requested by replica %s.", r)
	}
	s.handover = handover{until: s.now.Add(handoverTime), replica: r}
	s.do(PauseWrites{Until: s.now.Add(handoverPause)})
	s.ping(r)
}

// pausedAt is the part of the replica: its master has paused at that offset.
func (s *State) pausedAt(offset int64) {
	if h := &s.handover; !h.until.IsZero() && !h.paused {
		h.paused, h.offset = true, offset
		s.logf("Received replication offset for paused master manual failover: %d", offset)
		s.catchUp()
	}
}

// catchUp finds out whether we have all that the paused master has.
func (s *State) catchUp() {
	if h := &s.handover; h.paused && !h.ready && s.opt.Offset() == h.offset {
		h.ready = true
		s.logf("All master replication stream processed, manual failover can start.")
	}
}

func (s *State) tickHandover() {
	if !s.handover.until.IsZero() && s.now.After(s.handover.until) {
		s.warnf("Manual failover timed out.")
		s.endHandover()
		return
	}
	s.catchUp()
}

// endHandover forgets it, and lets a master go on.
func (s *State) endHandover() {
	if s.handover.replica != nil {
		s.do(ResumeWrites{})
	}
	s.handover = handover{}
}
