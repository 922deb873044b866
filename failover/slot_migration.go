package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// proposeSlotRequest proposes the master's pending request for a slot transfer or a new epoch.
func (m *Machine) proposeSlotRequest(w *watch) {
	req, shard := w.master.info.Shard.Wish, w.agreed.Shard
	if req == nil || req.Epoch != shard.Epoch || w.claimBeforeSwitch() != nil || !w.master.up {
		return
	}
	b := state.TransferSlots{Name: w.name, Epoch: shard.Epoch, Led: req.Led, Slots: req.Slots}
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
func (m *Machine) onSlotTransfer(b state.TransferSlots, c Command) {
	cluster := m.state.Master(b.Name).Shard.Cluster
	for _, name := range []string{m.state.ShardAt(cluster, b.To), b.Name} {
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
