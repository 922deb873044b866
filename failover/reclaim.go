package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// The servers may be acting on decisions that this Raft log lacks, because an earlier sentinel cluster
// made them or a disk rollback lost them. The Raft leader then recovers the state from the servers,
// provided that it is consistent with the leader's own record. It skips ahead in the no-loss terms or
// shard epochs, so that the servers reject commands based on the previous Raft log.

// reclaim recovers from the data servers any no-loss or shard state that the Raft log lacks, and
// proposes it. It reports whether a proposal is pending, in which case all other work must wait.
func (m *Machine) reclaim(w *watch) bool {
	if !m.isLeader() || m.state != m.log || m.quorum.PreInherit {
		return false
	}
	b := m.reclaimShards(w)
	if b == nil {
		b = m.reclaimNoLoss(w)
	}
	if b != nil {
		m.propose(w, b)
	}
	return b != nil
}

// aheadOfLog reports whether n has a no-loss term or in-sync set that this sentinel cluster issued and
// then lost from its Raft log, as in a disk rollback.
func (w *watch) aheadOfLog(n *node) bool {
	s, noLoss := w.agreed.Safety, &n.info.NoLoss
	return w.agreed.NoLossEnforced() && noLoss.On && generation.Of(noLoss.Term) == generation.Of(s.Term) &&
		(noLoss.Term > s.Term && (noLoss.Leads || n.info.Role == RoleSlave) || noLoss.Term == s.Term && noLoss.Leads && noLoss.Version > s.Version) &&
		!w.ofOtherShard(n)
}

// ofOtherShard reports whether n has another shard's data. Its no-loss term is then meaningless for w,
// although all shards draw their terms from the same range.
func (w *watch) ofOtherShard(n *node) bool {
	d := datasetOf(&n.info)
	return w.agreed.Shard != nil && w.agreed.Lineage != nil && d.Written > 0 && !w.inLineage(d)
}

// highestKnownTerm returns the highest no-loss term that n has seen. A fenced replica, which refuses to
// replicate, reports that term minus one in INFO.
func (n *node) highestKnownTerm() uint64 {
	if noLoss := &n.info.NoLoss; noLoss.Fenced && n.info.Role == RoleSlave {
		return noLoss.Term + 1
	}
	return n.info.NoLoss.Term
}

// reclaimNoLoss returns a command that recovers the no-loss state from the data servers, or nil if none
// is needed or their reports do not suffice.
func (m *Machine) reclaimNoLoss(w *watch) Body {
	record, f := &w.agreed, w.agreed.Former
	switch {
	case slices.ContainsFunc(w.nodes, w.aheadOfLog):
	case f == nil || !f.Master.NoLossActive() || f.Master.Shard != nil && w.agreed.Shard == nil:
		return nil
	case slices.ContainsFunc(w.nodes, func(n *node) bool { return m.foreignSupervised(w, n) }):
		record = &f.Master
	default:
		return nil
	}
	witnesses, top := m.nodesWithTerm(w)
	if len(witnesses) == 0 || generation.Of(top) > generation.Of(record.Term()) {
		return nil
	}
	b := ReclaimNoLoss{Name: w.name, Seen: w.agreed.Safety, Settings: record.Settings, Safety: *record.Safety}
	b.Safety.Term, b.Safety.Version, b.Safety.Why = state.NewGeneration(m.id+m.boot, max(top, record.Term()))+1, 0, ""
	// Every acknowledged write is on at least Settings.Copies() servers. If fewer in-sync members than
	// that are missing, some responding server has each write.
	enough := func(set []Copy) bool {
		absent := slices.DeleteFunc(slices.Clone(set), func(c Copy) bool {
			return slices.ContainsFunc(witnesses, func(n *node) bool { return n.info.NoLoss.Copy == c.ID })
		})
		return len(absent) < record.Settings.Copies() || record.Settings.PreferAvailability
	}
	current := slices.DeleteFunc(slices.Clone(witnesses), func(n *node) bool { return n.highestKnownTerm() < top })
	if i := slices.IndexFunc(current, func(n *node) bool { return n.info.NoLoss.Leads }); i >= 0 {
		n := current[i]
		b.Addr, b.Safety.Leader, b.Safety.Set = n.id.Addr, n.copy(), n.info.NoLoss.Set
		if !enough(b.Safety.Set) || w.agreed.Shard != nil && n != w.master {
			return nil
		}
		return b
	}
	known := record.Safety.Set
	b.Addr, b.Safety.Set = w.agreed.Addr, []Copy{b.Safety.Leader}
	// The recorded in-sync set is not from the servers' highest term, so any server may be a member.
	if top != record.Term() {
		known, b.Safety.Set = nil, nil
		for _, n := range w.nodes {
			known = append(known, n.copy())
		}
	}
	for _, n := range current {
		behind := slices.ContainsFunc(current, func(o *node) bool { return w.newer(w.dataOf(o), w.dataOf(n)) })
		if !behind && !b.Safety.Has(n.copy().ID) {
			b.Safety.Set = append(b.Safety.Set, n.copy())
		}
	}
	if !enough(known) {
		return nil
	}
	return b
}

