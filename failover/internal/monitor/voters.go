package monitor

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
)

// This file compares the servers with the voters of no-loss mode over Redis.

// Process identifies the last process that has reported at the address of n.
func (n *Server) Process() info.Copy { return info.Copy{Addr: n.ID.Addr, ID: n.Info.RunID} }

// IsListedVoter reports whether the Raft log lists the process of n as a voter.
func (rs *ReplicaSet) IsListedVoter(n *Server) bool {
	return rs.Agreed.Voting != nil && slices.Contains(rs.Agreed.Voting.Voters, n.Process())
}

// IsRecordedID reports whether id is the master's replication ID in the Raft log.
func (rs *ReplicaSet) IsRecordedID(id string) bool {
	return rs.Agreed.Lineage != nil && rs.Agreed.Lineage.Chain.ID() == id
}

// HasValidOffset reports whether the last INFO of n shows a voter with a [ReplicaSet.VoteOffset].
func (rs *ReplicaSet) HasValidOffset(n *Server) bool { return rs.VoteOffset(n) >= 0 }

// VoteOffset returns how much of the master's history the voter n has, or -1 if that is unknown. It becomes unknown
// when a full sync flushes the data, or copies a server that has started without being parked.
func (rs *ReplicaSet) VoteOffset(n *Server) int64 {
	v, l, in := rs.Agreed.Voting, rs.Agreed.Lineage, &n.Info
	switch {
	case v == nil, l == nil, !v.IsVoter(n.Process()), in.Loading:
		return -1
	case failpoint.Enabled(failpoint.RestartedVoter):
		return in.MasterOffset
	case in.Role == info.RoleSlave && in.Offset == 1:
		return -1
	case l.Chain.Has(in.ReplID), n == rs.Master && in.Role == info.RoleMaster, slices.Contains(v.Targets, in.RunID):
		return in.MasterOffset
	case l.Chain.Has(in.ReplID2) && in.SecondOffset > 0:
		// An operator has promoted it, or its master. No proxy has written under the new replication ID.
		return in.SecondOffset - 1
	}
	return -1
}

// MayVote reports whether n is a voter that would respond to a failover now.
func (rs *ReplicaSet) MayVote(n *Server) bool {
	// It may also be down because it is parked, or cannot save.
	failed := n.SDown.Down && n.SDown.Verdict != "" && n.LastClass != ReplyMisconf
	return rs.Responsive(n) && !failed && n.LastClass != ReplyLoading && n.KillRefusal == "" && rs.HasValidOffset(n)
}

// CanElect reports whether a failover could select a master without the risk of a loss.
func (rs *ReplicaSet) CanElect() bool {
	votes := 0
	for _, n := range rs.Servers {
		if rs.MayVote(n) {
			votes++
		}
	}
	if failpoint.Enabled(failpoint.OneVoter) {
		return votes > 0
	}
	master := rs.Master
	needsPromotion := rs.Agreed.IsVacant() || master.Info.Parked()
	continuesAlone := needsPromotion && rs.MayVote(master) && rs.Agreed.Voting.MayContinueAlone(master.Process())
	return votes >= state.VotingQuorum || continuesAlone
}

// ConfirmsWrites reports whether a member other than the master is connected to it, and so delivers markers.
func (rs *ReplicaSet) ConfirmsWrites() bool {
	return slices.ContainsFunc(rs.Servers, func(n *Server) bool {
		return rs.Agreed.Voting.IsMember(n.ID.Addr) && !n.SDown.Down && rs.FollowsMaster(n) && n.Info.MasterLinkUp
	})
}

// VotingState is like [state.Master.NoLossState], for no-loss mode over Redis. It is safe only if all members vote
// and are connected.
func (rs *ReplicaSet) VotingState() string {
	v := rs.Agreed.Voting
	inDoubt := func(addr info.Addr) bool {
		n := rs.Server(addr)
		if n == nil || !rs.MayVote(n) {
			return true
		}
		return n != rs.Master && !(rs.FollowsMaster(n) && n.Info.MasterLinkUp)
	}
	switch {
	case rs.Master.SDown.Down, v.Vacant, !rs.ConfirmsWrites():
		return "blocked"
	case !v.Kept:
		return "starting"
	case slices.ContainsFunc(v.Members, inDoubt):
		return "degraded"
	}
	return "safe"
}

// SetKillRefusal records the error reply of n to CLIENT KILL, or "" if it has accepted the command.
func (w *Watch) SetKillRefusal(n *Server, err string) { n.KillRefusal = err }
