package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Slot migration is atomic: the source sends the keys, blocks the slots, and requests the ownership
// change through Raft. The request carries the expected epochs of both shards, so it fails after a
// failover or restart on either side. The source learns the outcome, success or failure, with its next
// epoch.

// ClusterGive transfers slots to another shard. The source gets a new epoch whether or not the slots
// move, the target only if they do.
type ClusterGive struct {
	Name  string `json:"name"`
	Epoch uint64 `json:"epoch"`         // expected epoch of the source
	To    Addr   `json:"to,omitzero"`   // target master; an unknown one becomes a new shard
	Led   uint64 `json:"led,omitempty"` // expected epoch of the target
	Slots string `json:"slots,omitempty"`
}

func (ClusterGive) kind() string     { return "cluster-give" }
func (b ClusterGive) master() string { return b.Name }

func (b ClusterGive) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil || m.Shard == nil || m.Shard.Epoch != b.Epoch && !failpoint.Enabled(failpoint.OldGive):
		return Result{Reason: Outdated}
	case m.switchPending():
		return Result{Reason: Claimed}
	}
	slots, err := slot.ParseSet(b.Slots)
	a.Redis(m.Shard.Cluster).Gives = true
	cluster, settings := m.Shard.Cluster, m.Settings
	successor := ""
	switch to := a.shardAt(cluster, b.To); {
	case b.To.IsZero() || to == b.Name || err != nil: // invalid, but the source still gets a new epoch
	case b.Slots != "":
		if t := a.Master(to); t != nil && (t.Shard.Epoch == b.Led || failpoint.Enabled(failpoint.OldGive)) && !t.switchPending() && m.removeSlots(slots) {
			t.addSlots(slots)
			t.setShardEpoch(a.epochForTarget(t))
			successor = to
		}
	case to == "" && !a.isReplica(cluster, b.To) && invalidMonitorField(b.Name, b.To, &settings) == "":
		a.addShard(cluster, b.To, settings)
		m = a.Master(b.Name) // addShard invalidated the pointer
	}
	m.setShardEpoch(a.epochForTarget(m))
	m.Shard.Successor = successor
	return Result{}
}

// switchPending reports whether a failover is running and has not committed a new master yet.
func (m *Master) switchPending() bool { return m.Claim != nil && m.Claim.Step != StepSwitched }

// shardAt returns the name of the cluster's shard whose master is at addr, or "".
func (a *Agreed) shardAt(cluster string, addr Addr) string {
	for i := range a.Masters {
		if m := &a.Masters[i]; m.Shard != nil && m.Shard.Cluster == cluster && m.Addr == addr {
			return m.Name
		}
	}
	return ""
}

// isReplica reports whether a node is known as a replica of a shard.
func (a *Agreed) isReplica(cluster string, addr Addr) bool {
	return slices.ContainsFunc(a.Masters, func(m Master) bool {
		return m.Shard != nil && m.Shard.Cluster == cluster && m.replica(addr) != nil
	})
}

// addShard adds an empty shard under the lowest free number. It inherits the source shard's settings,
// so no-loss mode starts as soon as it has enough replicas.
func (a *Agreed) addShard(cluster string, addr Addr, s Settings) {
	n := 1
	for a.Master(ShardName(cluster, n)) != nil {
		n++
	}
	if n > maxShards {
		return
	}
	shard := Master{Name: ShardName(cluster, n), Addr: addr, Settings: s.Clone(),
		Shard: &Shard{Cluster: cluster, Epoch: a.Redis(cluster).nextEpoch()}}
	if s.NoLoss {
		shard.Safety = &Safety{}
	}
	a.addMaster(shard)
}

// removeSlots removes slots from the shard if it owns all of them, and reports whether it did.
func (m *Master) removeSlots(slots *slot.Set) bool {
	left, err := slot.ParseSet(m.Shard.Slots)
	if err != nil {
		return false
	}
	for i, moves := range slots {
		if moves && !left[i] {
			return false
		}
		left[i] = left[i] && !moves
	}
	m.setSlots(left)
	return true
}

