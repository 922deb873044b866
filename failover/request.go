package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/sequence"
)

// This file implements SENTINEL FAILOVER, and the handover that a master requests after SIGTERM.
//
// The cached state of the replicas may be seconds old, and one may have just returned or diverged, so INFO is
// refreshed before a request is accepted or rejected.

const (
	refreshTimeout = time.Second            // how long a request waits for fresh INFO
	redialWait     = 300 * time.Millisecond // time to reconnect to a server that has returned
)

// TurnLimit is how long a [FailoverRequest] may wait for a Raft election, for another in-flight
// proposal for the same master, or for an automatic failover to select its target.
const TurnLimit = 2 * time.Second

// queuedRequest is a request that waits for fresh INFO or for a chance to be proposed.
type queuedRequest struct {
	request FailoverRequest
	since   time.Time
}

// failoverRequest proposes a manual failover to Raft. The reply is sent once that entry is applied.
// Refusals are recorded in the history.
func (m *Machine) failoverRequest(ev FailoverRequest) {
	w := m.watch(ev.Master)
	if w == nil {
		m.emit(Answer{Token: ev.Token, Err: "ERR No such master with that name"})
		return
	}
	if w.ObserveOnly() {
		m.emit(Answer{Token: ev.Token, Err: w.standbyRefusal()})
		return
	}
	if !m.state.Formed() || !w.OutnumbersForeign() || w.boundToRedis() {
		m.emit(Answer{Token: ev.Token, Err: noQuorum})
		return
	}
	if m.quorum.Leader == "" && w.queued == nil || !w.hasRequest() && w.attemptUndecided() {
		m.queueRequest(w, ev)
		return
	}
	refusal := m.requestError(w, &ev)
	if m.refreshForRequest(w, &ev) {
		return
	}
	if refusal == "" && !w.Propose(w.seq.ManualClaim(ev.Wanted, ev.Coordinated)) {
		m.queueRequest(w, ev)
		return
	}
	if refusal != "" {
		m.emit(Propose{Command: m.command(m.refusal(w, &Attempt{Manual: true, Wanted: ev.Wanted}, refusal))})
		m.emit(Answer{Token: ev.Token, Err: refusal})
		return
	}
	w.proposed = &ev
	w.seq.SetDrainPending(ev.Drain)
}

func (w *watch) hasRequest() bool { return w.proposed != nil || w.queued != nil }

// attemptUndecided reports whether an automatic failover has yet to select its target. It may find none, and
// recur until a request permits another zone or a loss of data.
func (w *watch) attemptUndecided() bool {
	c := w.Claim()
	return c != nil && !c.Manual && c.Step == StepClaimed
}

func (m *Machine) draining(ev Draining) {
	if w := m.watch(ev.Master); w != nil {
		w.seq.SetDrainPending(true)
	}
}

func (m *Machine) drained(ev Drained) {
	if w := m.watch(ev.Master); w != nil {
		w.seq.SetDrainPending(false)
		m.reconcile(w)
	}
}

// queueRequest defers a request for at most [TurnLimit].
func (m *Machine) queueRequest(w *watch, ev FailoverRequest) {
	limit := ev.At.Add(TurnLimit + m.quorum.Slack)
	if !m.now().Before(limit) {
		refusal := noQuorum
		if m.quorum.Leader != "" && w.Claim() != nil {
			refusal = inProgress
		}
		m.emit(Answer{Token: ev.Token, Err: refusal})
		return
	}
	w.queued = &queuedRequest{request: ev, since: ev.At}
	w.WakeAt(limit)
}

// rejectOutdatedRequest keeps a queued request from replacing a master that has just been promoted, or has
// recovered. old is the state before cause.
func (w *watch) rejectOutdatedRequest(old *Master, cause Body) {
	ended := old.Claim != nil && w.Claim() == nil
	if w.Agreed.Addr != old.Addr || ended && !sequence.FoundNoReplica(cause) {
		w.rejectQueued(inProgress)
	}
}

func (w *watch) rejectQueued(err string) {
	if q := w.queued; q != nil {
		w.queued = nil
		w.m.emit(Answer{Token: q.request.Token, Err: err})
	}
}

// requestError returns the error reply for a failover request, or "" if it may start.
func (m *Machine) requestError(w *watch, ev *FailoverRequest) string {
	if w.Claim() != nil || w.hasRequest() {
		return inProgress
	}
	return m.preconditionError(w, ev)
}

// preconditionError is like requestError, but ignores a running failover.
func (m *Machine) preconditionError(w *watch, ev *FailoverRequest) string {
	ev.Wanted = w.withSite(ev.Wanted)
	options, refusal := w.checkSiteSwitch(ev)
	switch {
	case refusal != "":
		return refusal
	case w.judge.HasCandidate(promotion.Request{Wanted: options}):
	case !ev.To.IsZero() && !w.HasReplica(ev.To):
		return "ERR No such replica: " + ev.To.String()
	default:
		return "NOGOODSLAVE " + m.noCandidateReason(w, ev)
	}
	switch {
	case ev.Coordinated && w.Master.Info.FailoverState == "":
		return "NOGOODPRIMARY Primary does not support FAILOVER command"
	case !ev.Force && m.minIntervalLeft(w) > 0:
		return "TOOSOON The last failover was less than failover-min-interval ago; FORCE overrides this"
	}
	return ""
}

