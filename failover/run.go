package failover

import (
	"slices"
	"time"
)

// run is what the claimant of a failover keeps in memory while it carries it out. Everything in it
// can be found out again: after a takeover or a restart it begins empty.
type run struct {
	epoch    uint64
	began    time.Time
	resumed  bool      // not from the claim on: the target may have been told already
	leasedAt time.Time // when the last renewal that was granted left
	renewDue time.Time
	rivalled bool // the target was chosen though another server may have newer data
	failback bool // the target supersedes a master that was a last resort

	target      Addr // StepSelected: the target the fields below are about
	targetSince time.Time
	promoteSeq  uint64    // Send of the promotion without reply; 0: none
	promoteDue  time.Time // it is not sent (again) earlier
	told        bool      // it was sent at least once, or the target is a master without it
	promoted    bool      // the target has said that it is a master
	coord       coordination

	switchedAt       time.Time // StepSwitched: when this sentinel saw the switch
	timedOut         bool      // failover-timeout cut the re-pointing short
	oldMasterSettled bool      // the old master of a manual failover was seen to
}

// leased reports whether this sentinel may send to data nodes now as a claimant.
func (m *Machine) leased(w *watch) bool {
	return !w.run.leasedAt.IsZero() && m.now.Sub(w.run.leasedAt) < renewValid
}

// begin starts to carry out a claim of ours. leasedAt is when we sent the proposal that made this
// sentinel the claimant, zero if unknown. It counts as the first renewal: the leader that committed the
// proposal knew then that we are alive.
func (m *Machine) begin(w *watch, leasedAt time.Time, resumed bool) {
	c := w.claim()
	w.run = &run{
		epoch: c.Epoch, began: m.now, leasedAt: leasedAt, resumed: resumed, renewDue: m.now,
		switchedAt: m.now,
	}
}

// failOver carries on our failover, or asks for one if it is due. One that was ours when the process
// ended is resumed by a Takeover in the log, which notes it in the record and gives us a new lease.
func (m *Machine) failOver(w *watch) {
	switch c := w.claim(); {
	case w.run != nil:
		m.pursue(w, c)
	case c != nil && c.Claimant == m.id:
		m.propose(w, Takeover{Stand: c.Stand(w.name), To: m.id})
	}
	if w.undecided() == nil {
		m.claimIfDue(w)
	}
}

func (m *Machine) pursue(w *watch, c *Attempt) {
	m.renew(w)
	if m.passOn(w, c) {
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

// renew asks the leader regularly to leave the failover to us.
func (m *Machine) renew(w *watch) {
	r := w.run
	if m.quorum.Leader == "" {
		return
	}
	if !m.now.Before(r.renewDue) {
		r.renewDue = m.now.Add(renewPeriod)
		m.do(Renew{To: m.quorum.Leader, Master: w.name, Epoch: r.epoch})
	}
	w.wake(r.renewDue)
}

func (m *Machine) renewed(ev Renewed) {
	w := m.watch(ev.Master)
	if w == nil || w.run == nil || w.run.epoch != ev.Epoch || !ev.OK {
		return
	}
	w.run.leasedAt = later(w.run.leasedAt, ev.Sent)
	m.review(w)
}

// renewRequest answers a claimant: it may go on if this sentinel leads and the claim is still its own.
func (m *Machine) renewRequest(ev RenewRequest) {
	w := m.watch(ev.Master)
	ok := w != nil && m.leads() && w.claim() != nil &&
		w.claim().Claimant == ev.From && w.claim().Epoch == ev.Epoch
	if ok {
		w.renewedAt = m.now
		m.review(w)
	}
	m.do(AnswerRenew{Token: ev.Token, OK: ok})
}

// pollPeriod returns how often the claimant asks n for INFO, 0 if no more often than usual.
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

// Sends.

// send emits a Send and returns its number.
func (m *Machine) send(n *node, p Purpose, verify bool, commands ...[]string) uint64 {
	m.seq++
	m.do(Send{Node: n.id, Seq: m.seq, Purpose: p, Commands: commands, Verify: verify})
	return m.seq
}

// obey returns the transaction that makes n a replica of addr, or a master if addr is zero. It
// disconnects the clients, so that they ask a sentinel for the master again; in a manual failover
// not the subscribers, see dismissSubscribers.
func (m *Machine) obey(w *watch, n *node, addr Addr) [][]string {
	if w.agreed.Shard != nil { // clients of a cluster are redirected, and the node answers when it is on disk
		order := [][]string{m.shardOrder(w, n, addr)}
		if w.agreed.led() && n.info.NoLoss.Copy != "" { // whom it follows, and then whose slots these are
			order = append(m.roleOrder(w, n, addr), order...)
		}
		return order
	}
	s := w.settings()
	order := m.roleOrder(w, n, addr)
	if !addr.IsZero() {
		order = append(order, w.permitOrder(n)...)
	}
	commands := slices.Concat([][]string{{s.Command("MULTI")}}, w.abortOrder(n), order, [][]string{
		{s.Command("CONFIG"), "REWRITE"},
		{s.Command("CLIENT"), "KILL", "TYPE", "normal"},
	})
	if c := w.claim(); c == nil || !c.Manual {
		commands = append(commands, []string{s.Command("CLIENT"), "KILL", "TYPE", "pubsub"})
	}
	return append(commands, []string{s.Command("EXEC")})
}

// subscribersGrace is how long subscribers may stay with a node that was demoted or pointed
// to another master by hand.
const subscribersGrace = 2 * time.Second

// dismissSubscribers disconnects the subscribers of a node some time after a manual failover. They
// miss nothing meanwhile: a message that is published on the new master reaches its replicas, too.
// Many clients hear of the switch and move by themselves. If they were disconnected at the same
// moment, they would connect and subscribe twice.
func (m *Machine) dismissSubscribers(w *watch, n *node) {
	switch {
	case n.dismissDue.IsZero() || w.agreed.Shard != nil: // every node of a cluster passes messages on
	case m.now.Before(n.dismissDue):
		w.wake(n.dismissDue)
	default:
		n.dismissDue = time.Time{}
		if n.isReplica() && n.up {
			m.send(n, PurposeKillClients, false, []string{w.settings().Command("CLIENT"), "KILL", "TYPE", "pubsub"})
		}
	}
}

// sendReply passes the outcome of a Send to the code that waits for it.
func (m *Machine) sendReply(ev SendReply) {
	w, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	m.shardTold(w, n, ev)
	if n.repairSeq != 0 && n.repairSeq == ev.Seq {
		m.repaired(w, n, ev.Err)
	}
	if ev.Seq == n.reconfSeq && transient(ev.Err) {
		n.reconfAgain = m.now.Add(repairRetry)
	}
	if r := w.run; r != nil {
		switch ev.Seq {
		case r.promoteSeq:
			m.promotionAnswered(w, ev.Err)
		case r.coord.seq:
			m.coordinationAnswered(w, ev.Err)
		}
	}
	m.review(w)
}

// forgetSends is called when the connection to n is lost: no reply to earlier Sends will come.
func (m *Machine) forgetSends(w *watch, n *node) {
	n.repairSeq = 0
	r := w.run
	if r == nil {
		return
	}
	if n.id.Addr == r.target {
		r.promoteSeq = 0
	}
	if n == w.master {
		r.coord.lost(m.now)
	}
}
