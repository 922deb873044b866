package promotion

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
)

// This file is the promotion rule in no-loss mode over Redis servers.

// voterData decides whether a failover can be expected to promote the replica n. Only [Judge.Elect] is final.
func (j *Judge) voterData(n *monitor.Server) Verdict {
	switch {
	case !j.HasValidOffset(n):
		return NotVoter
	case !j.CanElect():
		return TooFewVoters
	}
	return Eligible
}

// incumbentVoter decides whether the master may keep its role. Only a failover gives it back.
func (j *Judge) incumbentVoter() Verdict {
	n, c := j.Master, j.ClaimBeforeSwitch()
	switch {
	case c != nil && c.Manual && !n.SDown.Down: // a planned failover parks it
		return Eligible
	case j.Agreed.IsVacant():
		return Parked
	case n.InfoAt.IsZero(), n.InfoSentAt.Before(j.MasterChangedAt), j.Agreed.Lineage == nil:
		return Eligible
	case !j.IsListedVoter(n):
		return LacksAckedWrites
	case n.Info.Role == info.RoleSlave && !monitor.InFailover(&n.Info): // also after an operator's FAILOVER or REPLICAOF
		return Parked
	}
	return Eligible
}

// Elect returns the server to promote among those that a failover has parked, or nil if they do not suffice. One of
// any two voters has each acknowledged write, so the highest offset wins, and everything else only breaks ties.
func (j *Judge) Elect(parked []*monitor.Server, r Request) *monitor.Server {
	v := j.Agreed.Voting
	members := slices.DeleteFunc(slices.Clone(parked), func(n *monitor.Server) bool {
		return !v.IsMember(n.ID.Addr) || slices.Contains(r.Failed, n.ID.Addr)
	})
	voters := slices.DeleteFunc(slices.Clone(members), func(n *monitor.Server) bool { return !j.HasValidOffset(n) })
	if len(voters) > state.VotingQuorum { // the other two suffice
		voters = slices.DeleteFunc(voters, j.IsFailedMaster)
	}
	switch {
	case r.WaivesVotes() && (len(voters) < state.VotingQuorum || r.namesTarget()):
		return j.newestMember(members, r)
	case len(voters) == 0:
		return nil
	case len(voters) < state.VotingQuorum && !v.MayContinueAlone(voters[0].Process()) && !failpoint.Enabled(failpoint.OneVoter):
		return nil
	}
	return slices.MinFunc(voters, func(a, b *monitor.Server) int {
		if failpoint.Enabled(failpoint.LowestOffset) {
			return cmp.Compare(a.Info.MasterOffset, b.Info.MasterOffset)
		}
		return cmp.Or(
			cmp.Compare(j.VoteOffset(b), j.VoteOffset(a)),
			cmp.Compare(b.Info.MasterOffset, a.Info.MasterOffset),
			trueFirst(j.isWanted(a, r), j.isWanted(b, r)),
			trueFirst(a == j.Master, b == j.Master),
			j.compare(r, a, b),
		)
	})
}

// IsFailedMaster reports whether n is the master, and a promotion would not end its fault, such as a full disk. It
// may still respond, and be ahead by messages or by writes that were never acknowledged.
func (j *Judge) IsFailedMaster(n *monitor.Server) bool {
	return n == j.Master && n.SDown.Down && (n.SDown.Verdict != "" || n.ServesOldClients())
}

// isWanted reports whether n is a successor that the request and the configuration allow.
func (j *Judge) isWanted(n *monitor.Server, r Request) bool {
	return n != j.Master && j.matchesRequest(n, r) && (j.AllowedByConfig(n) || r.namesTarget())
}

// newestMember compares datasets, when an operator has accepted the loss of data. After a restart, Redis may not know
// its offset. The former master then comes first, because no replica was ahead of it.
func (j *Judge) newestMember(members []*monitor.Server, r Request) *monitor.Server {
	members = slices.DeleteFunc(members, func(n *monitor.Server) bool {
		return !j.matchesRequest(n, r) || n.Info.Vedette || j.Identify(n) == monitor.Foreign
	})
	if len(members) == 0 {
		return nil
	}
	return slices.MinFunc(members, func(a, b *monitor.Server) int {
		x, y := j.DataOf(a), j.DataOf(b)
		return cmp.Or(
			r.dataFirst(a, b),
			trueFirst(j.Newer(x, y), j.Newer(y, x)),
			trueFirst(a == j.Master, b == j.Master),
			cmp.Compare(y.Keys, x.Keys),
			j.compare(r, a, b),
		)
	})
}

// HasCandidate reports whether a failover with the given options can be expected to find a master.
func (j *Judge) HasCandidate(r Request) bool {
	keepsMaster := j.Agreed.Voting != nil && r.WaivesVotes() && j.Master.SDown.Down && j.Responsive(j.Master) && j.matchesRequest(j.Master, r)
	return keepsMaster || j.Best(r) != nil
}
