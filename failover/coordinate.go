package failover

import (
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// A manual failover of a live master must not lose acknowledged writes. There are two methods:
//
//   - FAILOVER TO: the master pauses writes, waits for the target and hands over.
//   - CLIENT PAUSE … WRITE, until the target's INFO shows the master's final offset.
//
// Vedette hands over within milliseconds, so it gets FAILOVER TO first. Redis sends no GETACK while
// clients are paused, so its FAILOVER blocks writes for up to a second, until the target's periodic
// ACK. Redis therefore gets CLIENT PAUSE first. If the master rejects both, the failover proceeds
// uncoordinated, as in Redis, with a warning. A COORDINATED failover aborts instead.
//
// Coordination is skipped if the master is SDOWN, or if it replicates from a node other than the
// target, which happens after a handover to a target that was later abandoned. The exception is a master
// that is SDOWN only because it accepts no new connections. It still acknowledges writes, so even an
// automatic failover pauses them. It gets no FAILOVER TO, for which it would have to open a connection.

// maxWritePause limits how long writes are paused for the target to catch up.
const maxWritePause = 5 * time.Second

// coordStep is the phase of the coordination with a live master.
type coordStep int

const (
	coordNone        coordStep = iota
	coordRequested             // FAILOVER TO was sent
	coordHandingOver           // FAILOVER TO was accepted; the master will promote the target
	coordPausing               // CLIENT PAUSE was sent
	coordCatchingUp            // writes are paused, the target is catching up
	coordCaughtUp              // the target may be promoted
	// The master rejected both FAILOVER TO and CLIENT PAUSE, so the failover proceeds without pausing
	// writes.
	coordUnsupported
)

// coordination is the state of a coordinated failover.
type coordination struct {
	step   coordStep
	seq    uint64    // sequence number of the in-flight Send, or 0
	began  time.Time // when the first command was sent
	due    time.Time // earliest time for the next command
	paused time.Time // when writes were last paused; zero if never
	since  time.Time // when step began
	offset int64     // offset the target must reach; -1 until known

	noHandOver bool   // the node refused FAILOVER
	noPause    bool   // the node refused CLIENT PAUSE
	refusal    string // last error reply
}

// retry schedules the last command to be resent after retryPeriod.
func (o *coordination) retry(now time.Time) {
	o.due = now.Add(retryPeriod)
	switch o.step {
	case coordRequested:
		o.enter(coordNone, now)
	case coordPausing:
		o.enter(coordNone, now)
	}
}

// linkLost handles a disconnect from the master with a reply outstanding. FAILOVER TO is assumed to
// have started; CLIENT PAUSE is resent.
func (o *coordination) linkLost(now time.Time) {
	o.seq = 0
	switch o.step {
	case coordRequested:
		o.enter(coordHandingOver, now)
	case coordPausing:
		o.enter(coordNone, now)
	}
}

// coordinate advances the coordination with the master and reports whether the target may be promoted.
func (m *Machine) coordinate(w *watch, c *Attempt) bool {
	o := &w.run.coord
	if c.Coordinated && w.master.sdown.down && !w.run.promotionSent {
		return m.abortUncoordinated(w, c)
	}
	if (!c.Manual || w.master.sdown.down) && !w.master.servesOldClients() || c.Restore || m.handedOverElsewhere(w, c) {
		return true
	}
	if !o.began.IsZero() && o.step < coordCaughtUp && m.abortIfOverdue(w, c, o) {
		return false
	}
	if m.now.Before(o.due) {
		w.wakeAt(o.due)
		return o.step >= coordCaughtUp
	}
	switch o.step {
	case coordNone:
		m.stopWrites(w, c, o)
	case coordHandingOver:
		m.checkHandover(w, c, o)
	case coordCatchingUp:
		m.awaitOffset(w, o)
	case coordCaughtUp:
		m.keepPaused(w, o)
	}
	if c.Coordinated && o.step == coordUnsupported {
		return m.abortUncoordinated(w, c)
	}
	return o.step >= coordCaughtUp
}

// abortUncoordinated aborts a COORDINATED failover in which the master cannot take part. It always
// returns false, the result for coordinate.
func (m *Machine) abortUncoordinated(w *watch, c *Attempt) bool {
	m.unpause(w)
	m.proposeAbort(w, c, "master-timeout")
	return false
}

// handedOverElsewhere reports whether INFO requested after target selection shows the master
// replicating from another node. In that state it accepts no writes.
func (m *Machine) handedOverElsewhere(w *watch, c *Attempt) bool {
	n := w.master
	return n.info.Role == RoleSlave && !n.infoSentAt.Before(w.run.targetSince) && !m.sameAddr(n.info.MasterAddr, c.Target)
}

// abortIfOverdue aborts the failover and resumes writes if the target has not caught up in time. It
// reports whether it aborted.
func (m *Machine) abortIfOverdue(w *watch, c *Attempt, o *coordination) bool {
	due := o.began.Add(w.catchUpTimeout(c))
	if m.now.Before(due) {
		w.wakeAt(due)
		return false
	}
	m.unpause(w)
	reason := "slave-timeout"
	if c.Coordinated {
		reason = "master-timeout"
	}
	m.proposeAbort(w, c, reason)
	return true
}

// catchUpTimeout returns how long the target of c may take to catch up.
func (w *watch) catchUpTimeout(c *Attempt) time.Duration {
	if c.Timeout > 0 {
		return min(c.Timeout, w.settings().FailoverTimeout)
	}
	return min(maxWritePause, w.settings().FailoverTimeout)
}

// stopWrites stops writes on the master, using the fastest method it has not rejected.
func (m *Machine) stopWrites(w *watch, c *Attempt, o *coordination) {
	if !w.master.up || !m.holdsLease(w) {
		return
	}
	if o.began.IsZero() {
		o.began = m.now
	}
	switch {
	case !w.master.servesOldClients() && !o.noHandOver && (w.master.info.Vedette || o.noPause) && !w.agreed.NoLossActive() && w.agreed.Shard == nil:
		m.requestHandover(w, c, o)
	case !o.noPause:
		m.pause(w, o, coordPausing)
	default:
		o.enter(coordUnsupported, m.now)
		m.masterEvent(Warning, "-failover-not-coordinated", w, "#"+o.refusal)
	}
}

func (m *Machine) requestHandover(w *watch, c *Attempt, o *coordination) {
	limit, target := w.catchUpTimeout(c), m.Shown(c.Target)
	o.enter(coordRequested, m.now)
	o.seq = m.send(w.master, PurposeCoordinate, false, []string{
		w.settings().Command("FAILOVER"), "TO", target.Host, strconv.Itoa(target.Port),
		"TIMEOUT", state.Milliseconds(limit),
	})
	if n := w.node(c.Target); n != nil {
		m.requestInfo(w, n)
	}
}

// handleCoordinationReply processes the master's reply to FAILOVER TO or CLIENT PAUSE.
func (m *Machine) handleCoordinationReply(w *watch, err string) {
	o := &w.run.coord
	o.seq = 0
	if err != "" && transient(err) {
		o.retry(m.now)
		return
	}
	switch o.step {
	case coordRequested:
		if err == "" || strings.Contains(err, "already in progress") {
			o.enter(coordHandingOver, m.now)
			return
		}
		o.noHandOver, o.refusal = true, err
		o.enter(coordNone, m.now)
	case coordPausing:
		if err != "" {
			o.paused = time.Time{}
			o.noPause, o.refusal = true, err
			o.enter(coordNone, m.now)
			return
		}
		o.enter(coordCatchingUp, m.now)
		o.offset = -1
		m.requestInfo(w, w.master)
	}
}

func (o *coordination) enter(s coordStep, now time.Time) { o.step, o.since = s, now }

// pause starts or extends a write pause on the master.
func (m *Machine) pause(w *watch, o *coordination, next coordStep) {
	if !w.master.up || !m.holdsLease(w) {
		return
	}
	o.enter(next, m.now)
	o.paused = m.now
	o.seq = m.send(w.master, PurposePause, false,
		[]string{w.settings().Command("CLIENT"), "PAUSE", state.Milliseconds(maxWritePause), "WRITE"})
}

// checkHandover detects that the master has aborted or completed FAILOVER TO.
func (m *Machine) checkHandover(w *watch, c *Attempt, o *coordination) {
	n := w.master
	if !n.infoSentAt.After(o.since) {
		return
	}
	if n.info.Role == RoleMaster && n.info.FailoverState == "no-failover" {
		m.proposeAbort(w, c, "slave-timeout")
		return
	}
	target := w.node(c.Target)
	if n.info.Role == RoleSlave && target.lastInfoRequest.Before(n.infoAt) {
		m.requestInfo(w, target) // the target is a master by now
	}
}

// awaitOffset checks whether the target has reached the paused master's offset.
func (m *Machine) awaitOffset(w *watch, o *coordination) {
	master, target := w.master, w.node(w.run.target)
	if o.offset < 0 {
		if master.infoSentAt.Before(o.since) || master.info.Role != RoleMaster {
			return
		}
		o.offset = master.info.MasterOffset
		m.requestInfo(w, target)
	}
	if !target.infoSentAt.Before(o.since) && target.info.Offset >= o.offset {
		o.enter(coordCaughtUp, m.now)
	}
}

// keepPaused extends the write pause until the target is promoted.
func (m *Machine) keepPaused(w *watch, o *coordination) {
	due := o.paused.Add(maxWritePause / 2)
	if m.now.Before(due) {
		w.wakeAt(due)
		return
	}
	m.pause(w, o, coordCaughtUp)
}

// unpause cancels the write pause or handover before a target or failover is abandoned.
func (m *Machine) unpause(w *watch) {
	o := &w.run.coord
	if w.master.up && m.holdsLease(w) {
		s := w.settings()
		if !o.paused.IsZero() {
			m.send(w.master, PurposeUnpause, false, []string{s.Command("CLIENT"), "UNPAUSE"})
		}
		if o.step == coordRequested || o.step == coordHandingOver {
			m.send(w.master, PurposeAbort, false, []string{s.Command("FAILOVER"), "ABORT"})
		}
	}
	*o = coordination{step: o.step, began: o.began}
	if o.step != coordUnsupported {
		o.step = coordNone
	}
}

// demoteOldMaster runs once a manual failover has committed its new master. It points the old master at
// the new one, disconnects its clients so that they rediscover the master, and ends its write pause.
func (m *Machine) demoteOldMaster(w *watch, c *Attempt) {
	r := w.run
	if r.oldMasterDemoted || !c.Manual && r.coord.paused.IsZero() {
		return
	}
	old, s := w.node(c.Old), w.settings()
	if old == nil || !old.up || old.sdown.down && !old.servesOldClients() || !m.holdsLease(w) {
		return // repair demotes the old master when it returns
	}
	r.oldMasterDemoted = true
	old.killPubSubAt = m.now.Add(subscribersGrace)
	if r.coord.step == coordHandingOver { // FAILOVER TO has already made it a replica
		m.send(old, PurposeKillClients, false,
			[]string{s.Command("MULTI")},
			[]string{s.Command("CONFIG"), "REWRITE"},
			[]string{s.Command("CLIENT"), "KILL", "TYPE", "normal"},
			[]string{s.Command("EXEC")})
		// An old master that is shutting down waits for permission to sync from the new one.
		if permit := w.permitCommands(old); permit != nil {
			m.send(old, PurposeGuard, false, permit...)
		}
		m.send(w.master, PurposeRewrite, false, []string{s.Command("CONFIG"), "REWRITE"})
	} else {
		m.send(old, PurposeReconf, false, m.roleChangeCommands(w, old, w.agreed.Addr)...)
	}
	if !r.coord.paused.IsZero() {
		m.send(old, PurposeUnpause, false, []string{s.Command("CLIENT"), "UNPAUSE"})
	}
	m.requestInfo(w, old)
}
