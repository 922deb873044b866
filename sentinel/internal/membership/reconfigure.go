package membership

import (
	"slices"
	"time"
)

const (
	// minVoters is the size below which silence alone does not shrink a cluster.
	minVoters = 3
	// SurplusAfter is how long a member may be silent if removing it costs no fault tolerance.
	SurplusAfter = 3 * time.Second
)

// reconfigure returns the leader's steps. Removals come first and alone: a dead voter raises the majority.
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
		if v.awaitsVote(m) && v.mayGrow() {
			steps = append(steps, Step{Action: Promote, Server: m.Server})
		}
	}
	for _, p := range v.Peers {
		// If its history conflicts with ours, ours may be the one that was rolled back.
		doubt := p.Conflicts && (p.Cluster.HasLeader || 2*v.Cluster.Voters < p.Cluster.Voters)
		free := p.Cluster.ID == "" || p.Cluster.ID == v.Cluster.ID && !doubt
		if free && p.Admissible && !v.isMember(p.Server) {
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
		return m.Silent > SurplusAfter
	case v.CleanupAfter < 0:
		return false
	case !v.mayGrow() && slices.ContainsFunc(v.Members, v.awaitsVote): // it makes room for its successor
		return m.Silent > SurplusAfter
	case voters-1 < max(minVoters, v.Quorum):
		return false
	case voters%2 == 0: // one voter less tolerates as many failures
		return m.Silent > min(v.CleanupAfter, SurplusAfter)
	}
	return m.Silent > v.CleanupAfter
}

func (v View) awaitsVote(m Member) bool {
	p := v.fellow(m.Server)
	return !m.Voter && p != nil && p.Admissible && p.Replicates && !p.Conflicts
}

// mayGrow reports whether the cluster would keep its majority if it added a voter that fails immediately.
// A single voter has to take that risk, and so has a cluster that must keep its silent voters.
func (v View) mayGrow() bool {
	reliable := v.countVoters(func(m Member) bool { return v.responds(m) || v.CleanupAfter < 0 && m.Silent > SurplusAfter })
	return v.Cluster.Voters == 1 || reliable >= majority(v.Cluster.Voters+1)
}
