package sequence

import (
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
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
// Coordination is skipped if the master is SDOWN (but see second_opinion.go), or if it replicates from a node
// other than the target, which happens after a handover to a target that was later abandoned. The exception is a master
// that is SDOWN only because it accepts no new connections. It still acknowledges writes, so even an
// automatic failover pauses them. It gets no FAILOVER TO, for which it would have to open a connection.

// MaxWritePause limits how long writes are paused for the target to catch up.
const MaxWritePause = 5 * time.Second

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
	held   time.Time // when the last pause that the master has confirmed was sent
	since  time.Time // when step began
	offset int64     // offset the target must reach; -1 until known
	// infosBefore is the master's count of INFO replies when it confirmed the pause. A connection's replies
	// are ordered, so any later one has the final offset.
	infosBefore uint64

	noHandOver bool   // the node refused FAILOVER
	noPause    bool   // the node refused CLIENT PAUSE
	refusal    string // last error reply
}

// retry schedules the last command to be resent after resendDelay.
func (o *coordination) retry(now time.Time) {
	o.due = now.Add(resendDelay)
	switch o.step {
	case coordRequested:
		o.enter(coordNone, now)
	case coordPausing:
		o.enter(coordNone, now)
	}
}

// LinkLost handles a disconnect from the master with a reply outstanding. FAILOVER TO is assumed to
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

func (o *coordination) enter(s coordStep, now time.Time) { o.step, o.since = s, now }

// maxDrainWait limits the wait for the proxies. The caller's own limit is lower.
const maxDrainWait = 500 * time.Millisecond

// SetDrainPending says whether the planned failover must wait for the proxies to be drained. That happens
// after the target is committed, so that clients do not wait for the claim and the selection.
func (q *Sequence) SetDrainPending(pending bool) { q.drainPending = pending }

func (q *Sequence) awaitingDrain() bool {
	return q.drainPending && q.Claim().Manual && !q.Master.SDown.Down && !q.expired(q.run.targetSince.Add(maxDrainWait))
}

// pollsCatchUp reports whether a planned failover may be waiting for something that only polling shows.
// During the drain it is not, and the promotion is followed by its own INFO.
func (q *Sequence) pollsCatchUp() bool { return !q.awaitingDrain() && q.run.promoteSeq == 0 }

// requiredMasterIsDown reports whether a COORDINATED failover has lost the master before the promotion.
func (q *Sequence) requiredMasterIsDown() bool {
	return q.Claim().Coordinated && q.Master.SDown.Down && !q.run.promotionSent
}

// requiredPauseRefused reports whether the master of a COORDINATED failover cannot stop its writes.
func (q *Sequence) requiredPauseRefused() bool {
	return q.Claim().Coordinated && q.run.coord.step == coordUnsupported
}

func (q *Sequence) abortForMaster() state.Body {
	return state.Abort{Stand: q.precondition(), Why: abortMasterTimeout}
}

// needsNoCatchUp reports whether the master accepts no writes that the target should wait for.
func (q *Sequence) needsNoCatchUp() bool {
	c := q.Claim()
	coordinates := c.Manual || !q.run.coord.began.IsZero() || q.inheritedLiveMaster()
	acceptsWrites := (coordinates && !q.Master.SDown.Down) || q.Master.ServesOldClients()
	return !acceptsWrites || c.Restore || q.handedOverElsewhere(c)
}

// pauseLapsed reports whether the master may accept writes again, because no extension of the pause has reached it.
func (q *Sequence) pauseLapsed() bool {
	o := &q.run.coord
	reliesOnPause := o.step == coordCatchingUp || o.step == coordCaughtUp
	return reliesOnPause && q.expired(o.held.Add(MaxWritePause))
}

func (q *Sequence) repeatCatchUp() { q.run.coord.enter(coordNone, q.Now()) }

// catchUpEnded reports whether the target has all writes, or the master cannot stop them.
func (q *Sequence) catchUpEnded() bool { return q.run.coord.step >= coordCaughtUp }

