package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Reason says why a sentinel leaves its cluster.
type Reason string

// The reasons. A sentinel that merely hears nothing has none: the others may still decide.
const (
	Diverged   Reason = "it has applied entries that the other sentinels have lost"
	Superseded Reason = "an operator has let another cluster take over"
	Outranked  Reason = "a stronger cluster monitors the same masters"
	Premature  Reason = "its founders were not a majority of the sentinels"
	Stranded   Reason = "the cluster cannot elect a leader again"
)

// strandedAfter is how long a cluster may be without a leader before its members ask whether it can have
// one again: several elections.
const strandedAfter = 3 * time.Second

func (v View) reasonToLeave() Reason {
	switch {
	case v.diverged():
		return Diverged
	case slices.ContainsFunc(v.Peers, v.supersededBy):
		return Superseded
	case slices.ContainsFunc(v.Peers, v.outrankedBy):
		return Outranked
	case v.Overlooked >= max(len(v.Peers)+1, v.Cluster.Voters):
		return Premature
	case v.stranded():
		return Stranded
	}
	return ""
}

// diverged reports whether our history has lost against another one. That takes a vote by a sentinel
// whose disk was rolled back.
func (v View) diverged() bool {
	conflicts := v.countVoters(func(m Member) bool {
		p := v.fellow(m.Server)
		return p != nil && p.Conflicts
	})
	return v.Truncated || conflicts > 0 && 2*conflicts >= v.Cluster.Voters
}

func (v View) supersededBy(p Peer) bool {
	return p.Cluster.ID != v.Cluster.ID && slices.Contains(p.Cluster.Supersedes, v.Cluster.ID) &&
		(p.Cluster.Ready || v.Leaderless > strandedAfter && !p.Legacy)
}

// outrankedBy reports whether the cluster of p competes with ours, and wins.
func (v View) outrankedBy(p Peer) bool {
	ours, theirs := v.strongest(), p.Cluster
	// A former voter that continues a rolled-back log alone is a cluster of its own under the same ID.
	split := p.Conflicts && !v.isMember(p.Server)
	if theirs.Voters == 0 || theirs.ID == ours.ID && !split || slices.Contains(ours.Supersedes, theirs.ID) {
		return false
	}
	switch tentative := !ours.Ready || ours.Voters == 1 && !ours.Decided; {
	case p.Legacy:
		theirs.Live = theirs.Voters
		return tentative && ours.HasLeader && rank(theirs, ours) > 0
	case !theirs.HasLeader, !tentative && !p.SameSet && !split && !sameAncestor(ours, theirs):
		return false
	case ours.HasLeader:
		return rank(theirs, ours) > 0
	}
	// Our cluster may be alive behind a partition, so the other one has to be more than a minority of it.
	return v.Leaderless > strandedAfter && theirs.Live >= max(minVoters, majority(ours.Voters)) && !v.othersKnowMore()
}

// strongest returns our cluster with the highest number of live voters that a member reports.
func (v View) strongest() Cluster {
	c := v.Cluster
	if c.HasLeader {
		c.Live = max(c.Live, majority(c.Voters))
	}
	for _, m := range v.Members {
		if p := v.fellow(m.Server); p != nil {
			c.Live = max(c.Live, p.Cluster.Live)
		}
	}
	return c
}

// rank is a total order of clusters; it is positive if a wins. Older versions order clusters with a single
// voter in the same way.
func rank(a, b Cluster) int {
	return cmp.Or(
		cmp.Compare(a.Live, b.Live),
		cmp.Compare(a.Voters, b.Voters),
		cmp.Compare(bit.Of(a.Decided), bit.Of(b.Decided)),
		cmp.Compare(bit.Of(a.Ready), bit.Of(b.Ready)),
		cmp.Compare(b.ID, a.ID),
	)
}

func sameAncestor(a, b Cluster) bool {
	return slices.ContainsFunc(a.Supersedes, func(id string) bool { return slices.Contains(b.Supersedes, id) })
}

// stranded reports whether waiting for a leader is pointless.
func (v View) stranded() bool {
	voters := v.Cluster.Voters
	if v.Leaderless <= strandedAfter || v.countVoters(v.responds) >= majority(voters) || v.othersKnowMore() {
		return false
	}
	lost := v.countVoters(func(m Member) bool { return m.Replaced })
	// Half of the voters are a minority if one more was added. Any member that is silent may know of that.
	accounted := !slices.ContainsFunc(v.Members, func(m Member) bool { return !m.Replaced && !v.responds(m) })
	return !v.Merged || 2*lost > voters || 2*lost == voters && accounted
}

// othersKnowMore reports whether a sentinel of our cluster has a leader or a newer log. Our configuration
// may be outdated then.
func (v View) othersKnowMore() bool {
	return slices.ContainsFunc(v.Peers, func(p Peer) bool {
		return p.Cluster.ID == v.Cluster.ID &&
			(p.Cluster.HasLeader || p.Last.after(v.Last) || p.Legacy && p.Cluster.Voters > 0 && !v.isMember(p.Server))
	})
}
