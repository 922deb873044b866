package promotion

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file is the promotion rule: it answers "may this server be master?". Each function checks its cases
// in order, and the first that applies is the verdict. The evidence behind the conditions is in rivals.go
// (who has newer data), last_resort.go (who may still return), disk.go and restart.go. rank.go orders the
// eligible replicas.

// Verdict is [Eligible], or the reason why a server may not be master.
type Verdict string

// Eligible is the verdict for a server that may be master.
const Eligible Verdict = ""

// Reasons. Their texts are stored in the Raft log, and internal/topology/reasons.go explains them to users.
const (
	// Who the server is.
	MasterItself    Verdict = "the master itself"
	Alias           Verdict = "known by another address"
	NotAClusterNode Verdict = "no Vedette"
	Unsupervised    Verdict = "does not obey the sentinels"
	Forgotten       Verdict = topology.UnfitForgotten
	WrongAddress    Verdict = topology.UnfitAddress
	ForeignServer   Verdict = "another server has its address"
	OtherSupervisor Verdict = "obeys other sentinels"

	// What the failover or the configuration asks for.
	FailedAsTarget Verdict = "failed as target"
	NotRequested   Verdict = "not the one asked for"
	PriorityZero   Verdict = "priority 0"
	StandbyZone    Verdict = topology.UnfitZone
	// SiteUnconfirmed also applies to the server at the master's address.
	SiteUnconfirmed Verdict = topology.UnfitSite

	// Whether it is alive.
	Down         Verdict = "s_down"
	Disconnected Verdict = "disconnected"
	NoValidPing  Verdict = "no valid ping reply"
	InfoTooOld   Verdict = "info too old"

	// Whether a failover to it can help.
	SameDiskFault Verdict = topology.UnfitDisk

	// What data it has.
	LacksAckedWrites Verdict = state.ReasonLacksWrites
	Behind           Verdict = topology.UnfitBehind
	Unverified       Verdict = topology.UnfitUnverified
	NeverSynced      Verdict = "never in sync"
	OtherHistory     Verdict = "follows another history"
	Diverged         Verdict = topology.UnfitDiverged
	OlderThanMaster  Verdict = topology.UnfitNoNewer
	LinkDownTooLong  Verdict = "master link down too long"

	// In no-loss mode over Redis servers; see voters.go.
	NotMember    Verdict = topology.UnfitNotMember
	NotVoter     Verdict = topology.UnfitNotVoter
	TooFewVoters Verdict = topology.UnfitOneVoter

	// Only for the server at the master's address.
	Parked          Verdict = "parked"
	Unconfirmed     Verdict = "not confirmed"
	LoadsTooLong    Verdict = "still loading"
	ReplicaEligible Verdict = "a replica can be promoted"
)

// Request holds the options of a failover. The zero value waives no rule.
type Request struct {
	state.Wanted
	Failed []info.Addr // replicas whose promotion has failed
}

// RequestOf returns the options of a running failover.
func RequestOf(c *state.Attempt) Request {
	return Request{Wanted: c.Wanted, Failed: c.Lost}
}

// Automatic returns the options of an automatic failover. Outside no-loss mode, it accepts data loss if no
// replica is eligible and no missing server can be expected to have more data. Even a replica that has never
// synced may then be promoted. It is a last resort: a server that returns with more data replaces it.
func (j *Judge) Automatic() Request {
	strict, acceptLoss := Request{}, Request{Wanted: state.Wanted{AcceptLoss: true}}
	if j.Agreed.Voting != nil {
		return strict
	}
	best := j.Best(strict)
	if best != nil && j.isOutdatedCache(best) && !j.Agreed.NoLossEnforced() {
		return acceptLoss // an empty replica is better
	}
	if best != nil || j.Agreed.NoLossEnforced() || j.ExpectsData(j.MissingServerTimeout(), nil) || j.Ambiguous() {
		return strict
	}
	if j.awaitsDiskRecovery() { // the data is still there
		return strict
	}
	if n := j.Best(acceptLoss); n != nil && j.AgainstRivals(n) != Eligible {
		return strict
	}
	return acceptLoss
}

