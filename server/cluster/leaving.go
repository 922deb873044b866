package cluster

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// leaving is the orderly end of a server. A master hands over to its best replica first, so that
// its slots are served on. Redis does not know the request for that, but it believes a node that
// says of itself that it has failed, and replaces it without waiting for the timeout.
type leaving struct {
	on    bool
	until time.Time // the replica that was asked must begin by then
}

// answerTime is how long a replica has to begin a handover.
const answerTime = 500 * time.Millisecond

// Leave prepares the end of this server: it stands for no election, and asks its best replica to
// take over. The loop waits while HandingOver, and calls Farewell at the end, or Stay.
func (s *State) Leave(now time.Time) {
	s.now = now
	s.leaving = leaving{on: true}
	if r := s.bestReplica(); r != nil && r.Flags&Extends != 0 {
		s.leaving.until = now.Add(answerTime)
		s.logf("Asking replica %s to take over before this server ends.", r)
		s.send(r.to, s.packet(wire.ManualStart))
	}
}

// Stay tells that this server goes on after all.
func (s *State) Stay() { s.leaving = leaving{} }

// HandingOver tells whether a replica is about to take the place of this server, which wants to end.
func (s *State) HandingOver(now time.Time) bool {
	return s.self.slots > 0 && (s.handover.replica != nil || now.Before(s.leaving.until))
}

// Farewell tells everybody that this server ends, if a replica can take its place. That one must
// have all data.
func (s *State) Farewell() {
	if s.bestReplica() != nil {
		s.broadcast(s.failPacket(s.self), nil)
	}
}

// bestReplica is the one of our replicas that works and has most data; nil if there is none, or
// nothing to take over.
func (s *State) bestReplica() (best *Node) {
	if !s.self.IsMaster() || s.self.slots == 0 || !s.VotesDecide() {
		return nil
	}
	for _, r := range s.Replicas(s.self) {
		if r.Connected && r.Flags&(Failed|Suspect|NoFailover) == 0 && (best == nil || r.Offset > best.Offset) {
			best = r
		}
	}
	return best
}

// succeed follows the wish of our master to end: we take its place.
func (s *State) succeed() {
	if !s.leaving.on && !s.conf.NoFailover {
		s.logf("My master is about to end.")
		_ = s.Failover(Coordinated) // if it cannot be, the master ends without
	}
}
