package failover

import "slices"

// A node leaves a cluster by CLUSTER RESET HARD, which it allows only when it has no slots. It may join
// again at once, in any role. The sentinels see that, and stop counting it for the shard that it was in.

// ClusterLeave forgets a replica of a shard, or the shard if Addr is its master and it has no slots.
type ClusterLeave struct {
	Name string `json:"name"`
	Addr Addr   `json:"addr"`
}

func (ClusterLeave) kind() string     { return "cluster-leave" }
func (b ClusterLeave) master() string { return b.Name }

func (b ClusterLeave) apply(a *Agreed, _ Command) Result {
	i, there := a.place(b.Name)
	if !there || a.Masters[i].Shard == nil {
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

// hasLeft reports whether n is of the shard of w no more.
func (m *Machine) hasLeft(w *watch, n *node) bool {
	shard, is := w.agreed.Shard, &n.info
	switch {
	case shard == nil || !n.up || n.infoAt.IsZero() || n.infoAsked.Before(w.changedAt) || is.Shard.ID == "":
		return false
	case n == w.master && shard.Slots != "":
		return false // it has lost its files, and is replaced like any other master
	case is.Role == RoleSlave:
		other := m.state.shardAt(shard.Cluster, is.MasterAddr)
		return is.MasterLinkUp && other != "" && other != w.name && !w.recorded(datasetOf(is)) // else its master has moved there
	case n == w.master:
		return is.Shard.Alone
	}
	return is.Role == RoleMaster && is.Shard.Log == "" && is.Keys == 0
}

// forgetLeft forgets the nodes that have left a shard.
func (m *Machine) forgetLeft(w *watch) {
	if w.agreed.Shard == nil || w.claim() != nil {
		return
	}
	for _, n := range slices.Clone(w.nodes) {
		switch {
		case !m.hasLeft(w, n):
		case n != w.master && w.agreed.replica(n.id.Addr) == nil:
			m.drop(w, n) // an old INFO of the master has named it
		case m.leads():
			m.propose(w, ClusterLeave{Name: w.name, Addr: n.id.Addr})
		}
	}
}

// followLeave stops watching what the log has forgotten.
func (m *Machine) followLeave(b ClusterLeave, c Command) {
	w := m.watch(b.Name)
	switch {
	case w == nil:
	case m.state.Master(b.Name) == nil:
		m.stopWatching(w)
		m.forgetOwn(b.Name)
	default:
		m.align(b.Name, c)
		if n := w.node(b.Addr); n != nil && n != w.master {
			m.drop(w, n)
		}
	}
}