// Replica decides whether a failover may promote n. Up to the data, it applies the rules of Redis in the
// same order, plus our own. Accepting data loss waives only the rules about data.
func (j *Judge) Replica(n *monitor.Server, r Request) Verdict {
	isShard := j.Agreed.Shard != nil
	switch {
	case j.IsAlias(n) && n.RunID == j.Master.RunID:
		return MasterItself
	case j.IsAlias(n):
		return Alias
	case isShard && !n.InfoAt.IsZero() && n.Info.Shard.ID == "":
		return NotAClusterNode
	case isShard && n.Info.Shard.Log != j.Replicated().Cluster:
		return Unsupervised
	case isShard && n.Info.Shard.Forgotten:
		return Forgotten
	case slices.Contains(r.Failed, n.ID.Addr):
		return FailedAsTarget
	case !j.matchesRequest(n, r):
		return NotRequested
	case j.WrongAddress(n) != "":
		return WrongAddress
	case j.Identify(n) == monitor.Foreign:
		return ForeignServer
	case n.SDown.Down:
		return Down
	case !n.Up:
		return Disconnected
	case j.Now().Sub(n.LastValid) > j.maxPingAge():
		return NoValidPing
	case n.Info.Damage != "": // no option waives this, because the server refuses
		return NeverSynced
	case n.Info.Priority == 0:
		return PriorityZero
	case n.InfoAt.IsZero(), j.Now().Sub(n.InfoAt) > j.maxInfoAge():
		return InfoTooOld
	case !j.AllowedByConfig(n) && !r.namesTarget():
		return StandbyZone
	case j.ForeignSupervised(n), j.ForeignEpoch(n), j.Agreed.AwaitsShard():
		return OtherSupervisor
	case !n.IsAsyncStandby(j.Settings()) && j.AwaitsSiteConfirmation():
		return SiteUnconfirmed
	case j.sharesDiskFault(n) && !r.namesTarget():
		return SameDiskFault
	case j.Agreed.Voting != nil && (!j.Agreed.Voting.IsMember(n.ID.Addr) || n.Info.Vedette):
		return NotMember
	case r.AcceptLoss:
		return Eligible
	case j.Agreed.Voting != nil:
		return j.voterData(n)
	}
	return j.replicaData(n)
}

// replicaData decides whether the dataset of a replica may become authoritative.
func (j *Judge) replicaData(n *monitor.Server) Verdict {
	rivals := j.AgainstRivals(n)
	switch {
	case j.raftLogIsBehind():
		return Unverified
	case j.LacksAckedWrites(n) && !j.mayWaiveGuarantee():
		return LacksAckedWrites
	case j.InSyncMember(n) && rivals == Eligible: // it has every acknowledged write
		return Eligible
	case j.Supersedes(n): // it has more than a master that was a last resort
		return Eligible
	case j.neverSynced(n) && !j.MovedMaster(n):
		return NeverSynced
	case j.otherHistory(n) && !j.MovedMaster(n):
		return OtherHistory
	case rivals != Eligible:
		return rivals
	case n.Info.Skipped > 0 && !j.Master.SDown.Down:
		return Diverged
	case j.restartedMasterIsNewer(n):
		return OlderThanMaster
	case !j.judgedByOffset(n) && j.linkDownTooLong(n):
		return LinkDownTooLong
	}
	return Eligible
}

// incumbent decides whether the master may keep its role. If not, it counts as down even though it
// responds, and a failover follows.
func (j *Judge) incumbent() Verdict {
	switch {
	case j.Agreed.Voting != nil:
		return j.incumbentVoter()
	case j.MasterStale():
		return Behind
	case j.Displaced():
		return ForeignServer
	case j.loadsTooLong():
		return LoadsTooLong
	case j.loadsWithTheOthers(): // it reports its copy ID only after the load
		return Eligible
	// INFO from before the switch may show the copy ID that it had before a full sync.
	case j.LacksAckedWrites(j.Master) && !j.IsOperatorRestore() && !j.Master.InfoSentAt.Before(j.MasterChangedAt):
		return LacksAckedWrites
	case j.staleInCycle():
		return Behind
	}
	return Eligible
}

// Restarted decides whether the dataset of a new process at the master's address may be confirmed.
func (j *Judge) Restarted() Verdict {
	if j.AwaitsSiteConfirmation() {
		return SiteUnconfirmed
	}
	if j.Agreed.Voting != nil && j.Agreed.Lineage != nil {
		return NotVoter
	}
	if j.IsOperatorRestore() {
		return Eligible
	}
	if v := j.MasterData(); v != Eligible {
		return v
	}
	return j.NewTerm()
}

// NewTerm decides whether the master may lead a new no-loss term. Even if availability is preferred, a
// master without every acknowledged write comes after any eligible replica.
func (j *Judge) NewTerm() Verdict {
	switch {
	case !j.LacksAckedWrites(j.Master):
		return Eligible
	case j.mayWaiveGuarantee() && j.Best(Request{}) == nil:
		return Eligible
	}
	return LacksAckedWrites
}

