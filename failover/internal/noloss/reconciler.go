package noloss

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
	"github.com/vedette-ha/vedette/internal/topology"
)

// maxNoLossInfoAge is the maximum age of a master's in-sync set request when it is proposed. The master
// may have failed since, and a stale request could remove the only surviving members.
const maxNoLossInfoAge = time.Second

// Reconciler keeps the servers of one replica set in line with the committed no-loss state.
type Reconciler struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	host  Host

	lastAssignment assignment                   // last sent to the master
	inSyncPolledAt time.Time                    // when a new master was last polled for in-sync set changes
	retryAt        monitor.PerServer[time.Time] // earliest time for the next NOLOSS FOLLOW or OFF

	removal removalRequest
	lone    loneRequest

	lastNoLossEvent string // suppresses duplicate events
	alert           noLossAlert
}

// Host is what the reconciler needs from the rest of the state machine.
type Host interface {
	ClassifyFault(n *monitor.Server) topology.Trouble
	// AllInfoFresh reports whether every server is down or has fresh INFO, and requests what is missing.
	AllInfoFresh() bool

	Propose(state.Body) bool
	Send(n *monitor.Server, p commands.Purpose, verifyLeader bool, cmds ...[]string) uint64
	RequestInfo(n *monitor.Server)
	RequestReplicationInfo(n *monitor.Server)
	// RetryDue rate-limits a command. *due is the earliest time for it.
	RetryDue(due *time.Time) bool
	WakeAt(time.Time)
	MasterEvent(level monitor.Level, event string, more ...string)
}

// New returns the reconciler for a newly monitored master.
func New(rs *monitor.ReplicaSet, j *promotion.Judge, host Host) *Reconciler {
	return &Reconciler{ReplicaSet: rs, judge: j, host: host}
}

// Reconcile sends the committed no-loss state to the servers and proposes the master's requested
// in-sync set. Commands are fenced by term and version, so late or duplicate ones are harmless. It never
// acts while a failover has yet to commit its new master, except to prepare a site switch.
// Followers only stand in for the Raft leader.
func (rc *Reconciler) Reconcile() {
	switch {
	case !rc.Replicated().Formed(), rc.Agreed.Voting != nil, rc.ClaimBeforeSwitch() != nil && !rc.Agreed.JoinsSites():
	case !rc.Raft().IsLeader:
		rc.serveOverdueRemoval()
	case rc.ForeignSupervised(rc.Master):
		if rc.Agreed.Former == nil {
			rc.announceNoLoss("-no-loss-impossible", "#no-loss mode is enabled on the master, but not by this sentinel cluster")
		}
	case rc.Agreed.Safety == nil:
	case !rc.Settings().NoLoss:
		rc.endNoLoss()
	default:
		rc.pollInSyncRequest(rc.Master)
		rc.reconcileMaster()
	}
}

// reconcileMaster takes the first missing step: commit a term for the master, tell it that term, tell it
// the in-sync set, and commit the set that it requests.
func (rc *Reconciler) reconcileMaster() {
	n, s := rc.Master, rc.Agreed.Safety
	noLoss := &n.Info.NoLoss
	switch {
	case !n.HasLiveInfo(), n.InfoSentAt.Before(rc.MasterChangedAt):
	case noLoss.Copy == "":
		rc.announceNoLoss("-no-loss-impossible", "#the master does not support no-loss mode")
	case rc.Unconfirmed(), n.Info.Loading: // wait until the master's data is confirmed
	case rc.judge.AwaitsSiteConfirmation():
	case !rc.Raft().PreInherit && slices.ContainsFunc(rc.Servers, rc.AheadOfLog): // wait for Reclaim
	case failpoint.Enabled(failpoint.ResumeTerm) && s.Leader.ID == noLoss.Copy && rc.steppedDown():
		rc.sendAssignment(n, true)
	case rc.needsNewTerm():
		rc.proposeTerm()
	case noLoss.Term < s.Term:
		rc.sendAssignment(n, true)
	case noLoss.Version < s.Version:
		rc.sendAssignment(n, false)
		rc.sendTermToReplicas()
	default:
		if set := rc.withoutStandbys(); set != nil {
			rc.proposeInSyncSet(set, whyStandby)
		} else if rc.hasCurrentRequest() {
			rc.proposeInSyncSet(noLoss.Wish, noLoss.Why)
		} else if rc.zonesNowSuffice() || rc.sitesOutdated() {
			rc.proposeInSyncSet(s.Set, "")
		}
		rc.sendTermToReplicas()
	}
}

// steppedDown reports whether the master knows the current term, but does not lead it.
func (rc *Reconciler) steppedDown() bool {
	noLoss := &rc.Master.Info.NoLoss
	return noLoss.Term == rc.Agreed.Safety.Term && !noLoss.Leads
}

// needsNewTerm reports whether the master cannot lead the current term. A term is never resumed.
func (rc *Reconciler) needsNewTerm() bool {
	s, noLoss := rc.Agreed.Safety, &rc.Master.Info.NoLoss
	// The disk of a restarted master may not record that it was already master in this term.
	mayHaveLed := noLoss.Recovered && s.Term <= rc.Master.TermAtStart
	return !rc.Agreed.NoLossActive() || s.Leader.ID != noLoss.Copy || noLoss.Term > s.Term || rc.steppedDown() || mayHaveLed
}

