package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Slots move at once from one shard to another: the source sends the keys, holds the slots, and asks the
// log to give them to the target. The request names the epochs in which both are led as the source knows
// it, so after a failover on either side, or a restart, nothing moves. The source hears of the answer, yes or
// no, by a newer epoch.

// ClusterGive gives slots of a shard to another one. The first one gets a newer epoch in any case, as does
// the second one if it gets the slots.
type ClusterGive struct {
	Name  string `json:"name"`
	Epoch uint64 `json:"epoch"`         // in which the shard is led
	To    Addr   `json:"to,omitzero"`   // the master that gets the slots. A new one becomes a shard
	Led   uint64 `json:"led,omitempty"` // in which that one leads
	Slots string `json:"slots,omitempty"`
}

func (ClusterGive) kind() string     { return "cluster-give" }
func (b ClusterGive) master() string { return b.Name }

func (b ClusterGive) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil || m.Shard == nil || m.Shard.Epoch != b.Epoch && !failpoint.Enabled(failpoint.OldGive):
		return Result{Reason: Outdated}
	case m.undecided():
		return Result{Reason: Claimed}
	}
	slots, err := slot.ParseSet(b.Slots)
	a.Redis(m.Shard.Cluster).Gives = true
	cluster, settings := m.Shard.Cluster, m.Settings
	successor := ""
	switch to := a.shardAt(cluster, b.To); {
	case b.To.IsZero() || to == b.Name || err != nil: // it gets an answer in any case
	case b.Slots != "":
		if t := a.Master(to); t != nil && (t.Shard.Epoch == b.Led || failpoint.Enabled(failpoint.OldGive)) && !t.undecided() && m.cede(slots) {
			t.gain(slots)
			t.leadShard(a.epochForTarget(t))
			successor = to
		}
	case to == "" && !a.isReplica(cluster, b.To) && badMonitor(b.Name, b.To, &settings) == "":
		a.addShard(cluster, b.To, settings)
		m = a.Master(b.Name) // it may have moved
	}
	m.leadShard(a.epochForTarget(m))
	m.Shard.Successor = successor
	return Result{}
}

// undecided reports whether it is open who leads: a target was chosen, or will be.
func (m *Master) undecided() bool { return m.Claim != nil && m.Claim.Step != StepSwitched }

// shardAt returns the name of the shard of a cluster that a master at addr leads, empty if it leads none.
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

// addShard makes a master without slots a shard, under the first number that is free. It has the settings
// of the shard whose slots it gets: no-loss operation begins there as soon as it has the replicas for that.
func (a *Agreed) addShard(cluster string, addr Addr, s Settings) {
	n := 1
	for a.Master(ShardName(cluster, n)) != nil {
		n++
	}
	if n > partsMax {
		return
	}
	shard := Master{Name: ShardName(cluster, n), Addr: addr, Settings: s.Clone(),
		Shard: &Shard{Cluster: cluster, Epoch: a.Redis(cluster).nextEpoch()}}
	if s.NoLoss {
		shard.Safety = &Safety{}
	}
	a.addMaster(shard)
}

// cede takes slots from a shard, if it has all of them.
func (m *Master) cede(slots *slot.Set) bool {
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

func (m *Master) gain(slots *slot.Set) {
	all, err := slot.ParseSet(m.Shard.Slots)
	if err != nil {
		return // only Apply writes them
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

// grant puts the wish of a master that is not settled into the log.
func (m *Machine) grant(w *watch) {
	wish, shard := w.master.info.Shard.Wish, w.agreed.Shard
	if wish == nil || wish.Epoch != shard.Epoch || w.undecided() != nil || !w.master.up {
		return
	}
	b := ClusterGive{Name: w.name, Epoch: shard.Epoch, Led: wish.Led, Slots: wish.Slots}
	if wish.To != "" {
		b.To = wish.Addr
		if to := m.shardOf(shard.Cluster, wish.To); to != nil {
			b.To = to.agreed.Addr
			m.do(CallRoll{Node: to.master.id, Command: to.settings().Command("INFO")}) // an order to lead answers a question
		}
	}
	m.propose(w, b)
}

// shardOf returns the shard that the node with this id leads, nil if none does.
func (m *Machine) shardOf(cluster, id string) *watch {
	for _, w := range m.watches {
		if s := w.agreed.Shard; s != nil && s.Cluster == cluster && w.master.info.Shard.ID == id {
			return w
		}
	}
	return nil
}

// successorPatience is how long a master that has given slots away may hear of it after the one that got them:
// clients are sent there at once.
const successorPatience = time.Second

// waitsForSuccessor reports whether the successor of w is to be told first.
func (m *Machine) waitsForSuccessor(w *watch) bool {
	shard := w.agreed.Shard
	if shard.Successor == "" || w.master.info.Shard.Epoch >= shard.Epoch {
		return false
	}
	successor := m.watch(shard.Successor)
	if successor == nil || successor.agreed.Shard == nil || successor.master.info.Shard.Epoch >= successor.agreed.Shard.Epoch {
		return false
	}
	due := w.gaveAt.Add(successorPatience)
	w.wake(due)
	return m.now.Before(due)
}

// followGive has both shards hear of a decision about their slots.
func (m *Machine) followGive(b ClusterGive, c Command) {
	cluster := m.state.Master(b.Name).Shard.Cluster
	for _, name := range []string{m.state.shardAt(cluster, b.To), b.Name} {
		if name == "" {
			continue
		}
		m.align(name, c)
		w := m.watch(name)
		w.gaveAt = m.now
		m.review(w)
	}
}

// shardTold notes that a node has obeyed an order to lead.
func (m *Machine) shardTold(w *watch, n *node, ev SendReply) {
	if w.agreed.Shard == nil || w.affirmed.seq != ev.Seq || ev.Err != "" || n != w.master {
		return
	}
	n.info.Shard.Epoch = max(n.info.Shard.Epoch, w.affirmed.epoch)
	if !m.now.Before(w.gaveAt.Add(successorPatience)) {
		return // nobody waits for it: each master is confirmed all the time
	}
	for _, other := range m.watches {
		if s := other.agreed.Shard; s != nil && s.Successor == w.name {
			m.leadShard(other)
		}
	}
}
