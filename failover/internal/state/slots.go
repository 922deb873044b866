package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Slot migration is atomic: the source sends the keys, blocks the slots, and requests the ownership
// change through Raft. The request carries the expected epochs of both shards, so it fails after a
// failover or restart on either side. The source learns the outcome, success or failure, with its next
// epoch.

// TransferSlots transfers slots to another shard. The source gets a new epoch whether or not the slots
// move, the target only if they do.
type TransferSlots struct {
	Name  string `json:"name"`
	Epoch uint64 `json:"epoch"`         // expected epoch of the source
	To    Addr   `json:"to,omitzero"`   // target master; an unknown one becomes a new shard
	Led   uint64 `json:"led,omitempty"` // expected epoch of the target
	Slots string `json:"slots,omitempty"`
}

func (TransferSlots) kind() string     { return "cluster-give" }
func (b TransferSlots) master() string { return b.Name }

func (b TransferSlots) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil, m.Shard == nil, !m.Shard.inEpoch(b.Epoch):
		return Result{Reason: Outdated}
	case m.switchPending():
		return Result{Reason: Claimed}
	}
	slots, err := slot.ParseSet(b.Slots)
	a.Redis(m.Shard.Cluster).Gives = true
	cluster, settings := m.Shard.Cluster, m.Settings
	successor := ""
	switch to := a.ShardAt(cluster, b.To); {
	case b.To.IsZero() || to == b.Name || err != nil: // invalid, but the source still gets a new epoch
	case b.Slots != "":
		if t := a.Master(to); t != nil && t.Shard.inEpoch(b.Led) && !t.switchPending() && m.removeSlots(slots) {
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

func (s *Shard) inEpoch(epoch uint64) bool {
	return s.Epoch == epoch || failpoint.Enabled(failpoint.OldGive)
}

// ShardAt returns the name of the cluster's shard whose master is at addr, or "".
func (a *Agreed) ShardAt(cluster string, addr Addr) string {
	for i := range a.Masters {
		if m := &a.Masters[i]; m.Shard != nil && m.Shard.Cluster == cluster && m.Addr == addr {
			return m.Name
		}
	}
	return ""
}

// SlotMap returns the text of the [slot.Map] of m's cluster, or "" if m is not a shard.
func (a *Agreed) SlotMap(m *Master) string {
	if m == nil || m.Shard == nil || a.Redis(m.Shard.Cluster) == nil {
		return ""
	}
	c := a.Redis(m.Shard.Cluster)
	text := fmt.Append(nil, c.lastEpoch())
	for i := range a.Masters {
		if o := &a.Masters[i]; o.Shard != nil && o.Shard.Cluster == c.Name {
			text = fmt.Appendf(text, " %s=%s", strings.TrimPrefix(o.Name, c.Name+"/"), o.Shard.Slots)
		}
	}
	return string(text)
}

// isReplica reports whether a node is known as a replica of a shard.
func (a *Agreed) isReplica(cluster string, addr Addr) bool {
	return slices.ContainsFunc(a.Masters, func(m Master) bool {
		return m.Shard != nil && m.Shard.Cluster == cluster && m.Replica(addr) != nil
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

// ClusterLeave removes a replica from a shard. If Addr is a master without slots, it removes the shard.
type ClusterLeave struct {
	Name string `json:"name"`
	Addr Addr   `json:"addr"`
}

func (ClusterLeave) kind() string     { return "cluster-leave" }
func (b ClusterLeave) master() string { return b.Name }

func (b ClusterLeave) apply(a *Agreed, _ Command) Result {
	i, ok := a.masterIndex(b.Name)
	if !ok || a.Masters[i].Shard == nil {
		return Result{Reason: NoSuchMaster}
	}
	m := &a.Masters[i]
	switch {
	case m.Claim != nil:
		return Result{Reason: Claimed}
	case m.Addr == b.Addr && m.Shard.Slots != "":
		return Result{Reason: Outdated}
	}
	a.Redis(m.Shard.Cluster).Gives = true
	if m.Addr == b.Addr {
		a.Masters = slices.Delete(a.Masters, i, i+1)
	} else {
		m.Replicas = slices.DeleteFunc(m.Replicas, func(r Replica) bool { return r.Addr == b.Addr })
	}
	return Result{}
}
