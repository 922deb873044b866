package failover

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// sharedOffset returns how much of the master's replication stream a server has: its offset or, if it
// was promoted manually, its offset at promotion.
func sharedOffset(i *Info, master *Info) (offset int64, known bool) {
	if i.Role != RoleMaster {
		return i.Offset, true
	}
	return i.SecondOffset - 1, i.SecondOffset > 0 && i.ReplID2 != "" && i.ReplID2 == master.ReplID
}

// lossOf returns the target's lag in bytes, or -1 if the lag is zero or the target is not a candidate.
// Zero lag does not prove zero loss, because a crashed or partitioned master may have accepted further
// writes.
func lossOf(candidates []Candidate, target Addr) int64 {
	i := slices.IndexFunc(candidates, func(c Candidate) bool { return c.Addr == target })
	if i < 0 || candidates[i].Lag == 0 {
		return state.UnknownBytes
	}
	return candidates[i].Lag
}

// evidence collects this sentinel's current observations of the master.
func (m *Machine) evidence(w *watch) Evidence {
	e := Evidence{Trouble: m.classifyFault(w, w.master), MasterOffset: state.UnknownBytes, Voters: slices.Clone(m.quorum.Voters)}
	if w.master.sdown.down {
		e.DownSince = w.master.sdown.since
	}
	if n := w.master; !n.infoAt.IsZero() && n.info.Role == RoleMaster {
		e.MasterOffset, e.MasterOffsetAt = n.info.MasterOffset, n.infoAt
	}
	e.Seen = append(e.Seen, state.DownReport{Sentinel: m.id, Down: w.master.sdown.down, At: m.now})
	for _, s := range w.peerViews {
		if s.reportedAt.IsZero() || len(e.Seen) >= state.MaxEvidence {
			continue
		}
		_, down := m.reportsDown(w, s, m.now)
		e.Seen = append(e.Seen, state.DownReport{Sentinel: s.peer.id, Down: down, At: s.reportedAt})
	}
	for _, n := range w.nodes {
		if n.isReplica() && !n.infoAt.IsZero() && len(e.Opinions) < state.MaxEvidence {
			e.Opinions = append(e.Opinions, state.LinkReport{Addr: n.id.Addr, LinkUp: n.info.MasterLinkUp, At: n.infoAt})
		}
	}
	return e
}

// candidates lists the replicas with their selection criteria.
func (m *Machine) candidates(w *watch, c *Attempt) []Candidate {
	known := c.Evidence.MasterOffset
	for _, n := range w.nodes {
		if n.isReplica() && !n.infoAt.IsZero() && !m.otherHistory(w, n) {
			known = max(known, n.info.Offset)
		}
	}
	var out []Candidate
	for _, n := range w.nodes {
		if !n.isReplica() || len(out) >= state.MaxEvidence {
			continue
		}
		one := Candidate{Addr: n.id.Addr, RunID: n.runID, Priority: n.info.Priority, Offset: n.info.Offset,
			Lag: state.UnknownBytes, Why: m.exclusionReason(w, n, c)}
		if has, ok := sharedOffset(&n.info, &w.master.info); ok && !n.infoAt.IsZero() && known >= 0 {
			one.Lag = max(0, known-has)
		}
		out = append(out, one)
	}
	return out
}