// hasCurrentRequest reports whether the master has recently asked to change the committed in-sync set.
func (rc *Reconciler) hasCurrentRequest() bool {
	noLoss := &rc.Master.Info.NoLoss
	current := noLoss.Version == rc.Agreed.Safety.Version && rc.Now().Sub(rc.Master.NoLossInfoAt) < maxNoLossInfoAge
	return noLoss.Wish != nil && (current || failpoint.Enabled(failpoint.OldRequest))
}

// proposeTerm proposes a new no-loss term for the master, if the promotion rule allows it. Otherwise the
// master counts as down.
func (rc *Reconciler) proposeTerm() {
	if rc.judge.NewTerm() != promotion.Eligible || rc.ClaimBeforeSwitch() != nil {
		return
	}
	above := rc.HighestTerm()
	if !rc.Agreed.NoLossActive() {
		above = state.NewGeneration(rc.Replicated().Cluster, above)
	}
	rc.host.Propose(state.StartTerm{Name: rc.Name, Copy: rc.Master.Copy(), Term: rc.Agreed.Term(), Above: above})
}

// A new master is polled frequently for requests to change the in-sync set, because its replicas may
// have to rejoin the set under new IDs. The master normally sends a notification, but the failover has
// closed that connection.
const (
	inSyncPollWindow   = 5 * time.Second
	inSyncPollInterval = 100 * time.Millisecond
)

func (rc *Reconciler) pollInSyncRequest(n *monitor.Server) {
	if !n.Up || rc.Now().Sub(rc.MasterChangedAt) >= inSyncPollWindow {
		return
	}
	if due := rc.inSyncPolledAt.Add(inSyncPollInterval); rc.Now().Before(due) {
		rc.host.WakeAt(due)
		return
	}
	rc.inSyncPolledAt = rc.Now()
	rc.host.WakeAt(rc.Now().Add(inSyncPollInterval))
	rc.host.RequestReplicationInfo(n)
}

// HighestTerm returns the highest no-loss term in the Raft log or on any server. Each sentinel cluster
// draws its terms from its own range. While no-loss mode is active, terms outside our range are
// ignored.
func (rc *Reconciler) HighestTerm() uint64 {
	highest := rc.Agreed.Term()
	for _, n := range rc.Servers {
		if term := n.Info.NoLoss.Term; !rc.Agreed.NoLossActive() || generation.Of(term) == generation.Of(rc.Agreed.Term()) {
			highest = max(highest, term)
		}
	}
	return highest
}

// sendAssignment sends the committed in-sync set to the master n. If lead is set, it uses NOLOSS LEAD,
// which also makes n the master of the current no-loss term. Otherwise it uses NOLOSS SET.
func (rc *Reconciler) sendAssignment(n *monitor.Server, lead bool) {
	s := rc.Agreed.Safety
	if due := rc.lastAssignment.at.Add(commands.RetryInterval); rc.lastAssignment.term == s.Term && rc.lastAssignment.version == s.Version && rc.Now().Before(due) {
		rc.host.WakeAt(due)
		return
	}
	rc.lastAssignment = assignment{term: s.Term, version: s.Version, at: rc.Now()}
	rc.host.WakeAt(rc.Now().Add(commands.RetryInterval))
	if lead {
		rc.host.Send(n, commands.PurposeCopies, false, commands.NoLossLead(rc.ReplicaSet, n))
	} else {
		rc.host.Send(n, commands.PurposeCopies, false, commands.NoLossSet(rc.ReplicaSet))
	}
	rc.host.RequestInfo(n)
}

// assignment is the term and in-sync set version last sent to the master.
type assignment struct {
	term, version uint64
	at            time.Time
}

// sendTermToReplicas sends NOLOSS FOLLOW to the replicas that lack the current term.
func (rc *Reconciler) sendTermToReplicas() {
	for _, n := range rc.Servers {
		noLoss := &n.Info.NoLoss
		hasTerm := noLoss.On && noLoss.Term >= rc.Agreed.Term()
		ready := n.IsReplica() && n.Up && noLoss.Copy != "" && rc.FollowsMaster(n) && !n.Info.Loading
		if hasTerm || !ready {
			continue
		}
		if noLoss.Fenced && rc.Master.LastValid.Before(n.FirstSeenAt) {
			// Keep n from replicating while the master may be down, so that the offset of n stays
			// final for the promotion rule.
			continue
		}
		if rc.Agreed.Shard != nil && n.Info.Shard.Log == "" {
			// Until the sentinels control the role of n, other Redis Cluster nodes may reassign it.
			continue
		}
		if rc.host.RetryDue(rc.retryAt.At(n)) {
			rc.host.Send(n, commands.PurposeCopies, noLoss.Fenced, commands.Replication(rc.ReplicaSet, n, rc.Agreed.Addr)...)
			rc.host.RequestInfo(n)
		}
	}
}

// endNoLoss disables no-loss mode on the servers.
func (rc *Reconciler) endNoLoss() {
	for _, n := range rc.Servers {
		if n.Probe || !n.Up || !n.Info.NoLoss.On {
			continue
		}
		if rc.host.RetryDue(rc.retryAt.At(n)) {
			rc.host.Send(n, commands.PurposeCopies, false, commands.NoLossOff(rc.ReplicaSet))
			rc.host.RequestInfo(n)
		}
	}
}
