package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// failoverRun is the failover leader's in-memory state. It can be reconstructed, and starts empty after
// a takeover or restart.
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

	target        Addr // replica being promoted, which the following fields refer to
	targetSince   time.Time
	promoteSeq    uint64    // sequence number of the promotion Send, or 0
	promoteDue    time.Time // earliest time to resend the promotion
	promotionSent bool      // also set if FAILOVER TO promoted the target
	promoted      bool      // the target has reported the master role
	coord         coordination

	switchedAt       time.Time // when this sentinel saw the new master committed
	timedOut         bool      // reconfiguration exceeded failover-timeout
	oldMasterDemoted bool      // demoteOldMaster has run
}

// holdsLease reports whether this sentinel's failover lease is valid. The failover leader sends
// commands only under a valid lease.
func (m *Machine) holdsLease(w *watch) bool {
	return !w.run.leasedAt.IsZero() && m.now.Sub(w.run.leasedAt) < leaseDuration
}

// startRun starts executing a failover that Raft has granted to this sentinel. leasedAt is when we
// proposed the failover, or zero if unknown. The first lease starts then, because the proposal proved
// to the Raft leader that we were alive.
func (m *Machine) startRun(w *watch, leasedAt time.Time, resumed bool) {
	c := w.claim()
	w.run = &failoverRun{
		epoch: c.Epoch, began: m.now, leasedAt: leasedAt, resumed: resumed, renewDue: m.now,
		switchedAt: m.now,
	}
}

// driveFailover advances this sentinel's failover, or asks through Raft to start one if it is due. A
// failover interrupted by a restart is resumed through a Takeover command, which is recorded and grants
// a new lease.
func (m *Machine) driveFailover(w *watch) {
	switch c := w.claim(); {
	case w.run != nil:
		m.runPhase(w, c)
	case c != nil && c.Claimant == m.id:
		m.propose(w, Takeover{Stand: c.Precondition(w.name), To: m.id})
	}
	if w.claimBeforeSwitch() == nil {
		m.claimIfDue(w)
	}
}

func (m *Machine) runPhase(w *watch, c *Attempt) {
	m.renewLease(w)
	if m.transferIfIsolated(w, c) {
		return
	}
	switch c.Step {
	case StepClaimed:
		m.chooseTarget(w, c)
	case StepSelected:
		m.promote(w, c)
	case StepSwitched:
		m.reconfigure(w, c)
	}
}

// renewLease periodically asks the Raft leader to extend the failover lease.
func (m *Machine) renewLease(w *watch) {
	r := w.run
	if m.quorum.Leader == "" {
		return
	}
	if !m.now.Before(r.renewDue) {
		r.renewDue = m.now.Add(renewPeriod)
		m.emit(Renew{To: m.quorum.Leader, Master: w.name, Epoch: r.epoch})
	}
	w.wakeAt(r.renewDue)
}

func (m *Machine) renewed(ev Renewed) {
	w := m.watch(ev.Master)
	if w == nil || w.run == nil || w.run.epoch != ev.Epoch || !ev.OK {
		return
	}
	w.run.leasedAt = clock.Later(w.run.leasedAt, ev.Sent)
	m.reconcile(w)
}

// renewRequest grants a lease renewal if this sentinel is the Raft leader and the sender is still the
// failover leader.
func (m *Machine) renewRequest(ev RenewRequest) {
	w := m.watch(ev.Master)
	ok := w != nil && m.isLeader() && w.claim() != nil &&
		w.claim().Claimant == ev.From && w.claim().Epoch == ev.Epoch
	if ok {
		w.renewedAt = m.now
		m.reconcile(w)
	}
	m.emit(AnswerRenew{Token: ev.Token, OK: ok})
}

// pollPeriod returns the failover leader's INFO interval for n, or 0 for the normal interval.
func (m *Machine) pollPeriod(w *watch, n *node) time.Duration {
	c := w.claim()
	switch {
	case c.Step == StepSelected && c.Manual && (n.id.Addr == c.Target || n == w.master):
		return coordinatedPoll
	case c.Step == StepSelected && n.id.Addr == c.Target:
		return promotionPoll
	case c.Step == StepSwitched && (n.reconf == reconfSent || n.reconf == reconfInprog):
		return reconfPoll
	}
	return 0
}

