package noloss

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// This file recovers the no-loss state from the servers, when the Raft log has lost it.

// Reclaim returns a command that recovers the no-loss state from the data servers, or nil if none
// is needed or their reports do not suffice. processID selects the new range of terms.
func (rc *Reconciler) Reclaim(processID string) state.Body {
	record, f := &rc.Agreed, rc.Agreed.Former
	switch {
	case slices.ContainsFunc(rc.Servers, rc.AheadOfLog):
	case f == nil, !f.Master.NoLossActive():
		return nil
	case f.Master.Shard != nil && rc.Agreed.Shard == nil: // the shard is recovered first
		return nil
	case slices.ContainsFunc(rc.Servers, func(n *monitor.Server) bool { return rc.ForeignSupervised(n) }):
		record = &f.Master
	default:
		return nil
	}
	witnesses, top := rc.nodesWithTerm()
	if len(witnesses) == 0 || generation.Of(top) > generation.Of(record.Term()) {
		return nil
	}
	b := state.ReclaimNoLoss{Name: rc.Name, Seen: rc.Agreed.Safety, Settings: record.Settings, Safety: *record.Safety}
	b.Safety.Term, b.Safety.Version, b.Safety.Why = state.NewGeneration(processID, max(top, record.Term()))+1, 0, ""
	// Every acknowledged write is on at least Settings.MinCopies() servers. If fewer in-sync members than
	// that are missing, some responding server has each write.
	enough := func(set []info.Copy) bool {
		absent := slices.DeleteFunc(slices.Clone(set), func(c info.Copy) bool {
			return slices.ContainsFunc(witnesses, func(n *monitor.Server) bool { return n.Info.NoLoss.Copy == c.ID })
		})
		return len(absent) < record.Settings.MinCopies() || record.Settings.PreferAvailability
	}
	var all []info.Copy
	for _, n := range rc.Servers {
		all = append(all, n.Copy())
	}
	// Any server may have joined the in-sync set and then continued alone, unless a master knows that none has.
	mayMissLoneMaster := record.Settings.PreferConsistency && !enough(all)
	current := slices.DeleteFunc(slices.Clone(witnesses), func(n *monitor.Server) bool { return n.HighestKnownTerm() < top })
	if i := slices.IndexFunc(current, func(n *monitor.Server) bool { return n.Info.NoLoss.Leads }); i >= 0 {
		n := current[i]
		b.Addr, b.Safety.Leader, b.Safety.Set = n.ID.Addr, n.Copy(), n.Info.NoLoss.Set
		contradictsShardMap := rc.Agreed.Shard != nil && n != rc.Master
		if !enough(b.Safety.Set) || contradictsShardMap || n.Info.NoLoss.Wish != nil && mayMissLoneMaster {
			return nil
		}
		return b
	}
	known := record.Safety.Set
	b.Addr, b.Safety.Set = rc.Agreed.Addr, []info.Copy{b.Safety.Leader}
	// The recorded in-sync set is not from the servers' highest term, so any server may be a member.
	if top != record.Term() {
		known, b.Safety.Set = all, nil
	}
	for _, n := range current {
		behind := slices.ContainsFunc(current, func(o *monitor.Server) bool { return rc.Newer(rc.DataOf(o), rc.DataOf(n)) })
		if !behind && !b.Safety.Has(n.Copy().ID) {
			b.Safety.Set = append(b.Safety.Set, n.Copy())
		}
	}
	if !enough(known) || mayMissLoneMaster {
		return nil
	}
	return b
}

// nodesWithTerm returns the servers that report a no-loss term, and the highest term. It returns
// nothing until every server is down or has fresh INFO.
func (rc *Reconciler) nodesWithTerm() (witnesses []*monitor.Server, top uint64) {
	if !rc.host.AllInfoFresh() {
		return nil, 0
	}
	for _, n := range rc.Servers {
		if rc.Responsive(n) && !n.Info.Loading && !rc.IsAlias(n) && n.Info.NoLoss.On && n.HighestKnownTerm() > 0 && !rc.OfOtherShard(n) {
			witnesses, top = append(witnesses, n), max(top, n.HighestKnownTerm())
		}
	}
	return witnesses, top
}
