package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// report says that a master does not reach a node.
type report struct {
	by *Node
	at time.Time
}

// silence is how long a node has left us waiting.
func (s *State) silence(n *Node) time.Duration {
	return min(s.since(n.PingSent), s.since(n.dataAt))
}

// tickFailures suspects those that have not answered for the timeout.
func (s *State) tickFailures() {
	for _, n := range s.nodes {
		if n.Flags&NoAddress != 0 && n.PingSent.IsZero() {
			n.PingSent = s.now // it cannot be pinged, and must time out all the same
		}
		if n.Flags&(Myself|Handshake) != 0 || n.PingSent.IsZero() {
			continue
		}
		if n.Flags&(Suspect|Failed) == 0 && s.silence(n) > s.conf.NodeTimeout {
			n.Flags |= Suspect
			s.saving.due, s.standing.due = true, true
			if s.self.IsMaster() { // its replicas count the masters that say so
				s.tellNow(func(r *Node) bool { return r.Master == n })
			}
		}
		s.countReports(n)
	}
}

// answered notes that a node has answered our PING.
func (s *State) answered(n *Node) {
	if !n.PingSent.IsZero() {
		n.roundTrip = s.since(n.PingSent)
	}
	n.PongAt, n.PingSent, n.dials = s.now, time.Time{}, 0
	if n.Flags&Suspect != 0 {
		n.Flags &^= Suspect
		s.saving.due, s.standing.due = true, true
	}
	if n.Flags&Failed == 0 {
		return
	}
	// A master that is back with its slots may have been replaced without our hearing of it.
	if !n.IsMaster() || n.slots == 0 || s.since(n.failedAt) > 2*s.conf.NodeTimeout {
		s.clearFailure(n)
	}
}

func (s *State) clearFailure(n *Node) {
	n.Flags &^= Failed
	s.saving.due, s.standing.due = true, true
	s.logf("Clear FAIL state for node %s: it is reachable again", n)
}

// reported notes whether a master reaches a node.
func (s *State) reported(n, by *Node, fails bool) {
	i := slices.IndexFunc(n.reports, func(r report) bool { return r.by == by })
	switch {
	case !fails && i >= 0:
		n.reports = slices.Delete(n.reports, i, i+1)
	case fails && i >= 0:
		n.reports[i].at = s.now
	case fails:
		n.reports = append(n.reports, report{by, s.now})
		s.countReports(n)
	}
}

// reportsOf counts the reports that are not too old.
func (s *State) reportsOf(n *Node) int {
	n.reports = slices.DeleteFunc(n.reports, func(r report) bool { return s.since(r.at) > 2*s.conf.NodeTimeout })
	return len(n.reports)
}

// countReports marks a node as failed if we and a majority of the masters do not reach it, and
// tells everybody.
func (s *State) countReports(n *Node) {
	if n.Flags&Suspect == 0 {
		return
	}
	reports := s.reportsOf(n)
	if s.self.IsMaster() {
		reports++
	}
	if reports < s.quorum() {
		return
	}
	s.warnf("Marking node %s as failing (quorum reached).", n.ID)
	s.fail(n)
	s.broadcast(s.failPacket(n), nil)
}

func (s *State) failPacket(n *Node) *wire.Packet {
	p := s.packet(wire.Fail)
	p.Failed = n.ID
	return p
}

func (s *State) fail(n *Node) {
	n.Flags = n.Flags&^Suspect | Failed
	n.failedAt = s.now
	s.saving.due, s.standing.due = true, true
}

// believeFailure follows the word of another node that n has failed; nil is unknown.
func (s *State) believeFailure(n, from *Node) {
	if n == nil || n == s.self || n.Flags&Failed != 0 {
		return
	}
	s.logf("FAIL message received from %s about %s", from, n)
	s.fail(n)
}

// size is how many masters have slots; of these, reachable do not fail for us.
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

// standing is whether the cluster is served, as far as this server can see.
type standing struct {
	up         bool
	due        bool      // something changed that it depends on
	since      time.Time // when this server began to look
	minorityAt time.Time // when it last saw fewer than half of the masters
}

// A master that was away may have been replaced. So it waits for the others to say so, before it
// takes writes: after the start, and after it was cut off.
const (
	startDelay     = 2 * time.Second
	minRejoinDelay = 500 * time.Millisecond
	maxRejoinDelay = 5 * time.Second
)

// Up tells whether the cluster is served, as far as this server can see.
func (s *State) Up() bool { return s.standing.up }

// judge finds out whether the cluster is served.
func (s *State) judge() {
	t := &s.standing
	if t.since.IsZero() {
		t.since = s.now
	}
	up := (!s.conf.FullCoverage || s.covered()) && s.mayAnswer()
	size, reachable := s.size()
	if reachable < size/2+1 && size > 0 && !s.named() {
		up, t.minorityAt = false, s.now
	}
	if up && !t.up && s.self.IsMaster() && len(s.nodes) > 1 && !s.named() {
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
	s.do(Changed{Up: up})
}

// covered tells whether each slot has an owner that has not failed.
func (s *State) covered() bool {
	if s.slots.assigned < Slots {
		return false
	}
	return !slices.ContainsFunc(s.nodes, func(n *Node) bool { return n.slots > 0 && n.Flags&Failed != 0 })
}
