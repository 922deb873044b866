package shards

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
)

// successorTimeout limits how long the source of a slot transfer waits for the target to be notified.
// The target goes first because the source redirects clients immediately.
const successorTimeout = time.Second

// Supervisor keeps the nodes of one shard in line with the committed shard map. For a master that is not
// a shard, it does nothing.
type Supervisor struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	host  Host

	lastGrant      shardGrant
	slotsChangedAt time.Time
	retryAt        monitor.PerServer[time.Time] // earliest time for the next CLUSTER FOLLOW
}

// Host is what the supervisor needs from the rest of the state machine.
type Host interface {
	// AllInfoFresh reports whether every server is down or has fresh INFO, and requests what is missing.
	AllInfoFresh() bool
	// ShardEpochAccepted records that the master has accepted an epoch.
	ShardEpochAccepted(epoch uint64)
	RemoveServer(n *monitor.Server)

	Propose(state.Body) bool
	Send(n *monitor.Server, p commands.Purpose, verifyLeader bool, cmds ...[]string) uint64
	RequestInfo(n *monitor.Server)
	// PollShard sends INFO replication to the master of another shard.
	PollShard(name string)
	// RetryDue rate-limits a command. *due is the earliest time for it.
	RetryDue(due *time.Time) bool
	WakeAt(time.Time)
}

// New returns the supervisor for a newly monitored master.
func New(rs *monitor.ReplicaSet, j *promotion.Judge, host Host) *Supervisor {
	return &Supervisor{ReplicaSet: rs, judge: j, host: host}
}

// shardGrant records a CLUSTER LEAD, which authorizes a shard's master to serve its slots. The command
// quotes a nonce (challenge) from the master, so that a delayed one is rejected.
type shardGrant struct {
	challenge, epoch uint64
	seq              uint64 // sequence number of the Send
}

// Reconcile keeps the master authorized to serve its slots, and brings newly joined replicas under
// supervision. It acts only on the Raft leader, and never while a failover has yet to commit its new master.
func (sv *Supervisor) Reconcile() {
	shard, n := sv.Agreed.Shard, sv.Master
	if shard == nil || !sv.Raft().IsLeader || sv.ClaimBeforeSwitch() != nil {
		return
	}
	sv.proposeSlotRequest()
	if sv.awaitsGrant() && sv.judge.SlotOwner() == promotion.Eligible && !sv.waitsForSuccessor() {
		sv.lastGrant = shardGrant{challenge: n.Info.Shard.Question, epoch: shard.Epoch}
		sv.lastGrant.seq = sv.host.Send(n, commands.PurposeShard, true, commands.Shard(sv.ReplicaSet, n, info.Addr{}))
	}
	// Send the master its new epoch before contacting the replicas. Do not wait for a master that is down:
	// only a replica under the sentinels' control can replace it.
	if n.Info.Shard.Epoch == shard.Epoch || n.SDown.Down || failpoint.Enabled(failpoint.TellAll) {
		sv.superviseReplicas()
	}
}

// awaitsGrant reports whether the master needs a CLUSTER LEAD. It gets one for each nonce and epoch.
func (sv *Supervisor) awaitsGrant() bool {
	shard, n := sv.Agreed.Shard, sv.Master
	reported := &n.Info.Shard
	// The master of a new, empty shard comes under the sentinels' control with its first CLUSTER LEAD.
	isNew := reported.Log == "" && shard.Slots == ""
	supervised := isNew || reported.Log == sv.Replicated().Cluster
	granted := reported.Question == sv.lastGrant.challenge && shard.Epoch == sv.lastGrant.epoch
	return n.Up && !n.InfoSentAt.Before(sv.MasterChangedAt) && supervised && reported.Question != 0 && !granted
}

func (sv *Supervisor) superviseReplicas() {
	for _, r := range sv.Servers {
		unsupervised := r.Info.Shard.ID != "" && r.Info.Shard.Log == ""
		if unsupervised && r.IsReplica() && r.Up && sv.FollowsMaster(r) && sv.host.RetryDue(sv.retryAt.At(r)) {
			sv.host.Send(r, commands.PurposeShard, true, commands.Shard(sv.ReplicaSet, r, sv.Agreed.Addr))
			sv.host.RequestInfo(r)
		}
	}
}