func (n *node) copy() Copy { return Copy{Addr: n.id.Addr, ID: n.info.NoLoss.Copy} }

// nodesWithTerm returns the servers that report a no-loss term, and the highest term. It returns
// nothing until every server is down or has fresh INFO.
func (m *Machine) nodesWithTerm(w *watch) (witnesses []*node, top uint64) {
	if !m.allInfoFresh(w) {
		return nil, 0
	}
	for _, n := range w.nodes {
		if m.responsive(w, n) && !n.info.Loading && !w.isAlias(n) && n.info.NoLoss.On && n.highestKnownTerm() > 0 && !w.ofOtherShard(n) {
			witnesses, top = append(witnesses, n), max(top, n.highestKnownTerm())
		}
	}
	return witnesses, top
}

func (m *Machine) responsive(w *watch, n *node) bool {
	return n.hasLiveInfo() && m.repliedRecently(w, n)
}

// allInfoFresh reports whether every server of w is down or has fresh INFO. It requests INFO where
// needed.
func (m *Machine) allInfoFresh(w *watch) bool {
	all := true
	for _, n := range w.nodes {
		switch {
		case !m.responsive(w, n):
			all = all && (n.sdown.down || n.probe)
		case m.now.Sub(n.infoSentAt) > maxNoLossInfoAge:
			if all = false; len(n.pendingInfos) == 0 {
				m.requestInfo(w, n)
			}
		}
	}
	return all
}

// shardEpochGap is the minimum number of epochs skipped when shards are recovered from an earlier
// sentinel cluster. The gap makes the nodes reject that cluster's commands as stale.
const shardEpochGap = 1000

// reclaimShards returns a command that resumes supervising the shards inherited from an earlier
// sentinel cluster, or nil if none is needed or a shard has changed since. It covers all shards
// together, because they share one sentinel cluster ID.
func (m *Machine) reclaimShards(w *watch) Body {
	if !w.agreed.AwaitsShard() || m.watches[slices.IndexFunc(m.watches, func(v *watch) bool { return v.agreed.AwaitsShard() })] != w {
		return nil
	}
	b := ReclaimShards{Name: w.name, Log: w.agreed.Former.Log, Gap: shardEpochGap + state.Spread(m.id+m.boot)}
	if m.state.Supervises() && m.state.Cluster != b.Log {
		return nil
	}
	confirmed := true
	for _, v := range m.watches {
		if v.agreed.AwaitsShard() {
			confirmed = m.confirmsShard(v, b.Log) && confirmed
			b.Shards = append(b.Shards, *v.agreed.Former)
		}
	}
	if !confirmed {
		return nil
	}
	return b
}

// confirmsShard reports whether a shard's nodes agree with the record inherited from the earlier
// sentinel cluster whose ID is log. They do if their newest epoch is the recorded one, or if the master
// has yet to be told that epoch.
func (m *Machine) confirmsShard(w *watch, log string) bool {
	newest := uint64(0)
	for _, n := range w.nodes {
		if m.responsive(w, n) && n.info.Shard.Log == log {
			newest = max(newest, n.info.Shard.Epoch)
		}
	}
	record, n := &w.agreed.Former.Master, w.master
	undelivered := newest < record.Shard.Epoch && n.id.Addr == record.Addr && m.responsive(w, n) &&
		n.info.Role == RoleMaster && n.info.Shard.Log == log
	return m.allInfoFresh(w) && (undelivered || newest/state.EpochsPerAssignment == record.Shard.Epoch/state.EpochsPerAssignment)
}

// foreignEpoch reports whether n has a newer shard epoch that this Raft log did not assign. Our slot
// map may then be stale, and a promotion would delete keys.
func (m *Machine) foreignEpoch(w *watch, n *node) bool {
	shard, epoch := w.agreed.Shard, n.info.Shard.Epoch
	if shard == nil || epoch/state.EpochsPerAssignment <= shard.Epoch/state.EpochsPerAssignment {
		return false
	}
	c, count := m.state.Redis(shard.Cluster), epoch%state.EpochsPerChange/state.EpochsPerAssignment
	return c != nil && (count > c.Given || count <= c.Skipped)
}
