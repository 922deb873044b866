package cluster

import "time"

// Failure detection begins with an unanswered PING, so frequent PINGs shorten a failover, but they cost the
// square of the number of nodes. In a small cluster the bus therefore has two rates:
//
//   - Idle: a node pings only its own shard frequently, and the other nodes in turn.
//   - Active: every node pings every other frequently. A change of the configuration or an overdue PONG
//     activates a node, and gossip about the overdue node activates the others.

const (
	// smallCluster is the number of nodes up to which the bus can afford the active rate.
	smallCluster = 50
	// activeIntervals is for how many ping intervals a node stays active after the last reason.
	activeIntervals = 10
	// overdueSlack is added to twice the round-trip time before a PONG counts as overdue.
	overdueSlack = 50 * time.Millisecond
)

// pings is the state behind the two rates.
type pings struct {
	activeSince, activeUntil time.Time
	turnAt                   time.Time // when another shard's node was last pinged in turn
	hadOffset                bool
}

// pingInterval is the time between two PINGs to a node at the active rate.
func (s *State) pingInterval() time.Duration {
	switch {
	case s.conf.PingInterval > 0:
		return s.conf.PingInterval
	case len(s.nodes) > smallCluster:
		return s.conf.NodeTimeout / 2
	}
	return min(s.conf.NodeTimeout/10, time.Second)
}

func (s *State) hasTwoRates() bool { return s.conf.PingInterval == 0 && len(s.nodes) <= smallCluster }

func (s *State) idle() bool { return s.hasTwoRates() && s.now.After(s.pings.activeUntil) }

// activate switches to the active rate, beginning with a PING to every node, or prolongs it.
func (s *State) activate() {
	if s.idle() {
		s.pings.activeSince = s.now
	}
	s.pings.activeUntil = s.now.Add(activeIntervals * s.pingInterval())
}

// overdue reports whether n is late with a PONG, and not yet known to have failed.
func (s *State) overdue(n *Node) bool {
	return s.hasTwoRates() && n.Flags&(Myself|Handshake|Failed) == 0 && !n.PingSent.IsZero() &&
		s.since(n.PingSent) > 2*n.roundTrip+overdueSlack
}

// tickRate activates the bus if there is a reason. Whether a replica has an offset decides if clients are told of it.
func (s *State) tickRate() {
	if has := s.opt.Offset() != 0; has != s.pings.hadOffset {
		s.pings.hadOffset = has
		s.activate()
	}
	for _, n := range s.nodes {
		if s.overdue(n) {
			s.activate()
		}
	}
}

// pingDue reports whether n, which owes no PONG, is to be pinged. At the idle rate its own PINGs count as well.
func (s *State) pingDue(n *Node) bool {
	silent, unasked := s.since(n.dataAt), s.since(n.PongAt)
	switch timeout := s.conf.NodeTimeout; {
	case !s.idle():
		return unasked >= s.pingInterval() || n.PongAt.Before(s.pings.activeSince)
	case n.leader() == s.self.leader():
		return silent >= s.pingInterval()/2 || unasked >= timeout/2 // see followed
	default:
		return silent >= timeout/2 || unasked >= timeout
	}
}

// pingInTurn pings the node that has been silent longest, once per interval. So a fault that a shard does not
// notice itself is noticed long before half of the timeout.
func (s *State) pingInTurn() {
	if !s.idle() || s.since(s.pings.turnAt) < s.pingInterval() {
		return
	}
	s.pings.turnAt = s.now
	var next *Node
	for _, n := range s.nodes {
		if n.Connected && n.PingSent.IsZero() && (next == nil || n.dataAt.Before(next.dataAt)) {
			next = n
		}
	}
	if next != nil {
		s.ping(next)
	}
}
