package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// The Raft leader should be well connected to the data nodes, because only it corrects their roles and
// it can start a failover fastest. Followers report how many nodes they can reach. If one consistently
// reaches significantly more, the leader transfers leadership to it. Transfers only go to a
// better-connected sentinel, so they cannot oscillate.

const (
	reachabilityInterval = time.Second
	// How long the Raft leader must reach fewer data nodes than a peer before it transfers leadership.
	// Every sentinel has reported a new count by then.
	transferDelay    = 5 * reachabilityInterval / 2
	transferCooldown = 10 * time.Second // minimum interval between transfers
	// Raft leadership is transferred only if the leader reaches at least 1/10 fewer data nodes than the
	// peer.
	transferMarginDivisor = 10
)

// leadership is the state of the comparison with the peers.
type leadership struct {
	due         time.Time // next count of reachable nodes
	fewerSince  time.Time // when this Raft leader began to reach fewer nodes than a peer
	transferDue time.Time // earliest time for the next transfer
}

// shouldTransfer compares the number of nodes that this leader reaches with that of the best-connected
// peer, which may be nil.
func (l *leadership) shouldTransfer(now time.Time, reached int, best *monitor.Peer) bool {
	switch {
	case best == nil || best.Reachable <= reached || (best.Reachable-reached)*transferMarginDivisor < best.Reachable:
		l.fewerSince = time.Time{}
	case l.fewerSince.IsZero():
		l.fewerSince = now
	case !now.Before(clock.Later(l.fewerSince.Add(transferDelay), l.transferDue)):
		l.transferDue = now.Add(transferCooldown)
		return true
	}
	return false
}

// checkReachability reports the reachable node count to the Raft leader. On the leader, it transfers
// leadership to a significantly better-connected peer.
func (m *Machine) checkReachability() {
	l := &m.leadership
	if m.now().Before(l.due) || !m.state.Formed() {
		return
	}
	l.due = m.now().Add(reachabilityInterval)
	if !m.isLeader() || !m.clock.Reliable() {
		l.fewerSince = time.Time{}
	}
	switch reached := m.mon.CountReachable(); {
	case !m.clock.Reliable():
	case m.isLeader():
		if best := m.mon.BestConnectedPeer(); l.shouldTransfer(m.now(), reached, best) {
			m.emit(Yield{To: best.ID, Reaches: best.Reachable, Here: reached})
		}
	case m.quorum.Leader != "":
		m.emit(Sight{To: m.quorum.Leader, Nodes: reached})
	}
}