// Reinstatement decides whether a master that reports the replica role may be promoted again without a
// failover, and from when.
func (j *Judge) Reinstatement() (due time.Time, ok bool) {
	n := j.Master
	switch {
	case j.LacksAckedWrites(n), j.AwaitsSiteConfirmation(), j.Agreed.Voting != nil:
		return due, false
	// A master that reloaded its data from disk needs a new no-loss term.
	case j.Agreed.NoLossActive() && j.Recovered(n):
		return due, false
	case j.Unconfirmed() && !j.IsOperatorRestore() && j.MasterData() != Eligible:
		return due, false
	case n.Info.Parked():
		return due, j.parkedMasterMayServe()
	case j.RestartedAsReplica():
		return due, j.HasCurrentInfo(n)
	case !j.ReplLinkDown(n), j.ReplicaIsNewer(), n.Info.Keys == 0 && j.ExpectsData(monitor.RoleGrace, n):
		return due, false
	}
	if due, cycle := j.ReplicationCycle(); cycle {
		return due, true
	}
	// An operator may have made the master replicate from another server. Wait for failover-timeout,
	// and restore its role only if no replica can replace it.
	return n.FollowsAt.Add(j.Settings().FailoverTimeout), n.SDown.Down && j.NextMaster() == nil
}

// SlotOwner decides whether the master may serve the slots of its shard. That includes slots that a
// migration has just handed over.
func (j *Judge) SlotOwner() Verdict {
	switch {
	case j.Unconfirmed():
		return Unconfirmed
	case j.Displaced():
		return ForeignServer
	case j.LacksAckedWrites(j.Master):
		return LacksAckedWrites
	}
	return Eligible
}

// Displacer decides whether another cluster node that responds at the master's address may become the
// shard's master.
func (j *Judge) Displacer() Verdict {
	n := j.Master
	if !j.inRecordedHistory(n) || j.IdentifyInCluster(n) != monitor.Member {
		return ForeignServer
	}
	switch v := j.MasterData(); {
	case v != Eligible:
		return v
	case j.LacksAckedWrites(n):
		return LacksAckedWrites
	case j.Best(Request{}) != nil:
		return ReplicaEligible
	}
	return Eligible
}

// MasterData compares the master's dataset with those of the other servers, once they have had time to
// report.
func (j *Judge) MasterData() Verdict {
	if j.Master.Info.Damage != "" {
		return Behind
	}
	if j.awaitingOffsets() {
		return Unverified
	}
	return j.AgainstRivals(j.Master)
}

// AgainstRivals is the rule that replicas and restarted masters share: a candidate waits while another
// server has, or may have, newer data.
func (j *Judge) AgainstRivals(n *monitor.Server) Verdict {
	switch awaited := j.AwaitedRivals(n); {
	case slices.ContainsFunc(awaited, func(r Rival) bool { return r.Known }):
		return Behind
	case len(awaited) > 0:
		return Unverified
	}
	return Eligible
}

// Conditions of no-loss mode.

// InSyncMember reports whether n is in the in-sync set and its data is not known to be rolled back. If
// n loaded its data from disk, inSyncRivals must also find no server with newer data.
func (j *Judge) InSyncMember(n *monitor.Server) bool {
	return j.Agreed.NoLossEnforced() && j.Agreed.Safety.Has(n.Info.NoLoss.Copy) && !j.rolledBack(n)
}

// LacksAckedWrites reports whether the no-loss guarantee is in effect and n is known not to be a valid
// in-sync member.
func (j *Judge) LacksAckedWrites(n *monitor.Server) bool {
	return j.Agreed.NoLossEnforced() && !j.ForeignSupervised(n) && !n.InfoAt.IsZero() && !j.InSyncMember(n) && !failpoint.Enabled(failpoint.AnyTarget)
}

// mayWaiveGuarantee reports whether a server outside the in-sync set may become master: availability is
// preferred, and every member is down or has lost its data.
func (j *Judge) mayWaiveGuarantee() bool {
	return j.Settings().PreferAvailability && !slices.ContainsFunc(j.Agreed.Safety.Set, j.memberSurvives)
}

// memberSurvives reports whether an in-sync member is not down, and is not known to have lost its data.
func (j *Judge) memberSurvives(c info.Copy) bool {
	return slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool {
		mayHaveCopy := n.InfoAt.IsZero() || n.Info.NoLoss.Copy == c.ID
		return j.SameAddr(n.ID.Addr, c.Addr) && !n.SDown.Down && mayHaveCopy
	})
}

