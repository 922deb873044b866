package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// failureReport records that a master reported a node as PFAIL or FAIL.
type failureReport struct {
	by *Node
	at time.Time
}

// unresponsiveFor returns the time since the outstanding PING to n or since n's last packet, whichever
// is shorter.
func (s *State) unresponsiveFor(n *Node) time.Duration {
	return min(s.since(n.PingSent), s.since(n.lastPacketAt))
}

// tickFailures marks nodes as PFAIL once they have been unresponsive for the node timeout.
func (s *State) tickFailures() {
	for _, n := range s.nodes {
		if n.Flags&NoAddress != 0 && n.PingSent.IsZero() {
			// n has no address and cannot be pinged. Start its node timeout anyway, so that it is
			// marked PFAIL.
			n.PingSent = s.now
		}
		if n.Flags&(Myself|Handshake) != 0 || n.PingSent.IsZero() {
			continue
		}
		if n.Flags&(Suspect|Failed) == 0 && s.unresponsiveFor(n) > s.conf.NodeTimeout {
			n.Flags |= Suspect
			s.persist.dirty, s.health.dirty = true, true
			if s.self.IsMaster() { // send our failure report to n's replicas immediately
				s.sendPongTo(func(r *Node) bool { return r.Master == n })
			}
		}
		s.markFailedIfQuorum(n)
	}
}

// recordPong records n's reply to our PING and clears its failure flags where that is safe.
func (s *State) recordPong(n *Node) {
	if !n.PingSent.IsZero() {
		n.roundTrip = s.since(n.PingSent)
	}
	n.PongAt, n.PingSent, n.dials = s.now, time.Time{}, 0
	if n.Flags&Suspect != 0 {
		n.Flags &^= Suspect
		s.persist.dirty, s.health.dirty = true, true
	}
	if n.Flags&Failed == 0 {
		return
	}
	// A master with slots stays in FAIL for a while, because a failover that we have not seen may have
	// replaced it.
	if !n.IsMaster() || n.slots == 0 || s.since(n.failedAt) > 2*s.conf.NodeTimeout {
		s.clearFailure(n)
	}
}

func (s *State) clearFailure(n *Node) {
	n.Flags &^= Failed
	s.persist.dirty, s.health.dirty = true, true
	s.logf("Clear FAIL state for node %s: it is reachable again", n)
}

// updateFailureReport adds, refreshes or removes the failure report about n from the master by.
func (s *State) updateFailureReport(n, by *Node, fails bool) {
	i := slices.IndexFunc(n.reports, func(r failureReport) bool { return r.by == by })
	switch {
	case !fails && i >= 0:
		n.reports = slices.Delete(n.reports, i, i+1)
	case fails && i >= 0:
		n.reports[i].at = s.now
	case fails:
		n.reports = append(n.reports, failureReport{by, s.now})
		s.markFailedIfQuorum(n)
	}
}

// failureReportCount drops expired failure reports about n and returns how many remain.
func (s *State) failureReportCount(n *Node) int {
	n.reports = slices.DeleteFunc(n.reports, func(r failureReport) bool { return s.since(r.at) > 2*s.conf.NodeTimeout })
	return len(n.reports)
}

// markFailedIfQuorum changes n from PFAIL to FAIL if a majority of the masters report it, and
// broadcasts a FAIL message.
func (s *State) markFailedIfQuorum(n *Node) {
	if n.Flags&Suspect == 0 {
		return
	}
	reports := s.failureReportCount(n)
	if s.self.IsMaster() {
		reports++
	}
	if reports < s.quorum() {
		return
	}
	s.warnf("Marking node %s as failing (quorum reached).", n.ID)
	s.markFailed(n)
	s.broadcast(s.failPacket(n), nil)
}

func (s *State) failPacket(n *Node) *wire.Packet {
	p := s.packet(wire.Fail)
	p.Failed = n.ID
	return p
}

func (s *State) markFailed(n *Node) {
	n.Flags = n.Flags&^Suspect | Failed
	n.failedAt = s.now
	s.persist.dirty, s.health.dirty = true, true
}

// handleFail handles a FAIL message about n, which is nil if the node is unknown.
func (s *State) handleFail(n, from *Node) {
	if n == nil || n == s.self || n.Flags&Failed != 0 {
		return
	}
	s.logf("FAIL message received from %s about %s", from, n)
	s.markFailed(n)
}

// size returns the number of masters with slots, and how many of them are neither PFAIL nor FAIL.
func (s *State) size() (size, reachable int) {
	for _, n := range s.nodes {
		if n.IsMaster() && n.slots > 0 {
			size++
			if n.Flags&(Suspect|Failed) == 0 {
				reachable++
			}
		}
	}
	return size, reachable
}

// quorum is the majority of the masters that have slots.
func (s *State) quorum() int {
	size, _ := s.size()
	return size/2 + 1
}

// clusterHealth tracks cluster_state (ok or fail) as seen by this node.
type clusterHealth struct {
	up         bool
	dirty      bool      // the cluster state (up) must be recomputed
	since      time.Time // when the cluster state was first computed after startup
	minorityAt time.Time // when this node was last in a minority partition
}

// After a restart or a partition, a master delays accepting writes, so that it has time to learn
// whether it was replaced.
const (
	startDelay     = 2 * time.Second
	minRejoinDelay = 500 * time.Millisecond
	maxRejoinDelay = 5 * time.Second
)

// Up reports whether the cluster state is ok from this node's point of view.
func (s *State) Up() bool { return s.health.up }

// updateHealth recomputes the cluster state and emits Changed if it differs.
func (s *State) updateHealth() {
	t := &s.health
	if t.since.IsZero() {
		t.since = s.now
	}
	up := (!s.conf.FullCoverage || s.covered()) && s.mayServe()
	size, reachable := s.size()
	if reachable < size/2+1 && size > 0 && !s.hasAssignment() {
		up, t.minorityAt = false, s.now
	}
	if up && !t.up && s.self.IsMaster() && len(s.nodes) > 1 && !s.hasAssignment() {
		rejoin := min(max(s.conf.NodeTimeout, minRejoinDelay), maxRejoinDelay)
		if s.since(t.since) < startDelay || s.since(t.minorityAt) < rejoin {
			return
		}
	}
	if up == t.up {
		return
	}
	t.up = up
	s.routeAll()
	s.emit(Changed{Up: up})
}

// covered reports whether every slot has an owner that is not in FAIL state.
func (s *State) covered() bool {
	if s.slots.assigned < Slots {
		return false
	}
	return !slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.slots > 0 && n.Flags&Failed != 0 })
}