func (q *Sequence) catchUpTimedOut() bool {
	began := q.run.coord.began
	return !began.IsZero() && !q.catchUpEnded() && q.expired(began.Add(q.catchUpTimeout(q.Claim())))
}

func (q *Sequence) abortCatchUp() state.Body {
	if q.Claim().Coordinated {
		return q.abortForMaster()
	}
	return q.abortForTarget()
}

// handoverCanceled reports whether the master has aborted FAILOVER TO.
func (q *Sequence) handoverCanceled() bool {
	o, n := &q.run.coord, q.Master
	reported := o.step == coordHandingOver && !q.Now().Before(o.due) && n.InfoSentAt.After(o.since)
	return reported && n.Info.Role == info.RoleMaster && n.Info.FailoverState == "no-failover"
}

// advanceCatchUp takes the next step toward a master without writes, and a target that has them all.
func (q *Sequence) advanceCatchUp() {
	o := &q.run.coord
	if !q.expired(o.due) {
		return
	}
	switch o.step {
	case coordNone:
		q.stopWrites(q.Claim(), o)
	case coordHandingOver:
		q.awaitHandover(o)
	case coordCatchingUp:
		q.awaitOffset(o)
		if q.catchUpTimeout(q.Claim()) > MaxWritePause {
			q.keepPaused(o)
		}
	case coordCaughtUp:
		q.keepPaused(o)
	}
}

// awaitHandover polls the target once the master has completed FAILOVER TO. The target is a master by then.
func (q *Sequence) awaitHandover(o *coordination) {
	n, target := q.Master, q.target()
	if n.InfoSentAt.After(o.since) && n.Info.Role == info.RoleSlave && target.LastInfoRequest.Before(n.InfoAt) {
		q.host.RequestInfo(target)
	}
}

// stoppedWritesFirst reports whether the confirmed master stopped its writes, and the target caught up.
func (q *Sequence) stoppedWritesFirst(c *state.Attempt) bool {
	step := q.run.coord.step
	switch {
	case q.Unconfirmed():
		return false
	case !q.Master.SDown.Down:
		return step == coordHandingOver || step == coordCaughtUp
	}
	return step == coordCaughtUp && q.Master.ServesOldClients()
}

// handedOverElsewhere reports whether INFO requested after target selection shows the master
// replicating from another node. In that state it accepts no writes.
func (q *Sequence) handedOverElsewhere(c *state.Attempt) bool {
	n := q.Master
	return n.Info.Role == info.RoleSlave && !n.InfoSentAt.Before(q.run.targetSince) && !q.SameAddr(n.Info.MasterAddr, c.Target)
}

// catchUpTimeout returns how long the target of c may take to catch up.
func (q *Sequence) catchUpTimeout(c *state.Attempt) time.Duration {
	if c.Timeout > 0 && !q.Agreed.IsSiteSwitch(c.Wanted) { // that timeout applies before the pause
		return min(c.Timeout, q.Settings().FailoverTimeout)
	}
	return min(MaxWritePause, q.Settings().FailoverTimeout)
}

// stopWrites stops writes on the master, using the fastest method it has not rejected.
func (q *Sequence) stopWrites(c *state.Attempt, o *coordination) {
	if !q.Master.Up || !q.holdsLease() {
		return
	}
	if o.began.IsZero() {
		o.began = q.Now()
	}
	// In no-loss mode and in a shard, only the sentinels may assign the master role.
	canHandOver := c.Manual && !o.noHandOver && !q.Master.ServesOldClients() && !q.Agreed.NoLossActive() && q.Agreed.Shard == nil
	prefersHandOver := q.Master.Info.Vedette || o.noPause
	switch {
	case canHandOver && prefersHandOver:
		q.requestHandover(c, o)
	case !o.noPause:
		q.pause(o, coordPausing)
		q.host.RequestInfo(q.Master) // in the same round trip
		q.host.RequestInfo(q.target())
	default:
		o.enter(coordUnsupported, q.Now())
		q.host.MasterEvent(monitor.Warning, "-failover-not-coordinated", "#"+o.refusal)
	}
}