func (m *Master) addSlots(slots *slot.Set) {
	all, err := slot.ParseSet(m.Shard.Slots)
	if err != nil {
		return // unreachable: only Apply writes Slots
	}
	for i, moves := range slots {
		all[i] = all[i] || moves
	}
	m.setSlots(all)
}

func (m *Master) setSlots(slots *slot.Set) {
	shard := *m.Shard
	shard.Slots = slots.String()
	m.Shard = &shard
}

// proposeSlotRequest proposes the master's pending request for a slot transfer or a new epoch.
func (m *Machine) proposeSlotRequest(w *watch) {
	req, shard := w.master.info.Shard.Wish, w.agreed.Shard
	if req == nil || req.Epoch != shard.Epoch || w.claimBeforeSwitch() != nil || !w.master.up {
		return
	}
	b := ClusterGive{Name: w.name, Epoch: shard.Epoch, Led: req.Led, Slots: req.Slots}
	if req.To != "" {
		b.To = req.Addr
		if to := m.shardOf(shard.Cluster, req.To); to != nil {
			b.To = to.agreed.Addr
			// Poll the master that receives the slots for a fresh nonce. CLUSTER LEAD, which authorizes
			// it to serve them, must quote that nonce.
			m.emit(CallRoll{Node: to.master.id, Command: to.settings().Command("INFO")})
		}
	}
	m.propose(w, b)
}

// shardOf returns the shard whose master has the given node ID, or nil.
func (m *Machine) shardOf(cluster, id string) *watch {
	for _, w := range m.watches {
		if s := w.agreed.Shard; s != nil && s.Cluster == cluster && w.master.info.Shard.ID == id {
			return w
		}
	}
	return nil
}

// successorTimeout limits how long the source of a slot transfer waits for the target to be notified.
// The target goes first because the source redirects clients immediately.
const successorTimeout = time.Second

// waitsForSuccessor reports whether the shard that received slots from w must be notified first.
func (m *Machine) waitsForSuccessor(w *watch) bool {
	shard := w.agreed.Shard
	if shard.Successor == "" || w.master.info.Shard.Epoch >= shard.Epoch {
		return false
	}
	successor := m.watch(shard.Successor)
	if successor == nil || successor.agreed.Shard == nil || successor.master.info.Shard.Epoch >= successor.agreed.Shard.Epoch {
		return false
	}
	due := w.slotsChangedAt.Add(successorTimeout)
	w.wakeAt(due)
	return m.now.Before(due)
}

// onSlotTransfer reconciles the target and then the source of a committed slot transfer.
func (m *Machine) onSlotTransfer(b ClusterGive, c Command) {
	cluster := m.state.Master(b.Name).Shard.Cluster
	for _, name := range []string{m.state.shardAt(cluster, b.To), b.Name} {
		if name == "" {
			continue
		}
		m.syncWatch(name, c)
		w := m.watch(name)
		w.slotsChangedAt = m.now
		m.reconcile(w)
	}
}

// handleShardReply records that a master has accepted CLUSTER LEAD, which authorizes it to serve its
// slots.
func (m *Machine) handleShardReply(w *watch, n *node, ev SendReply) {
	if w.agreed.Shard == nil || w.lastGrant.seq != ev.Seq || ev.Err != "" || n != w.master {
		return
	}
	n.info.Shard.Epoch = max(n.info.Shard.Epoch, w.lastGrant.epoch)
	if !m.now.Before(w.slotsChangedAt.Add(successorTimeout)) {
		return // no recent slot transfer, so no source shard is waiting for this one
	}
	for _, other := range m.watches {
		if s := other.agreed.Shard; s != nil && s.Successor == w.name {
			m.superviseShard(other)
		}
	}
}
