package sequence

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// This file points the other servers at the new master, parallel-syncs at a time. As in Redis, the events
// name the old master.

// reconf is a replica's progress in switching to the new master.
type reconf int

const (
	reconfNone reconf = iota
	reconfSent
	reconfInprog
	reconfDone
)

// reconfiguration is the state of one replica.
type reconfiguration struct {
	step    reconf
	sentAt  time.Time // of the first command
	seq     uint64    // sequence number of the last command
	retryAt time.Time // when to repeat a rejected command, or zero
}

func (r reconfiguration) underway() bool { return r.step == reconfSent || r.step == reconfInprog }

// ReplicaFlag returns the reconfiguration flag of n for SENTINEL REPLICAS, or "".
func (q *Sequence) ReplicaFlag(n *monitor.Server) string {
	return [...]string{reconfSent: "reconf_sent", reconfInprog: "reconf_inprog", reconfDone: "reconf_done"}[q.replicas.Get(n).step]
}

func (q *Sequence) reconfTimedOut() bool {
	return q.expired(q.run.switchedAt.Add(q.Settings().FailoverTimeout))
}

func (q *Sequence) end() state.Body { return state.End{Stand: q.precondition()} }
func (q *Sequence) endByTimeout() state.Body {
	return state.End{Stand: q.precondition(), Timeout: true}
}

// needsReconf reports whether the failover must point n at the new master. The old master is handled by
// repair when it returns, unless the failover may have parked it.
func (q *Sequence) needsReconf(n *monitor.Server, c *state.Attempt) bool {
	return n.IsReplica() && (n.ID.Addr != c.Old || q.Agreed.Voting != nil) && !q.IsAlias(n) && q.Identify(n) <= monitor.ManuallyPromoted
}

// remaining counts the live replicas that are not reconfigured yet, and those of them that are underway.
func (q *Sequence) remaining() (replicas, underway int) {
	for _, n := range q.Servers {
		r := q.replicas.Get(n)
		if r.step == reconfDone || n.SDown.Down || !q.needsReconf(n, q.Claim()) || q.leftToRepair(n) {
			continue
		}
		if replicas++; r.underway() && !isRemote(q, n) {
			underway++
		}
	}
	return replicas, underway
}

func (q *Sequence) allReconfigured() bool {
	replicas, _ := q.remaining()
	return replicas == 0
}

// mayRepoint reports whether a server may be pointed to the new master, which can overwrite its data. That is
// unsafe once the master has restarted, until its dataset is confirmed.
func (q *Sequence) mayRepoint() bool { return q.holdsLease() && !q.Unconfirmed() }

// reconfigureNext starts reconfiguring as many more replicas as parallel-syncs allows. In no-loss mode, writes wait
// for the in-sync replicas, so those wait for no other.
func (q *Sequence) reconfigureNext() {
	if !q.mayRepoint() {
		return
	}
	c := q.Claim()
	_, underway := q.remaining()
	for _, n := range q.Servers {
		if underway >= q.Settings().ParallelSyncs && !q.judge.InSyncMember(n) && !q.isVotingMember(n) {
			continue
		}
		if !q.needsReconf(n, c) || q.replicas.Get(n).step != reconfNone || n.SDown.Down || !n.Up || !q.mayChangeRole(n) {
			continue
		}
		if !isRemote(q, n) {
			underway++
		}
		q.sendReconf(n)
		q.replicas.At(n).sentAt = q.Now()
		q.enterReconf(n, reconfSent, "+slave-reconf-sent")
		q.host.WakeAt(q.Now().Add(q.Timers().SlaveReconfTimeout))
	}
}

func (q *Sequence) isVotingMember(n *monitor.Server) bool {
	return q.Agreed.Voting != nil && q.Agreed.Voting.IsMember(n.ID.Addr)
}

// mayChangeRole is like [Host.MayChangeRole]. A confirmed connection to a server that is loading would only close others.
func (q *Sequence) mayChangeRole(n *monitor.Server) bool {
	return q.Agreed.Voting == nil || (!n.Info.Loading && q.host.MayChangeRole(n))
}

// sendReconf tells n to replicate from the new master.
func (q *Sequence) sendReconf(n *monitor.Server) {
	r := q.replicas.At(n)
	r.seq, r.retryAt = q.host.Send(n, commands.PurposeReconf, false, q.roleChange(n, q.Agreed.Addr)...), time.Time{}
	if q.Claim().Manual && q.Agreed.Voting == nil {
		*q.killPubSubAt.At(n) = q.Now().Add(subscribersGrace)
	}
	q.host.RequestInfo(n)
}

func (q *Sequence) enterReconf(n *monitor.Server, step reconf, event string) {
	q.replicas.At(n).step = step
	q.host.Publish(monitor.Notice, event, q.ReplicaText(n.ID.Addr, q.Claim().Old))
}

func (q *Sequence) trackReplicas() {
	for _, n := range q.Servers {
		if q.needsReconf(n, q.Claim()) {
			q.trackReplica(n)
		}
	}
}