func (q *Sequence) requestHandover(c *state.Attempt, o *coordination) {
	limit, target := q.catchUpTimeout(c), q.Shown(c.Target)
	o.enter(coordRequested, q.Now())
	o.seq = q.host.Send(q.Master, commands.PurposeCoordinate, false, []string{
		q.Settings().Command("FAILOVER"), "TO", target.Host, strconv.Itoa(target.Port),
		"TIMEOUT", state.Milliseconds(limit),
	})
	if n := q.Server(c.Target); n != nil {
		q.host.RequestInfo(n)
	}
}

// handleCoordinationReply processes the master's reply to FAILOVER TO or CLIENT PAUSE.
func (q *Sequence) handleCoordinationReply(err string) {
	o := &q.run.coord
	o.seq = 0
	if err != "" && commands.IsTransient(err) {
		o.retry(q.Now())
		return
	}
	switch o.step {
	case coordRequested:
		if err == "" || strings.Contains(err, "already in progress") {
			o.enter(coordHandingOver, q.Now())
			return
		}
		o.noHandOver, o.refusal = true, err
		o.enter(coordNone, q.Now())
	case coordPausing:
		if err != "" {
			o.paused = time.Time{}
			o.noPause, o.refusal = true, err
			o.enter(coordNone, q.Now())
			return
		}
		o.enter(coordCatchingUp, q.Now())
		o.offset, o.infosBefore = -1, q.Master.Infos
		o.held = o.paused
		if !q.Master.AwaitsInfo() {
			q.host.RequestInfo(q.Master)
		}
	case coordCatchingUp, coordCaughtUp:
		if err == "" && !q.pauseLapsed() {
			o.held = o.paused
		}
	}
}

// pause starts or extends a write pause on the master.
func (q *Sequence) pause(o *coordination, next coordStep) {
	if !q.Master.Up || !q.holdsLease() {
		return
	}
	o.enter(next, q.Now())
	o.paused = q.Now()
	o.seq = q.host.Send(q.Master, commands.PurposePause, false,
		[]string{q.Settings().Command("CLIENT"), "PAUSE", state.Milliseconds(MaxWritePause), "WRITE"})
}

// awaitOffset checks whether the target has reached the paused master's offset.
func (q *Sequence) awaitOffset(o *coordination) {
	master, target := q.Master, q.Server(q.run.target)
	if o.offset < 0 {
		if master.Infos == o.infosBefore || master.Info.Role != info.RoleMaster {
			return
		}
		o.offset = master.Info.MasterOffset
	}
	switch {
	case !target.InfoSentAt.Before(o.paused) && target.Info.Offset >= o.offset:
		o.enter(coordCaughtUp, q.Now())
	case !target.AwaitsInfo() && target.LastInfoRequest.Before(o.since):
		q.host.RequestInfo(target) // its reply may have preceded the master's last writes
	}
}

// keepPaused extends the write pause until the target is promoted.
func (q *Sequence) keepPaused(o *coordination) {
	due := o.paused.Add(MaxWritePause / 2)
	if q.Now().Before(due) {
		q.host.WakeAt(due)
		return
	}
	q.pause(o, o.step)
}

// unpause cancels the write pause or handover before a target or failover is abandoned.
func (q *Sequence) unpause() {
	o := &q.run.coord
	if q.Master.Up && q.holdsLease() {
		s := q.Settings()
		if !o.paused.IsZero() {
			q.host.Send(q.Master, commands.PurposeUnpause, false, []string{s.Command("CLIENT"), "UNPAUSE"})
		}
		if o.step == coordRequested || o.step == coordHandingOver {
			q.host.Send(q.Master, commands.PurposeAbort, false, []string{s.Command("FAILOVER"), "ABORT"})
		}
	}
	*o = coordination{step: o.step, began: o.began}
	if o.step != coordUnsupported {
		o.step = coordNone
	}
}
