package failover

import (
	"time"
)

// This file implements SENTINEL FAILOVER. The cached state of the replicas may be seconds old, and one
// may have just returned or diverged, so INFO is refreshed before a request is accepted or rejected.

const (
	refreshTimeout = time.Second            // how long a request waits for fresh INFO
	redialWait     = 300 * time.Millisecond // time to reconnect to a server that has returned
)

// TurnLimit is how long a [FailoverRequest] may wait for a Raft election or for another in-flight
// proposal for the same master.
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
	if w.observeOnly() {
		m.emit(Answer{Token: ev.Token, Err: w.standbyRefusal()})
		return
	}
	if !m.state.Formed() || !m.outnumbersForeign(w) {
		m.emit(Answer{Token: ev.Token, Err: noQuorum})
		return
	}
	if m.quorum.Leader == "" && w.queued == nil {
		m.queueRequest(w, ev)
		return
	}
	refusal := m.requestError(w, &ev)
	if m.refreshForRequest(w, &ev) {
		return
	}
	if refusal == "" && !m.propose(w, Claim{Name: w.name, Addr: w.agreed.Addr, ConfigEpoch: w.agreed.ConfigEpoch,
		Claimant: m.id, Manual: true, Coordinated: ev.Coordinated, Wanted: ev.Wanted, Evidence: m.evidence(w)}) {
		if !w.proposal.claim {
			m.queueRequest(w, ev)
			return
		}
		refusal = inProgress
	}
	if refusal != "" {
		m.emit(Propose{Command: m.command(m.refusal(w, &Attempt{Manual: true, Wanted: ev.Wanted}, refusal))})
		m.emit(Answer{Token: ev.Token, Err: refusal})
		return
	}
	w.token, w.waiting = ev.Token, true
}

// queueRequest defers a request during a Raft election, or while an unrelated proposal such as a
// setting is in flight. Both usually take less than a second.
func (m *Machine) queueRequest(w *watch, ev FailoverRequest) {
	limit := ev.At.Add(TurnLimit + m.quorum.Slack)
	if !m.now.Before(limit) {
		m.emit(Answer{Token: ev.Token, Err: noQuorum})
		return
	}
	w.queued = &queuedRequest{request: ev, since: ev.At}
	w.wakeAt(limit)
}

// requestError returns the error reply for a failover request, or "" if it may start.
func (m *Machine) requestError(w *watch, ev *FailoverRequest) string {
	if w.claim() != nil || w.waiting || w.queued != nil {
		return inProgress
	}
	return m.preconditionError(w, ev)
}

// preconditionError is like requestError, but ignores a running failover.
func (m *Machine) preconditionError(w *watch, ev *FailoverRequest) string {
	switch {
	case !ev.To.IsZero() && !m.hasReplica(w, ev.To):
		return "ERR No such replica: " + ev.To.String()
	case m.bestReplica(w, &Attempt{Wanted: ev.Wanted}) == nil:
		return "NOGOODSLAVE " + m.noCandidateReason(w, ev)
	case ev.Coordinated && w.master.info.FailoverState == "":
		return "NOGOODPRIMARY Primary does not support FAILOVER command"
	case !ev.Force && m.minIntervalLeft(w) > 0:
		return "TOOSOON The last failover was less than failover-min-interval ago; FORCE overrides this"
	}
	return ""
}

// noCandidateReason explains why the requested replica, or any replica, cannot be promoted.
func (m *Machine) noCandidateReason(w *watch, ev *FailoverRequest) string {
	for _, n := range w.nodes {
		if !ev.To.IsZero() && m.sameAddr(n.id.Addr, ev.To) {
			return ev.To.String() + " cannot be promoted: " + m.exclusionReason(w, n, &Attempt{Wanted: ev.Wanted})
		}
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
	if w.waiting {
		w.waiting = false
		m.emit(Answer{Token: w.token, Err: err})
	}
}

// refreshForRequest queues a request and refreshes INFO on all nodes, once per request. It reports
// whether it queued the request.
func (m *Machine) refreshForRequest(w *watch, ev *FailoverRequest) bool {
	if ev.refreshed || w.claim() != nil || w.waiting || w.queued != nil {
		return false
	}
	w.queued = &queuedRequest{request: *ev, since: m.now}
	m.requestAllInfo(w)
	w.wakeAt(m.now.Add(redialWait))
	return true
}

// resumeRequest retries the queued request once a replica is eligible or the INFO refresh has ended.
func (m *Machine) resumeRequest(w *watch) {
	q := w.queued
	if q == nil {
		return
	}
	limit := q.since.Add(refreshTimeout)
	best := m.bestReplica(w, &Attempt{Wanted: q.request.Wanted})
	if m.now.Before(limit) && (best == nil || best.infoSentAt.Before(q.since)) && !m.refreshedSince(w, q.since) {
		w.wakeAt(limit)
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
	for _, n := range w.nodes {
		switch {
		case !n.up && n == w.master: // only the replicas matter
		case !n.up && m.now.Before(dialDeadline):
			w.wakeAt(dialDeadline)
			return false
		case n.up && n.infoSentAt.Before(since) && !n.infoClass.isAuthError():
			if n.lastInfoRequest.Before(since) {
				m.requestInfo(w, n)
			}
			return false
		}
	}
	return true
}