// Commands to data nodes.

// send emits a Send and returns its sequence number.
func (m *Machine) send(n *node, p Purpose, verify bool, commands ...[]string) uint64 {
	m.seq++
	m.emit(Send{Node: n.id, Seq: m.seq, Purpose: p, Commands: commands, Verify: verify})
	return m.seq
}

// roleChangeCommands returns the transaction that makes n a replica of addr, or a master if addr is
// zero. It disconnects clients so that they rediscover the master. A manual failover leaves subscribers
// to disconnectSubscribers.
func (m *Machine) roleChangeCommands(w *watch, n *node, addr Addr) [][]string {
	// A Redis Cluster node needs no CLIENT KILL or CONFIG REWRITE: it redirects its clients, and
	// persists the change before replying.
	if w.agreed.Shard != nil {
		cmds := [][]string{m.shardCommand(w, n, addr)}
		if w.agreed.NoLossActive() && n.info.NoLoss.Copy != "" { // set the replication role before the slot ownership
			cmds = append(m.replicationCommands(w, n, addr), cmds...)
		}
		return cmds
	}
	s := w.settings()
	cmds := m.replicationCommands(w, n, addr)
	if !addr.IsZero() {
		cmds = append(cmds, w.permitCommands(n)...)
	}
	commands := slices.Concat([][]string{{s.Command("MULTI")}}, w.abortCommands(n), cmds, [][]string{
		{s.Command("CONFIG"), "REWRITE"},
		{s.Command("CLIENT"), "KILL", "TYPE", "normal"},
	})
	if c := w.claim(); c == nil || !c.Manual {
		commands = append(commands, []string{s.Command("CLIENT"), "KILL", "TYPE", "pubsub"})
	}
	return append(commands, []string{s.Command("EXEC")})
}

// subscribersGrace is how long subscribers stay connected to a node that a manual failover has
// reconfigured.
const subscribersGrace = 2 * time.Second

// disconnectSubscribers disconnects a node's subscribers shortly after a manual failover. They miss
// nothing meanwhile, because messages are replicated from the new master. Many clients move on their
// own after the switch, and an immediate disconnect would make them subscribe twice.
func (m *Machine) disconnectSubscribers(w *watch, n *node) {
	switch {
	// In a Redis Cluster, subscribers can stay connected, because all nodes forward messages.
	case n.killPubSubAt.IsZero() || w.agreed.Shard != nil:
	case m.now.Before(n.killPubSubAt):
		w.wakeAt(n.killPubSubAt)
	default:
		n.killPubSubAt = time.Time{}
		if n.isReplica() && n.up {
			m.send(n, PurposeKillClients, false, []string{w.settings().Command("CLIENT"), "KILL", "TYPE", "pubsub"})
		}
	}
}

// sendReply dispatches the result of a Send by sequence number.
func (m *Machine) sendReply(ev SendReply) {
	w, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	m.handleShardReply(w, n, ev)
	if n.repairSeq != 0 && n.repairSeq == ev.Seq {
		m.handleRepairReply(w, n, ev.Err)
	}
	if ev.Seq == n.reconfSeq && transient(ev.Err) {
		n.reconfRetryAt = m.now.Add(repairRetry)
	}
	if r := w.run; r != nil {
		switch ev.Seq {
		case r.promoteSeq:
			m.handlePromotionReply(w, ev.Err)
		case r.coord.seq:
			m.handleCoordinationReply(w, ev.Err)
		}
	}
	m.reconcile(w)
}

// cancelSends clears the in-flight Sends to n after a disconnect, since their replies will never
// arrive.
func (m *Machine) cancelSends(w *watch, n *node) {
	if n.repairSeq = 0; n.reconf == reconfSent {
		n.reconfRetryAt = m.now // unless INFO shows that it has arrived
	}
	r := w.run
	if r == nil {
		return
	}
	if n.id.Addr == r.target {
		r.promoteSeq = 0
	}
	if n == w.master {
		r.coord.linkLost(m.now)
	}
}
