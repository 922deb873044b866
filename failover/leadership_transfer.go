package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// The Raft leader should be well connected to the data nodes, because only it corrects their roles and
// it can start a failover fastest. Followers report how many nodes they can reach. If one consistently
// reaches significantly more, the leader transfers leadership to it. Transfers only go to a
// better-connected sentinel, so they cannot oscillate.
//
// The Raft leader should also survive the loss of a master's host. It therefore transfers leadership to
// an equally well connected peer that shares its host with at most half as many masters. The first rule
// takes precedence, and never undoes the second.

const (
	reachabilityInterval = time.Second
	// How long the Raft leader must reach fewer data nodes than a peer before it transfers leadership.
	// Every sentinel has reported a new count by then.
	transferDelay    = 5 * reachabilityInterval / 2
	transferCooldown = 10 * time.Second // minimum interval between transfers
	// Raft leadership is transferred only if the leader reaches at least 1/10 fewer data nodes than the
	// peer, or misses a master.
	transferMarginDivisor = 10
	// How long a leader that was appointed by a transfer stays on a master's host, unless another master
	// moves there. An operator may be about to restart the previous leader.
	appointmentHold = 5 * time.Minute
)

// Location says where a sentinel runs. A field is empty if it is unknown.
type Location struct {
	HostID string // equal for the processes on one machine
	Host   string // of its announced address
	Zone   string `json:",omitzero"`
}

// leadership is the state of the comparison with the peers.
type leadership struct {
	due         time.Time // next count of reachable nodes
	fewerSince  time.Time // when this Raft leader began to reach fewer nodes than a peer
	transferDue time.Time // earliest time for the next transfer

	countedFor  time.Time // the leaderSince to which minExposure refers
	minExposure int       // the lowest exposure of this Raft leader since then
}

// shouldTransfer compares the number of nodes that this leader reaches with that of the best-connected
// peer, which may be nil.
func (l *leadership) shouldTransfer(now time.Time, reached int, best *monitor.Peer, missesMaster bool) bool {
	switch {
	case best == nil, best.Reachable <= reached, !missesMaster && (best.Reachable-reached)*transferMarginDivisor < best.Reachable:
		l.fewerSince = time.Time{}
	case l.fewerSince.IsZero():
		l.fewerSince = now
	case !now.Before(clock.Later(l.fewerSince.Add(transferDelay), l.transferDue)):
		l.transferDue = now.Add(transferCooldown)
		return true
	}
	return false
}

// missesMaster reports whether a current or former master is down for this sentinel. Only the Raft leader starts
// the handover of the one, and demotes the other.
func (w *watch) missesMaster() bool {
	return slices.ContainsFunc(w.Servers, func(n *monitor.Server) bool {
		return n.SDown.Down && (n == w.Master || w.WasMaster(n.ID.Addr))
	})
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
		best, missesMaster := m.mon.BestConnectedPeer(), slices.ContainsFunc(m.watches, (*watch).missesMaster)
		if l.shouldTransfer(m.now(), reached, best, missesMaster) {
			m.emit(Yield{To: best.ID, Reaches: best.Reachable, Here: reached})
		} else if l.fewerSince.IsZero() {
			m.leaveMasterHost(reached)
		}
	case m.quorum.Leader != "":
		m.emit(Sight{To: m.quorum.Leader, Nodes: reached})
	}
}

// leaveMasterHost transfers Raft leadership to a sentinel that is less likely to be lost with a master.
// It waits until no failover is running or imminent, because a transfer delays proposals.
func (m *Machine) leaveMasterHost(reached int) {
	l, exposure := &m.leadership, m.exposure(m.id)
	if !l.countedFor.Equal(m.leaderSince) {
		l.countedFor, l.minExposure = m.leaderSince, exposure
	}
	l.minExposure = min(l.minExposure, exposure)
	held := m.quorum.Appointed && exposure == l.minExposure && m.now().Sub(m.leaderSince) < appointmentHold
	busy := func(w *watch) bool { return w.Claim() != nil || w.hasRequest() || w.Master.SDown.Down }
	if exposure == 0 || held || m.now().Before(l.transferDue) || slices.ContainsFunc(m.watches, busy) {
		return
	}
	var best *monitor.Peer
	lowest := exposure/2 + 1
	for _, p := range m.mon.Peers {
		healthy := m.mon.ReportsReachability(p) && p.Reachable >= reached && !slices.Contains(m.quorum.Full, p.ID)
		// An older sentinel does not identify its host, so it only appears to be less exposed.
		identified := m.quorum.Locations[p.ID].HostID != "" || m.quorum.Locations[m.id].HostID == ""
		if e := m.exposure(p.ID); healthy && identified && e < lowest {
			best, lowest = p, e
		}
	}
	if best != nil {
		l.transferDue = m.now().Add(transferCooldown)
		m.emit(Yield{To: best.ID, Reaches: best.Reachable, Here: reached, OffMasterHost: true})
	}
}

// exposure counts the signs that a sentinel shares its host with masters that need a prompt Raft leader.
// The host ID matches across containers, and the address tells network namespaces apart.
func (m *Machine) exposure(id string) (signs int) {
	at := m.quorum.Locations[id]
	for _, w := range m.watches {
		if !w.Agreed.NeedsPromptLeader() {
			continue
		}
		if at.HostID != "" && at.HostID == w.Master.Info.Placement.HostID {
			signs++
		}
		if w.Settings().ZoneRules().IsAsync(at.Zone) {
			signs += 2 // as slow as an election: every step of a failover would cross between the sites
		}
		if at.Host == w.Agreed.Addr.Host {
			signs++
		}
	}
	return signs
}
