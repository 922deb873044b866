package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// Replicas are discovered from a live master. If RESET or REMOVE dropped the replicas of a dead master,
// none could be promoted. RESET therefore keeps the live replicas. REMOVE remembers them for a later
// MONITOR of the same address, which probes them until they confirm that they replicate from that
// master.

const (
	maxRemoved = 64        // removed masters remembered
	removedTTL = time.Hour // how long a removed master is remembered
)

// removedSet is the state kept for a removed master.
type removedSet struct {
	master   Addr
	replicas []Addr
	target   Addr      // target of an interrupted failover, if any; may already be a master
	lostAt   time.Time // start of the master's outage, or zero
	at       time.Time
}

// rememberRemoved saves the replicas of a master that is no longer monitored.
func (m *Machine) rememberRemoved(w *watch) {
	r := removedSet{master: w.Agreed.Addr, lostAt: w.LostSince(), at: m.now()}
	for _, n := range w.Servers {
		if w.IsLiveReplica(n) {
			r.replicas = append(r.replicas, n.ID.Addr)
		}
	}
	if c := w.ClaimBeforeSwitch(); c != nil {
		r.target = c.Target
	}
	m.removed = slices.DeleteFunc(m.removed, func(old removedSet) bool {
		return m.names.SameAddr(old.master, r.master) || m.now().Sub(old.at) > removedTTL
	})
	if len(r.replicas) > 0 || !r.target.IsZero() {
		m.removed = state.DropOldest(append(m.removed, r), maxRemoved)
	}
}

// probeRemoved probes the replicas that the master had when it was removed.
func (m *Machine) probeRemoved(w *watch) {
	for _, r := range m.removed {
		if !m.names.SameAddr(r.master, w.Agreed.Addr) || m.now().Sub(r.at) > removedTTL {
			continue
		}
		w.ResumeOutage(r.lostAt)
		if !r.target.IsZero() {
			w.DiscoverReplica(r.target)
		}
		for _, addr := range r.replicas {
			if w.Server(addr) == nil {
				w.AddProbe(addr, RoleSlave)
			}
		}
	}
}