// SendReplied records that the master has accepted CLUSTER LEAD. It reports whether a shard that has just
// handed over slots may be waiting for that.
func (sv *Supervisor) SendReplied(n *monitor.Server, seq uint64, err string) (awaited bool) {
	if sv.Agreed.Shard == nil || sv.lastGrant.seq != seq || err != "" || n != sv.Master {
		return false
	}
	sv.host.ShardEpochAccepted(sv.lastGrant.epoch)
	return sv.Now().Before(sv.slotsChangedAt.Add(successorTimeout))
}

// SlotsChanged notes a committed slot transfer from or to this shard.
func (sv *Supervisor) SlotsChanged() { sv.slotsChangedAt = sv.Now() }

// waitsForSuccessor reports whether the shard that received slots from this one must be notified first.
func (sv *Supervisor) waitsForSuccessor() bool {
	shard := sv.Agreed.Shard
	if shard.Successor == "" || !lacksEpoch(sv.ReplicaSet) {
		return false
	}
	if successor := sv.Sibling(shard.Successor); successor == nil || !lacksEpoch(successor) {
		return false
	}
	due := sv.slotsChangedAt.Add(successorTimeout)
	sv.host.WakeAt(due)
	return sv.Now().Before(due)
}

// lacksEpoch reports whether a shard's master has yet to learn its committed epoch.
func lacksEpoch(rs *monitor.ReplicaSet) bool {
	return rs.Agreed.Shard != nil && rs.Master.Info.Shard.Epoch < rs.Agreed.Shard.Epoch
}

// shardOf returns the shard whose master has the given node ID, or nil.
func (sv *Supervisor) shardOf(cluster, id string) *monitor.ReplicaSet {
	return sv.FindSet(func(rs *monitor.ReplicaSet) bool {
		return rs.Agreed.Shard != nil && rs.Agreed.Shard.Cluster == cluster && rs.Master.Info.Shard.ID == id
	})
}

// proposeSlotRequest proposes the master's pending request for a slot transfer or a new epoch.
func (sv *Supervisor) proposeSlotRequest() {
	req, shard := sv.Master.Info.Shard.Wish, sv.Agreed.Shard
	if req == nil || req.Epoch != shard.Epoch || sv.ClaimBeforeSwitch() != nil || !sv.Master.Up {
		return
	}
	b := state.TransferSlots{Name: sv.Name, Epoch: shard.Epoch, Led: req.Led, Slots: req.Slots}
	if req.To != "" {
		b.To = req.Addr
		if to := sv.shardOf(shard.Cluster, req.To); to != nil {
			b.To = to.Agreed.Addr
			// Poll the master that receives the slots for a fresh nonce. CLUSTER LEAD, which authorizes
			// it to serve them, must quote that nonce.
			sv.host.PollShard(to.Name)
		}
	}
	sv.host.Propose(b)
}

// ConfirmsShard reports whether a shard's nodes agree with the record inherited from the earlier
// sentinel cluster whose ID is log. They do if their newest epoch is the recorded one, or if the master
// has yet to be told that epoch.
func (sv *Supervisor) ConfirmsShard(log string) bool {
	newest := uint64(0)
	for _, n := range sv.Servers {
		if sv.Responsive(n) && n.Info.Shard.Log == log {
			newest = max(newest, n.Info.Shard.Epoch)
		}
	}
	record, n := &sv.Agreed.Former.Master, sv.Master
	undelivered := newest < record.Shard.Epoch && n.ID.Addr == record.Addr && sv.Responsive(n) &&
		n.Info.Role == info.RoleMaster && n.Info.Shard.Log == log
	return sv.host.AllInfoFresh() && (undelivered || newest/state.EpochsPerAssignment == record.Shard.Epoch/state.EpochsPerAssignment)
}
