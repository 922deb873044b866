package membership

import (
	"slices"
	"time"
)

const (
	// minVoters is the size below which voters are not removed merely for being unresponsive.
	minVoters = 3
	// FastRemovalTimeout is how long a member may be unresponsive if removing it does not reduce fault
	// tolerance.
	FastRemovalTimeout = 3 * time.Second
)

// reconfigure returns the leader's membership changes. Removals preempt all other changes, because a
// dead voter increases the required majority.
func (v View) reconfigure() (steps []Step) {
	for _, m := range v.Members {
		if m.Server != v.Self && v.removable(m) {
			steps = append(steps, Step{Action: Remove, Server: m.Server})
		}
	}
	if len(steps) > 0 {
		return steps
	}
	for _, m := range v.Members {
		if v.promotable(m) && v.canAddVoter() {
			steps = append(steps, Step{Action: Promote, Server: m.Server})
		}
	}
	for _, p := range v.Peers {
		// If p's Raft log conflicts with ours, either log may have been restored from an old disk.
		// Suspect ours, and do not admit p, if p has a leader or reports more than twice as many voters
		// as we have.
		suspect := p.Conflicts && (p.Cluster.HasLeader || 2*v.Cluster.Voters < p.Cluster.Voters)
		eligible := p.Cluster.ID == "" || p.Cluster.ID == v.Cluster.ID && !suspect
		if eligible && p.Admissible && !v.isMember(p.Server) {
			steps = append(steps, Step{Action: Admit, Server: p.Server})
		}
	}
	return steps
}

func (v View) removable(m Member) bool {
	voters := v.Cluster.Voters
	switch {
	case m.Replaced:
		return true
	case !m.Voter:
		return m.UnresponsiveFor > FastRemovalTimeout
	case v.CleanupAfter < 0:
		return false
	case !v.canAddVoter() && slices.ContainsFunc(v.Members, v.promotable): // removing m lets a waiting non-voter be promoted in its place
		return m.UnresponsiveFor > FastRemovalTimeout
	case voters-1 < max(minVoters, v.Quorum):
		return false
	case voters%2 == 0: // with an even count, removing one voter keeps the same fault tolerance
		return m.UnresponsiveFor > min(v.CleanupAfter, FastRemovalTimeout)
	}
	return m.UnresponsiveFor > v.CleanupAfter
}

func (v View) promotable(m Member) bool {
	p := v.memberPeer(m.Server)
	return !m.Voter && p != nil && p.Admissible && p.Replicates && !p.Conflicts
}

// canAddVoter reports whether the cluster would keep its majority if a newly added voter failed
// immediately. A single-voter cluster must accept that risk, as must one configured never to remove
// unresponsive voters.
func (v View) canAddVoter() bool {
	reliable := v.countVoters(func(m Member) bool {
		return v.responds(m) || v.CleanupAfter < 0 && m.UnresponsiveFor > FastRemovalTimeout
	})
	return v.Cluster.Voters == 1 || reliable >= majority(v.Cluster.Voters+1)
}
