package sequence

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// Sequence runs the failovers of one master. All its state is local and can be lost: another sentinel, or
// this one after a restart, continues from the committed phase.
type Sequence struct {
	*monitor.ReplicaSet
	judge *promotion.Judge
	clock *clock.Clock
	host  Host

	claiming     claiming
	run          *failoverRun // nil unless this sentinel is the failover leader
	drainPending bool         // the proxies are to be drained before the requested failover stops writes

	progressAt time.Time // when the failover began, or its leader or phase last changed
	grantedAt  time.Time // Raft leader only: when it last renewed the failover leader's lease
	endedAt    time.Time // when a failover last ended
	leader     string    // ID of the leader of the last failover
	epoch      uint64    // of the last failover

	replicas     monitor.PerServer[reconfiguration]
	killPubSubAt monitor.PerServer[time.Time] // when to disconnect subscribers; zero if not scheduled
}

// failoverRun is the failover leader's state. It starts empty after a takeover or restart.
type failoverRun struct {
	epoch uint64
	began time.Time
	// resumed is set if the failover was taken over from another sentinel or resumed after a restart.
	// The promotion may then have been sent already.
	resumed     bool
	leasedAt    time.Time // when the last granted lease renewal was requested
	renewDue    time.Time
	mayLackData bool // the target was chosen though another server may have newer data
	failback    bool // the target returned with newer data than a master chosen in its absence

	target        info.Addr // replica being promoted, which the following fields refer to
	targetSince   time.Time
	promoteSeq    uint64    // sequence number of the promotion command, or 0
	promoteDue    time.Time // earliest time to resend it
	promotionSent bool      // also set if FAILOVER TO promoted the target
	promoted      bool      // the target has reported the master role
	rejection     string    // its permanent error reply
	coord         coordination
	fence         fence
	vote          vote

	switchedAt       time.Time // when this sentinel saw the new master committed
	oldMasterDemoted bool      // demoteOldMaster has run
	configsRewritten bool      // rewriteConfigs has run
}

// Host is what a failover needs from the rest of the state machine.
type Host interface {
	// Abstains reports whether this sentinel must not vote on the master's state.
	Abstains() bool
	// FreshODown reports whether ODOWN holds without the votes that a partition may have caused.
	FreshODown() bool
	// MayStart reports whether no pause, failover-min-interval or script holds back an automatic failover.
	MayStart() bool
	// Supported reports whether the claim has the votes that it needs among Redis Sentinels, and requests them.
	Supported() (ok bool, giveUp time.Time)
	HasPreFailoverScript() bool
	Evidence() state.Evidence

	// CanPropose reports whether Propose would submit a command now.
	CanPropose() bool
	Propose(state.Body) bool
	// RenewLease asks the Raft leader to extend the lease on the failover with the given epoch.
	RenewLease(epoch uint64)
	// MayChangeRole reports whether the connection to n may carry a role change. If not, it will soon.
	MayChangeRole(n *monitor.Server) bool
	// Send sends commands to a server, and returns the sequence number of the reply.
	Send(n *monitor.Server, p commands.Purpose, verifyLeader bool, cmds ...[]string) uint64
	RequestInfo(n *monitor.Server)
	RequestAllInfo()
	WakeAt(time.Time)

	Publish(level monitor.Level, event, payload string, more ...string)
	MasterEvent(level monitor.Level, event string, more ...string)
	ReplicaEvent(level monitor.Level, event string, addr info.Addr, more ...string)
}

// New returns the sequence for a newly monitored master.
func New(rs *monitor.ReplicaSet, j *promotion.Judge, c *clock.Clock, host Host) *Sequence {
	q := &Sequence{ReplicaSet: rs, judge: j, clock: c, host: host, progressAt: rs.Now()}
	if c := rs.Claim(); c != nil {
		q.leader, q.epoch = c.Claimant, c.Epoch
	}
	return q
}

// Leads reports whether this sentinel is running a failover.
func (q *Sequence) Leads() bool { return q.run != nil }

// LastElection returns the leader and epoch of the last failover. leader is empty if there was none.
func (q *Sequence) LastElection() (leader string, epoch uint64) { return q.leader, q.epoch }

// LastEnded returns when a failover last ended.
func (q *Sequence) LastEnded() time.Time { return q.endedAt }

// RedisState returns the equivalent failover-state of Redis, or "" if no failover is running.
func (q *Sequence) RedisState() string {
	switch c := q.Claim(); {
	case c == nil:
		return ""
	case c.Step == state.StepClaimed:
		return "select_slave"
	case c.Step == state.StepSwitched:
		return "reconf_slaves"
	case q.run != nil && q.run.promotionSent:
		return "wait_promotion"
	}
	return "send_slaveof_noone"
}

func (q *Sequence) precondition() state.Precondition { return q.Claim().Precondition(q.Name) }

// expired reports whether the deadline has passed. If not, the table is evaluated again then.
func (q *Sequence) expired(deadline time.Time) bool {
	if q.Now().Before(deadline) {
		q.host.WakeAt(deadline)
		return false
	}
	return true
}