// trackReplica updates a replica's state from its INFO. It repeats a command that was lost, or that n
// rejected, for example while loading. Until one succeeds, n counts against parallel-syncs.
func (q *Sequence) trackReplica(n *monitor.Server) {
	r, follows := q.replicas.At(n), q.FollowsMaster(n)
	synced := follows && (n.Info.MasterLinkUp || isRemote(q, n))
	if r.step == reconfSent && follows {
		q.enterReconf(n, reconfInprog, "+slave-reconf-inprog")
	}
	switch {
	case r.step == reconfNone && synced:
		r.step = reconfDone // a previous failover leader may have reconfigured it
	case r.step == reconfInprog && synced:
		q.enterReconf(n, reconfDone, "+slave-reconf-done")
	case r.step != reconfSent:
	case q.expired(r.sentAt.Add(q.Timers().SlaveReconfTimeout)):
		q.enterReconf(n, reconfDone, "-slave-reconf-sent-timeout") // stop waiting; repair reconfigures it later
	case !r.retryAt.IsZero() && q.expired(r.retryAt) && n.Up && q.mayRepoint() && q.mayChangeRole(n):
		q.sendReconf(n)
	}
}

// finish publishes the end of our failover c. After a timeout, it reconfigures the remaining replicas on a
// best-effort basis.
func (q *Sequence) finish(c *state.Attempt, timeout bool) {
	old := q.MasterText(c.Old)
	if timeout {
		q.host.Publish(monitor.Warning, "+failover-end-for-timeout", old)
	}
	q.host.Publish(monitor.Warning, "+failover-end", old)
	if !timeout || !q.mayRepoint() || q.Agreed.Voting != nil {
		return
	}
	for _, n := range q.Servers {
		if q.needsReconf(n, c) && q.replicas.Get(n).step == reconfNone && n.Up {
			q.host.Send(n, commands.PurposeReconf, false, commands.RoleChange(q.ReplicaSet, n, q.Agreed.Addr)...)
			q.host.Publish(monitor.Notice, "+slave-reconf-sent-be", q.ReplicaText(n.ID.Addr, c.Old))
		}
	}
}

// demoteOldMaster runs once a manual failover has committed its new master. It points the old master at
// the new one, disconnects its clients so that they rediscover the master, and ends its write pause.
func (q *Sequence) demoteOldMaster() {
	c, r := q.Claim(), q.run
	wasAlive := c.Manual || !r.coord.paused.IsZero()
	if r.oldMasterDemoted || !wasAlive || q.Agreed.Voting != nil || c.Old == c.Target {
		return
	}
	old, s := q.Server(c.Old), q.Settings()
	reachable := old != nil && old.Up && (!old.SDown.Down || old.ServesOldClients())
	if !reachable || !q.mayRepoint() {
		return // repair demotes the old master when it returns
	}
	r.oldMasterDemoted = true
	*q.killPubSubAt.At(old) = q.Now().Add(subscribersGrace)
	if r.coord.step == coordHandingOver { // FAILOVER TO has already made it a replica
		q.host.Send(old, commands.PurposeKillClients, false,
			[]string{s.Command("MULTI")},
			[]string{s.Command("CONFIG"), "REWRITE"},
			[]string{s.Command("CLIENT"), "KILL", "TYPE", "normal"},
			[]string{s.Command("EXEC")})
		// An old master that is shutting down waits for permission to sync from the new one.
		if permit := commands.PermitSync(q.ReplicaSet, old); permit != nil {
			q.host.Send(old, commands.PurposeGuard, false, permit...)
		}
		q.host.Send(q.Master, commands.PurposeRewrite, false, []string{s.Command("CONFIG"), "REWRITE"})
	} else {
		q.host.Send(old, commands.PurposeReconf, false, q.roleChange(old, q.Agreed.Addr)...)
	}
	if !r.coord.paused.IsZero() {
		q.host.Send(old, commands.PurposeUnpause, false, []string{s.Command("CLIENT"), "UNPAUSE"})
	}
	q.host.RequestInfo(old)
}

// subscribersGrace is how long subscribers stay connected to a node that a manual failover has
// reconfigured.
const subscribersGrace = 2 * time.Second

// DisconnectSubscribers disconnects a server's subscribers shortly after a manual failover. They miss
// nothing meanwhile, because messages are replicated from the new master. Many clients move on their
// own after the switch, and an immediate disconnect would make them subscribe twice.
func (q *Sequence) DisconnectSubscribers(n *monitor.Server) {
	// In a Redis Cluster, subscribers can stay connected, because all nodes forward messages.
	if due := q.killPubSubAt.Get(n); due.IsZero() || q.Agreed.Shard != nil || !q.expired(due) {
		return
	}
	*q.killPubSubAt.At(n) = time.Time{}
	if n.IsReplica() && n.Up {
		q.host.Send(n, commands.PurposeKillClients, false, []string{q.Settings().Command("CLIENT"), "KILL", "TYPE", "pubsub"})
	}
}
