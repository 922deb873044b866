package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// Replicas are discovered from a live master. If RESET or REMOVE dropped the replicas of a dead master,
// none could be promoted. RESET therefore keeps the live replicas. REMOVE remembers them for a later
// MONITOR of the same address, which probes them until they confirm that they replicate from that
// master.

const (
	maxRemoved   = 64               // removed masters remembered
	removedTTL   = time.Hour        // how long a removed master is remembered
	probeTimeout = 10 * time.Second // how long a probed node has to confirm that it is a replica
)

// removedSet is the state kept for a removed master.
type removedSet struct {
	master   Addr
	replicas []Addr
	target   Addr      // target of an interrupted failover, if any; may already be a master
	lostAt   time.Time // start of the master's outage, or zero
	at       time.Time
}

// isLiveReplica reports whether n responds and replicates from the master. If the master responds, the
// replication link must also be up; otherwise n is rediscovered when it reconnects.
func (m *Machine) isLiveReplica(w *watch, n *node) bool {
	return n.isReplica() && n.up && !n.sdown.down && m.followsMaster(w, n) &&
		(n.info.MasterLinkUp || !w.master.awaitingSince.IsZero())
}

// lostSince returns when the master stopped responding, or zero if it responds.
func (w *watch) lostSince() time.Time {
	if w.master.awaitingSince.IsZero() || w.lostAt.IsZero() {
		return w.master.awaitingSince
	}
	return clock.Earlier(w.lostAt, w.master.awaitingSince)
}

// rememberRemoved saves the replicas of a master that is no longer monitored.
func (m *Machine) rememberRemoved(w *watch) {
	r := removedSet{master: w.agreed.Addr, lostAt: w.lostSince(), at: m.now}
	for _, n := range w.nodes {
		if m.isLiveReplica(w, n) {
			r.replicas = append(r.replicas, n.id.Addr)
		}
	}
	if c := w.claimBeforeSwitch(); c != nil {
		r.target = c.Target
	}
	m.removed = slices.DeleteFunc(m.removed, func(old removedSet) bool {
		return m.sameAddr(old.master, r.master) || m.now.Sub(old.at) > removedTTL
	})
	if len(r.replicas) > 0 || !r.target.IsZero() {
		m.removed = state.DropOldest(append(m.removed, r), maxRemoved)
	}
}

// probeRemoved probes the replicas that the master had when it was removed.
func (m *Machine) probeRemoved(w *watch) {
	for _, r := range m.removed {
		if !m.sameAddr(r.master, w.agreed.Addr) || m.now.Sub(r.at) > removedTTL {
			continue
		}
		w.lostAt = r.lostAt
		if !r.target.IsZero() {
			m.discoverReplica(w, r.target)
		}
		for _, addr := range r.replicas {
			if w.node(addr) == nil {
				m.addNode(w, addr, RoleSlave).probe = true
			}
		}
	}
}

// isReplicaProbe reports whether n is being probed as a possible replica.
func (n *node) isReplicaProbe() bool { return n.probe && n.role == RoleSlave }

// resolveProbes accepts the probed nodes that replicate from the master, and drops the others after
// probeTimeout.
func (m *Machine) resolveProbes(w *watch) {
	for _, n := range slices.Clone(w.nodes) {
		if !n.isReplicaProbe() {
			continue
		}
		due := n.updatedAt.Add(probeTimeout)
		switch {
		case m.followsMaster(w, n):
			n.probe, n.updatedAt = false, m.now
			m.recordMembership(w, n)
			m.dirty = true
			m.replicaEvent(Notice, "+slave", w, n.id.Addr)
		case m.now.Before(due):
			w.wakeAt(due)
		default:
			w.nodes = slices.DeleteFunc(w.nodes, func(x *node) bool { return x == n })
			m.emit(Disconnect{Node: n.id})
		}
	}
}
