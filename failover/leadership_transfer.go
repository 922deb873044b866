package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// The Raft leader should be well connected to the data nodes, because only it corrects their roles and
// it can start a failover fastest. Followers report how many nodes they can reach. If one consistently
// reaches significantly more, the leader transfers leadership to it. Transfers only go to a
// better-connected sentinel, so they cannot oscillate.

const (
	reachabilityInterval = time.Second
	// How long a peer's count of reachable nodes stays valid.
	reachabilityTTL = 5 * reachabilityInterval / 2
	// How long the Raft leader must reach fewer data nodes than a peer before it transfers leadership.
	// Every sentinel has reported a new count by then.
	transferDelay    = 5 * reachabilityInterval / 2
	transferCooldown = 10 * time.Second // minimum interval between transfers
	// Raft leadership is transferred only if the leader reaches at least 1/10 fewer data nodes than the
	// peer.
	transferMarginDivisor = 10
)

// checkReachability reports the reachable node count to the Raft leader. On the leader, it transfers
// leadership to a significantly better-connected peer.
func (m *Machine) checkReachability() {
	if m.now.Before(m.reachabilityDue) || !m.state.Formed() {
		return
	}
	m.reachabilityDue = m.now.Add(reachabilityInterval)
	if !m.isLeader() || !m.timingReliable() {
		m.fewerSince = time.Time{}
	}
	if !m.timingReliable() {
		return
	}
	reached := m.countReachable()
	if !m.isLeader() {
		if m.quorum.Leader != "" {
			m.emit(Sight{To: m.quorum.Leader, Nodes: reached})
		}
		return
	}
	best := m.bestConnectedPeer()
	switch {
	case best == nil || best.reachable <= reached || (best.reachable-reached)*transferMarginDivisor < best.reachable:
		m.fewerSince = time.Time{}
	case m.fewerSince.IsZero():
		m.fewerSince = m.now
	case !m.now.Before(clock.Later(m.fewerSince.Add(transferDelay), m.transferDue)):
		m.transferDue = m.now.Add(transferCooldown)
		m.emit(Yield{To: best.id, Reaches: best.reachable, Here: reached})
	}
}

// countReachable counts the data nodes that are connected and not SDOWN.
func (m *Machine) countReachable() (nodes int) {
	for _, w := range m.watches {
		for _, n := range w.nodes {
			if !n.probe && n.up && !n.sdown.down {
				nodes++
			}
		}
	}
	return nodes
}

// bestConnectedPeer returns the voter with the highest recent reachable node count, or nil.
func (m *Machine) bestConnectedPeer() (best *peer) {
	for _, p := range m.peers {
		if p.voter && p.up && m.now.Sub(p.reachableAt) < reachabilityTTL && (best == nil || p.reachable > best.reachable) {
			best = p
		}
	}
	return best
}

func (m *Machine) handlePeerReachability(ev PeerSight) {
	if p := m.peer(ev.From); p != nil {
		p.reachable, p.reachableAt = ev.Nodes, m.now
	}
}
