package cluster

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// shutdownState tracks a graceful shutdown. A master first asks its best replica to fail over, so that
// its slots stay available. Replicas that run Redis do not support that request. They do accept a FAIL
// message from the master about itself, and then fail over without waiting for the node timeout.
type shutdownState struct {
	active   bool
	deadline time.Time // the chosen replica must start the failover by this time
}

// failoverStartTimeout is how long a master that is shutting down waits for its replica to start a
// failover.
const failoverStartTimeout = 500 * time.Millisecond

// Leave begins a graceful shutdown: a replica stops running for election, and a master asks its best
// replica to fail over. The event loop waits while HandingOver is true, then calls Farewell, or Stay to
// cancel.
func (s *State) Leave(now time.Time) {
	s.now = now
	s.shutdown = shutdownState{active: true}
	if r := s.bestReplica(); r != nil && r.Flags&Extends != 0 {
		s.shutdown.deadline = now.Add(failoverStartTimeout)
		s.logf("Asking replica %s to fail over before shutdown.", r)
		s.send(r.outbound, s.packet(wire.ManualStart))
	}
}

// Stay cancels the shutdown started by Leave.
func (s *State) Stay() { s.shutdown = shutdownState{} }

// HandingOver reports whether shutdown should wait for a failover to one of this node's replicas.
func (s *State) HandingOver(now time.Time) bool {
	return s.self.slots > 0 && (s.manualFailover.replica != nil || now.Before(s.shutdown.deadline))
}

// Farewell broadcasts a FAIL message about this node, if it has a replica that can be promoted. The
// replica must have caught up first.
func (s *State) Farewell() {
	if s.bestReplica() != nil {
		s.broadcast(s.failPacket(s.self), nil)
	}
}

// bestReplica returns the healthy replica with the highest offset. It returns nil if there is none, or
// if this node is not an unsupervised master with slots.
func (s *State) bestReplica() (best *Node) {
	if !s.self.IsMaster() || s.self.slots == 0 || !s.VotesDecide() {
		return nil
	}
	for _, r := range s.Replicas(s.self) {
		if r.Connected && r.Flags&(Failed|Suspect|NoFailover) == 0 && !s.distrusts(r) && (best == nil || r.Offset > best.Offset) {
			best = r
		}
	}
	return best
}

// handleMasterShutdown starts a manual failover at the request of our master, which is shutting down.
func (s *State) handleMasterShutdown() {
	if !s.shutdown.active && !s.conf.NoFailover {
		s.logf("My master is shutting down.")
		_ = s.Failover(Coordinated) // on error, the master shuts down without a failover
	}
}
