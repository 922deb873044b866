package cluster

import "time"

// Failure detection starts with an unanswered PING, so frequent PINGs speed up failover, but their cost
// is quadratic in the number of nodes. Small clusters therefore use two ping rates:
//   - Idle: a node pings its own shard frequently, and the other nodes round-robin.
//   - Active: a node pings every node frequently. It switches to this rate on a configuration change or
//     an overdue PONG. Gossip about the overdue node makes the others switch too.

const (
	// smallCluster is the largest cluster in which the bus can afford frequent PINGs between all nodes
	// (the active rate).
	smallCluster = 50
	// activeIntervals is for how many ping intervals all nodes are pinged frequently after a
	// configuration change or an overdue PONG.
	activeIntervals = 10
	// overdueSlack is added to twice the round-trip time before a PONG counts as overdue.
	overdueSlack = 50 * time.Millisecond
	// supervisedOverdueSlack replaces it while sentinels run the failovers, which then do not wait for the bus. It
	// keeps a loaded host from holding the whole cluster at the active rate.
	supervisedOverdueSlack = 250 * time.Millisecond
)

// pings tracks whether this node pings all nodes frequently (the active rate) or only those of its own
// shard (the idle rate).
type pings struct {
	activeSince, activeUntil time.Time
	roundRobinAt             time.Time // time of the last round-robin PING
	hadOffset                bool
}

// pingInterval is the time between two PINGs to a node at the active rate, which applies after a
// configuration change or an overdue PONG.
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

// useActiveRate starts or prolongs a period of frequent PINGs to all nodes. The period begins with a
// PING to every node.
func (s *State) useActiveRate() {
	if s.idle() {
		s.pings.activeSince = s.now
	}
	s.pings.activeUntil = s.now.Add(activeIntervals * s.pingInterval())
}

// overdue reports whether n is late with a PONG, and not yet known to have failed.
func (s *State) overdue(n *Node) bool {
	slack := overdueSlack
	if s.authority.supervisor != "" {
		slack = supervisedOverdueSlack
	}
	return s.hasTwoRates() && n.Flags&(Myself|Handshake|Failed) == 0 && !n.PingSent.IsZero() &&
		s.since(n.PingSent) > 2*n.roundTrip+slack
}

// tickRate switches to frequent PINGs if a PONG is overdue or our replication offset changes to or from
// zero. Peers must learn of that change promptly, because they hide replicas with offset 0 from
// clients.
func (s *State) tickRate() {
	if has := s.opt.Offset() != 0; has != s.pings.hadOffset {
		s.pings.hadOffset = has
		s.useActiveRate()
	}
	for _, n := range s.nodes {
		if s.overdue(n) {
			s.useActiveRate()
		}
	}
}

// pingDue reports whether it is time to ping n, which has no PING outstanding. While the cluster is
// idle (no recent configuration change or overdue PONG), any packet from n postpones the PING.
func (s *State) pingDue(n *Node) bool {
	sincePacket, sincePong := s.since(n.lastPacketAt), s.since(n.PongAt)
	switch timeout := s.conf.NodeTimeout; {
	case !s.idle():
		return sincePong >= s.pingInterval() || n.PongAt.Before(s.pings.activeSince)
	case n.shardMaster() == s.self.shardMaster():
		// When sentinels run the failovers, a master may keep serving while PONGs from its replicas
		// show that none was promoted; see confirmedByReplicas.
		return sincePacket >= s.pingInterval()/2 || sincePong >= timeout/2
	default:
		return sincePacket >= timeout/2 || sincePong >= timeout
	}
}

// pingRoundRobin pings the least recently heard node, once per interval. If a node's own shard misses
// its failure, this still detects it well before half the node timeout.
func (s *State) pingRoundRobin() {
	if !s.idle() || s.since(s.pings.roundRobinAt) < s.pingInterval() {
		return
	}
	s.pings.roundRobinAt = s.now
	var next *Node
	for _, n := range s.nodes {
		if n.Connected && n.PingSent.IsZero() && (next == nil || n.lastPacketAt.Before(next.lastPacketAt)) {
			next = n
		}
	}
	if next != nil {
		s.ping(next)
	}
}
