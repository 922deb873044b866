package voters

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Describe returns the state of the mode, or nil if it is off.
func (rc *Reconciler) Describe() *topology.Voting {
	v := rc.Agreed.Voting
	if v == nil {
		return nil
	}
	d := &topology.Voting{MarksReads: rc.Settings().Reads != state.ReadsLocal}
	if l := rc.Agreed.Lineage; l != nil {
		d.ReplID = l.Chain.ID()
	}
	for _, addr := range v.Members {
		m := topology.Member{Addr: rc.Shown(addr).String()}
		if n := rc.Server(addr); n != nil {
			m.Votes, m.Refusal = rc.MayVote(n), n.KillRefusal
		}
		if start, seen := rc.Agreed.StartOf(addr); seen {
			m.StartsParked, m.StartedUnparked = start.Parked, !start.Parked
		}
		d.Members = append(d.Members, m)
	}
	return d
}

// AnnounceChanges publishes the beginning and end of the guarantee, and changes of the members and voters.
func (rc *Reconciler) AnnounceChanges(old *state.Master) {
	if old.Voting == rc.Agreed.Voting {
		return
	}
	var prev, cur state.Voting
	if old.Voting != nil {
		prev = *old.Voting
	}
	if rc.Agreed.Voting != nil {
		cur = *rc.Agreed.Voting
	}
	switch {
	case cur.Kept && !prev.Kept:
		rc.host.MasterEvent(monitor.Warning, "+no-loss")
	case prev.Kept && !cur.Kept:
		rc.host.MasterEvent(monitor.Warning, "-no-loss")
	}
	for _, c := range cur.Voters {
		if !slices.Contains(prev.Voters, c) {
			rc.host.MasterEvent(monitor.Notice, "+copy-in", "#"+rc.Shown(c.Addr).String()+" has caught up, and can vote")
		}
	}
}