// noCandidateReason explains why the requested replica, or any replica, cannot be promoted.
func (m *Machine) noCandidateReason(w *watch, ev *FailoverRequest) string {
	for _, n := range w.Servers {
		if !ev.To.IsZero() && m.names.SameAddr(n.ID.Addr, ev.To) {
			return ev.To.String() + " cannot be promoted: " + string(w.judge.Replica(n, promotion.Request{Wanted: ev.Wanted}))
		}
	}
	if w.Agreed.Voting != nil && !w.CanElect() {
		return "Fewer than two voters respond, so a failover could lose acknowledged writes"
	}
	if ev.Zone != "" {
		return "No suitable replica to promote in that zone"
	}
	return "No suitable replica to promote"
}

const inProgress = "INPROG Failover already in progress"

const noQuorum = "NOQUORUM No quorum of sentinels can be reached to decide the failover"

// NotAgreed is the error reply for a proposal with an unknown outcome: the change may still be
// committed.
const NotAgreed = "NOQUORUM No majority of sentinels answered in time, try again"

// replyToRequest replies to the SENTINEL FAILOVER request that is waiting for its Raft proposal, if
// any.
func (m *Machine) replyToRequest(w *watch, err string) {
	if request := w.proposed; request != nil {
		w.proposed = nil
		m.emit(Answer{Token: request.Token, Err: err})
	}
}

// refreshForRequest queues a request and refreshes INFO on all nodes, once per request. It reports
// whether it queued the request.
func (m *Machine) refreshForRequest(w *watch, ev *FailoverRequest) bool {
	if ev.refreshed || w.Claim() != nil || w.hasRequest() {
		return false
	}
	w.queued = &queuedRequest{request: *ev, since: m.now()}
	w.RequestAllInfo()
	w.WakeAt(m.now().Add(redialWait))
	return true
}

// resumeRequest retries the queued request once a replica is eligible or the INFO refresh has ended.
func (m *Machine) resumeRequest(w *watch) {
	q := w.queued
	if q == nil {
		return
	}
	if m.now().After(q.request.At.Add(TurnLimit + m.quorum.Slack + refreshTimeout)) {
		w.rejectQueued(noQuorum) // this sentinel has stalled, and the client may have given up
		return
	}
	limit := q.since.Add(refreshTimeout)
	best := w.judge.Best(promotion.Request{Wanted: q.request.Wanted})
	if m.now().Before(limit) && (best == nil || best.InfoSentAt.Before(q.since)) && !m.refreshedSince(w, q.since) {
		w.WakeAt(limit)
		return
	}
	w.queued = nil
	q.request.refreshed = true
	m.failoverRequest(q.request)
}

// refreshedSince reports whether every server has either replied to an INFO sent no earlier than since,
// or failed to connect in time.
func (m *Machine) refreshedSince(w *watch, since time.Time) bool {
	dialDeadline := since.Add(redialWait)
	for _, n := range w.Servers {
		switch {
		case !n.Up && n == w.Master: // only the replicas matter
		case !n.Up && m.now().Before(dialDeadline):
			w.WakeAt(dialDeadline)
			return false
		case n.Up && n.InfoSentAt.Before(since) && !n.InfoClass.IsAuthError():
			if n.LastInfoRequest.Before(since) {
				w.RequestInfo(n)
			}
			return false
		}
	}
	return true
}

// handOver starts one planned failover for a master that requests it after SIGTERM. It is suppressed
// under the same conditions as an automatic failover.
func (m *Machine) handOver(w *watch) {
	n := w.Master
	if !n.Info.Handover || w.handedOver.Get(n) || !m.isLeader() || w.Claim() != nil || !w.MasterLooksSane() || !w.OutnumbersForeign() {
		return
	}
	if reason, _ := m.suppression(w); reason != "" || w.judge.Best(promotion.Request{}) == nil || !m.scriptApproves(w) {
		return
	}
	*w.handedOver.At(n) = w.Propose(w.seq.ManualClaim(Wanted{}, true))
}

// handoverAsked verifies a handover request through INFO, because any client could have published it.
func (m *Machine) handoverAsked(ev HandoverAsked) {
	if w, n := m.dataNode(ev.Node); n != nil && n == w.Master && m.isLeader() {
		w.RequestAllInfo()
	}
}

// ServesFromZone reports whether the master is up and in zone.
func (m *Machine) ServesFromZone(name, zone string) bool {
	w := m.watch(name)
	return w != nil && w.Claim() == nil && w.Master.Up && !w.Master.SDown.Down && w.Master.Zone() == zone
}