// ClaimChanged reacts when a failover starts, passes to another sentinel or changes phase. old is the
// previous state of the failover, or nil. proposedAt is when this sentinel proposed the change, or zero.
// replayed is set for a change from before this sentinel's restart.
func (q *Sequence) ClaimChanged(old *state.Attempt, proposedAt time.Time, replayed bool) {
	c := q.Claim()
	started := old == nil || old.Epoch != c.Epoch
	reassigned := !started && old.Claimant != c.Claimant
	restarted := !started && old.Restarts != c.Restarts
	stepped := old == nil || old.Step != c.Step
	if !started && !reassigned && !restarted && !stepped {
		return
	}
	q.progressAt = q.Now()
	ours := c.Claimant == q.Raft().ID
	if started {
		q.replicas.Clear()
		if ours {
			q.host.MasterEvent(monitor.Warning, "+try-failover")
		}
	}
	if started || reassigned {
		// Publish the events of a Redis Sentinel election in which every sentinel votes for the claimant.
		q.run, q.leader, q.epoch = nil, c.Claimant, c.Epoch
		q.host.Publish(monitor.Warning, "+vote-for-leader", c.Claimant+" "+strconv.FormatUint(c.Epoch, 10))
	}
	switch {
	case !ours:
	case started && replayed: // the phase is interrupted
	case started:
		q.host.MasterEvent(monitor.Warning, "+elected-leader")
		q.host.MasterEvent(monitor.Warning, "+failover-state-select-slave")
		q.startRun(proposedAt, false)
	case reassigned:
		q.host.Publish(monitor.Warning, "+elected-leader", q.MasterText(c.Old))
		q.startRun(proposedAt, true)
	case restarted:
		q.startRun(proposedAt, true)
	}
	if q.run != nil && stepped && c.Step == state.StepSelected {
		q.host.ReplicaEvent(monitor.Warning, "+selected-slave", c.Target)
		q.host.ReplicaEvent(monitor.Notice, "+failover-state-send-slaveof-noone", c.Target)
	}
}

// startRun starts executing a failover that Raft has granted to this sentinel. The first lease starts when
// we proposed that, because the proposal proved to the Raft leader that we were alive.
func (q *Sequence) startRun(proposedAt time.Time, resumed bool) {
	now := q.Now()
	q.run = &failoverRun{epoch: q.Claim().Epoch, began: now, leasedAt: proposedAt, resumed: resumed, renewDue: now, switchedAt: now}
}

// MasterChanged runs after the master's address has changed, with or without a failover.
func (q *Sequence) MasterChanged() {
	q.StopClaiming()
	q.replicas.Clear()
	if q.run != nil {
		q.run.switchedAt = q.Now()
	}
}

// ClaimEnded cleans up after the failover old. cause is the Raft command that ended it, or nil.
func (q *Sequence) ClaimEnded(old *state.Attempt, cause state.Body) {
	switch b := cause.(type) {
	case state.Abort:
		q.claiming.backOff(q.ReplicaSet, old, b)
		if q.run != nil {
			q.host.MasterEvent(monitor.Warning, "-failover-abort-"+b.Why)
		}
	case state.End:
		if q.run != nil {
			q.finish(old, b.Timeout)
		}
	}
	q.run, q.endedAt, q.drainPending = nil, q.Now(), false
	q.replicas.Clear()
	q.host.RequestAllInfo()
}

// SendReplied processes the reply to a command. It ignores those that the failover did not send.
func (q *Sequence) SendReplied(n *monitor.Server, seq uint64, err string) {
	if seq == q.replicas.Get(n).seq && commands.IsTransient(err) {
		q.replicas.At(n).retryAt = q.Now().Add(commands.RetryInterval)
	}
	switch r := q.run; {
	case r == nil:
	case seq == r.promoteSeq:
		q.handlePromotionReply(err)
	case seq == r.vote.servers.Get(n).seq:
		q.handleParkReply(n, err)
	case seq == r.coord.seq:
		q.handleCoordinationReply(err)
	}
}

// LinkLost forgets the commands in flight to n, since their replies will never arrive.
func (q *Sequence) LinkLost(n *monitor.Server) {
	if q.replicas.Get(n).step == reconfSent {
		q.replicas.At(n).retryAt = q.Now() // unless INFO shows that it has arrived
	}
	if q.run == nil {
		return
	}
	*q.run.vote.servers.At(n) = parking{}
	if n.ID.Addr == q.run.target {
		q.run.promoteSeq = 0
	}
	if n == q.Master {
		q.run.coord.linkLost(q.Now())
	}
}

const (
	promotionPoll   = 50 * time.Millisecond
	coordinatedPoll = 5 * time.Millisecond // INFO interval while a failover pauses writes
	reconfPoll      = 100 * time.Millisecond
)

// InfoPeriod returns the failover leader's INFO interval for n, or 0 for the normal interval.
func (q *Sequence) InfoPeriod(n *monitor.Server) time.Duration {
	if q.run == nil {
		return 0
	}
	c := q.Claim()
	isTarget := n.ID.Addr == c.Target
	switch {
	case c.Step == state.StepSwitched && q.replicas.Get(n).underway():
		return reconfPoll
	case q.phase() == parks && q.parksMasterFirst() && q.isParked(q.Master) && n != q.Master:
		return coordinatedPoll
	case c.Step != state.StepSelected:
		return 0
	case c.Manual && q.Agreed.Voting == nil && (isTarget || n == q.Master) && q.pollsCatchUp():
		return coordinatedPoll
	case isTarget && q.targetLags():
		return coordinatedPoll
	case isTarget:
		return promotionPoll
	}
	return 0
}
