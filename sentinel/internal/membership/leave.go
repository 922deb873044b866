package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Reason says why a sentinel leaves its cluster.
type Reason string

// Reasons for a sentinel to leave its Raft cluster. Losing contact with the other members is not
// enough, because they may still have a quorum.
const (
	Diverged   Reason = "it has applied entries that the other sentinels have lost"
	Superseded Reason = "an operator's takeover superseded the cluster"
	Outranked  Reason = "a higher-ranked sentinel cluster monitors the same masters"
	Premature  Reason = "the cluster was bootstrapped without a majority of the sentinels"
	Stranded   Reason = "the sentinel cluster has permanently lost the ability to elect a Raft leader"
)

// leaderlessTimeout is how long a cluster may be leaderless before its members check whether it can
// ever elect a leader again. It covers several elections.
const leaderlessTimeout = 3 * time.Second

func (v View) reasonToLeave() Reason {
	switch {
	case v.diverged():
		return Diverged
	case slices.ContainsFunc(v.Peers, v.supersededBy):
		return Superseded
	case slices.ContainsFunc(v.Peers, v.outrankedBy):
		return Outranked
	case v.UnreachableAtBootstrap >= max(len(v.Peers)+1, v.Cluster.Voters):
		return Premature
	case v.stranded():
		return Stranded
	}
	return ""
}

// diverged reports whether Raft entries that this sentinel has applied were truncated, or conflict with
// those applied by at least half of the voters. This can happen only after a sentinel has voted with a
// disk restored to an older state.
func (v View) diverged() bool {
	conflicts := v.countVoters(func(m Member) bool {
		p := v.memberPeer(m.Server)
		return p != nil && p.Conflicts
	})
	return v.Truncated || conflicts > 0 && 2*conflicts >= v.Cluster.Voters
}

func (v View) supersededBy(p Peer) bool {
	return p.Cluster.ID != v.Cluster.ID && slices.Contains(p.Cluster.Supersedes, v.Cluster.ID) &&
		(p.Cluster.Ready || v.Leaderless > leaderlessTimeout && !p.Legacy)
}

// outrankedBy reports whether p belongs to a competing sentinel cluster that takes precedence over
// ours.
func (v View) outrankedBy(p Peer) bool {
	ours, theirs := v.withMaxLiveVoters(), p.Cluster
	// A former voter that continues alone on a rolled-back log is effectively a separate cluster with
	// the same ID.
	split := p.Conflicts && !v.isMember(p.Server) && !p.JustRemoved
	if theirs.Voters == 0 || theirs.ID == ours.ID && !split || slices.Contains(ours.Supersedes, theirs.ID) {
		return false
	}
	if theirs.ID == ours.ID {
		// p also counts the voters that it shares with us.
		theirs.Live = min(theirs.Live, v.countSplitPeers())
	}
	switch tentative := !ours.Ready || ours.Voters == 1 && !ours.Decided; {
	case p.Legacy:
		theirs.Live = theirs.Voters
		return tentative && ours.HasLeader && rank(theirs, ours) > 0
	case !theirs.HasLeader, !tentative && !p.SameMasters && !split && !sameAncestor(ours, theirs):
		return false
	case ours.HasLeader:
		return rank(theirs, ours) > 0
	}
	// Our cluster may still be working behind a partition. Leave it only if the other cluster has
	// enough responsive voters to equal a majority of our voters.
	return v.Leaderless > leaderlessTimeout && theirs.Live >= max(minVoters, majority(ours.Voters)) && !v.configMayBeStale()
}

// countSplitPeers counts the peers that have our cluster ID, but not our Raft log or configuration.
func (v View) countSplitPeers() (n int) {
	for _, p := range v.Peers {
		n += bit.Of(p.Cluster.ID == v.Cluster.ID && !p.JustRemoved && (p.Conflicts || !v.isMember(p.Server)))
	}
	return n
}

// withMaxLiveVoters returns v.Cluster with Live raised to the highest count that any member reports.
func (v View) withMaxLiveVoters() Cluster {
	c := v.Cluster
	if c.HasLeader {
		c.Live = max(c.Live, majority(c.Voters))
	}
	for _, m := range v.Members {
		if p := v.memberPeer(m.Server); p != nil {
			c.Live = max(c.Live, p.Cluster.Live)
		}
	}
	return c
}

// rank compares two competing sentinel clusters and is positive if a takes precedence. The order is
// total. For single-voter clusters it matches the order used by older Vedette versions.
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

// stranded reports whether this sentinel should stop waiting for a leader, because too many voters have
// lost their logs or it never received the cluster's state.
func (v View) stranded() bool {
	voters := v.Cluster.Voters
	if v.Leaderless <= leaderlessTimeout || v.countVoters(v.responds) >= majority(voters) || v.configMayBeStale() {
		return false
	}
	lost := v.countVoters(func(m Member) bool { return m.Replaced })
	// If exactly half of the voters lost their Raft logs, stop waiting for a leader only if all other
	// members respond. An unresponsive member may know of an added voter, which would make a majority
	// possible.
	accounted := !slices.ContainsFunc(v.Members, func(m Member) bool { return !m.Replaced && !v.responds(m) })
	return !v.Merged || 2*lost > voters || 2*lost == voters && accounted
}

// configMayBeStale reports whether a peer in the same cluster has a leader or a newer Raft log, in
// which case the local configuration may be outdated.
func (v View) configMayBeStale() bool {
	return slices.ContainsFunc(v.Peers, func(p Peer) bool {
		return p.Cluster.ID == v.Cluster.ID &&
			(p.Cluster.HasLeader || p.Last.after(v.Last) || p.Legacy && p.Cluster.Voters > 0 && !v.isMember(p.Server))
	})
}