// raftLogIsBehind reports whether the in-sync set in the Raft log is stale, and is about to be recovered
// from the servers.
func (j *Judge) raftLogIsBehind() bool {
	raft := j.Raft()
	return raft.IsLeader && !raft.PreInherit && slices.ContainsFunc(j.Servers, j.AheadOfLog)
}

// Conditions on the request and the configuration.

func (r Request) namesTarget() bool { return !r.To.IsZero() || r.Zone != "" }

func (j *Judge) matchesRequest(n *monitor.Server, r Request) bool {
	addrMatches := r.To.IsZero() || j.SameAddr(r.To, n.ID.Addr)
	zoneMatches := r.Zone == "" || r.Zone == n.Zone()
	return addrMatches && zoneMatches
}

// AllowedByConfig reports whether the configuration lets the sentinels choose n without an operator.
func (j *Judge) AllowedByConfig(n *monitor.Server) bool {
	return n.Info.Priority != 0 && j.Settings().ZoneRules().Allows(n.Zone())
}

// Conditions on liveness, as in Redis.

func (j *Judge) maxPingAge() time.Duration { return 5 * j.Timers().PingPeriod }

func (j *Judge) maxInfoAge() time.Duration {
	if j.Master.SDown.Down {
		return j.maxPingAge()
	}
	return 3 * j.Timers().InfoPeriod
}

// Conditions on data.

// inRecordedHistory reports whether n shares a replication ID with the history in the Raft log.
func (j *Judge) inRecordedHistory(n *monitor.Server) bool {
	return j.InLineage(monitor.DatasetOf(&n.Info))
}

// neverSynced reports whether a replica started without replicated data and has not synced since.
func (j *Judge) neverSynced(n *monitor.Server) bool {
	return neverConnected(n) && !j.inRecordedHistory(n)
}

func neverConnected(n *monitor.Server) bool {
	return n.Info.MasterLinkDown < 0 && !n.Info.MasterLinkUp && n.Info.Offset <= 1
}

// otherHistory reports whether a replica has another master's replication history, for example because
// an operator repointed it. It is false if the master's history is unknown or the replica was seen in
// sync.
func (j *Judge) otherHistory(n *monitor.Server) bool {
	return j.KnowsHistory() && !n.InSync && n.Info.ReplID != "" && !j.SharesHistory(n)
}

// restartedMasterIsNewer reports whether confirming the process at the master's address would keep more
// writes than promoting n.
func (j *Judge) restartedMasterIsNewer(n *monitor.Server) bool {
	awaitsConfirmation := j.Unconfirmed() && !j.presumedServing()
	return awaitsConfirmation && j.HasCurrentInfo(j.Master) && !j.LacksAckedWrites(j.Master) && j.Newer(j.DataOf(j.Master), j.DataOf(n))
}

// judgedByOffset reports whether the link downtime of n is irrelevant: the master is down, and the Raft
// log has an offset to compare n with.
func (j *Judge) judgedByOffset(n *monitor.Server) bool {
	return j.Master.SDown.Down && j.inRecordedHistory(n)
}

// linkDownTooLong reports whether a replica's link failed more than ten down-after periods before the
// master did. If the master is down because it returned as a replica, the time is measured from its
// return, and a replica that has reached its offset always passes.
func (j *Judge) linkDownTooLong(n *monitor.Server) bool {
	master := j.Master
	down := time.Duration(0)
	if master.SDown.Down {
		since := master.SDown.Since
		if master.ReportedRole == info.RoleSlave {
			if n.Info.Offset >= master.Info.Offset && master.Up {
				return false
			}
			since = clock.Earlier(since, master.ReportedAt)
		}
		if !j.LostAt.IsZero() {
			since = clock.Earlier(since, j.LostAt)
		}
		down = j.Now().Sub(since)
		if !master.EverUp {
			down = max(down, j.minLinkDownTime())
		}
	}
	return n.Info.MasterLinkDown > down+10*j.Settings().DownAfter
}

// minLinkDownTime returns the replicas' shortest link downtime, which estimates when a master failed
// before this sentinel started. It returns 0 for a single replica, whose link may have failed earlier.
func (j *Judge) minLinkDownTime() time.Duration {
	minimum, replicas := time.Duration(0), 0
	for _, n := range j.Servers {
		if !n.IsReplica() || !n.Up || n.InfoAt.IsZero() || n.Info.MasterLinkDown < 0 {
			continue
		}
		if replicas++; replicas == 1 || n.Info.MasterLinkDown < minimum {
			minimum = n.Info.MasterLinkDown
		}
	}
	if replicas < 2 {
		return 0
	}
	return minimum
}
