package failover

import (
	"time"
)

// SENTINEL FAILOVER. Our view of the replicas may be seconds old: one may just have come back, or have
// diverged. So all of them are asked for INFO before a request is accepted or refused.

const (
	inquiryLimit = time.Second            // how long a request may wait for that
	redialled    = 300 * time.Millisecond // within this time a server that is back gets a connection
)

// TurnLimit is how long after its time a [FailoverRequest] may still be proposed: it waits that long
// for the sentinels to elect a leader, and for the log to decide something else about its master.
const TurnLimit = 2 * time.Second

// inquiry is a request that waits: for INFO of the replicas, or for its turn in the log.
type inquiry struct {
	request FailoverRequest
	since   time.Time
}

// failoverRequest proposes a claim at once; the request is answered when the log has decided on it. A
// refusal is recorded in the history.
func (m *Machine) failoverRequest(ev FailoverRequest) {
	w := m.watch(ev.Master)
	if w == nil {
		m.do(Answer{Token: ev.Token, Err: "ERR No such master with that name"})
		return
	}
	if w.passive() {
		m.do(Answer{Token: ev.Token, Err: w.standbyRefusal()})
		return
	}
	if !m.state.Formed() || !m.outnumbers(w) {
		m.do(Answer{Token: ev.Token, Err: noQuorum})
		return
	}
	if m.quorum.Leader == "" && w.inquiry == nil {
		m.queueRequest(w, ev)
		return
	}
	refusal := m.objection(w, &ev)
	if m.inquire(w, &ev) {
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
		m.do(Propose{Command: m.command(m.refusal(w, &Attempt{Manual: true, Wanted: ev.Wanted}, refusal))})
		m.do(Answer{Token: ev.Token, Err: refusal})
		return
	}
	w.token, w.waiting = ev.Token, true
}

// queueRequest keeps back a request during an election, or while the log decides something else about
// this master, such as a setting. That is no failover, and usually takes less than a second.
func (m *Machine) queueRequest(w *watch, ev FailoverRequest) {
	limit := ev.At.Add(TurnLimit + m.quorum.Slack)
	if !m.now.Before(limit) {
		m.do(Answer{Token: ev.Token, Err: noQuorum})
		return
	}
	w.inquiry = &inquiry{request: ev, since: ev.At}
	w.wake(limit)
}

// objection returns the error with which a requested failover is refused, empty if it may start.
func (m *Machine) objection(w *watch, ev *FailoverRequest) string {
	if w.claim() != nil || w.waiting || w.inquiry != nil {
		return inProgress
	}
	return m.obstacle(w, ev)
}

// obstacle is objection, apart from a running failover.
func (m *Machine) obstacle(w *watch, ev *FailoverRequest) string {
	switch {
	case !ev.To.IsZero() && !m.hasReplica(w, ev.To):
		return "ERR No such replica: " + ev.To.String()
	case m.best(w, &Attempt{Wanted: ev.Wanted}) == nil:
		return "NOGOODSLAVE " + m.unsuitable(w, ev)
	case ev.Coordinated && w.master.info.FailoverState == "":
		return "NOGOODPRIMARY Primary does not support FAILOVER command"
	case !ev.Force && m.tooSoon(w) > 0:
		return "TOOSOON The last failover was less than failover-min-interval ago; FORCE overrides this"
	}
	return ""
}

// unsuitable says why the requested replica cannot be promoted, or that no replica can.
func (m *Machine) unsuitable(w *watch, ev *FailoverRequest) string {
	for _, n := range w.nodes {
		if !ev.To.IsZero() && m.same(n.id.Addr, ev.To) {
			return ev.To.String() + " cannot be promoted: " + m.excluded(w, n, &Attempt{Wanted: ev.Wanted})
		}
	}
	return "No suitable replica to promote"
}

const inProgress = "INPROG Failover already in progress"

const noQuorum = "NOQUORUM No quorum of sentinels can be reached to decide the failover"

// NotAgreed tells a client that its change was proposed, and may or may not have been made.
const NotAgreed = "NOQUORUM No majority of sentinels answered in time, try again"

// answerRequest answers the FailoverRequest that waits for the proposal id.
func (m *Machine) answerRequest(w *watch, err string) {
	if w.waiting {
		w.waiting = false
		m.do(Answer{Token: w.token, Err: err})
	}
}

// inquire keeps back a request and asks all nodes for
// INFO. It reports whether it did: it does so once for each request.
func (m *Machine) inquire(w *watch, ev *FailoverRequest) bool {
	if ev.informed || w.claim() != nil || w.waiting || w.inquiry != nil {
		return false
	}
	w.inquiry = &inquiry{request: *ev, since: m.now}
	m.askAll(w)
	w.wake(m.now.Add(redialled))
	return true
}

// reconsider decides on a request that waits, once there is a replica to promote or all have answered.
func (m *Machine) reconsider(w *watch) {
	q := w.inquiry
	if q == nil {
		return
	}
	limit := q.since.Add(inquiryLimit)
	best := m.best(w, &Attempt{Wanted: q.request.Wanted})
	if m.now.Before(limit) && (best == nil || best.infoAsked.Before(q.since)) && !m.informed(w, q.since) {
		w.wake(limit)
		return
	}
	w.inquiry = nil
	q.request.informed = true
	m.failoverRequest(q.request)
}

// informed reports whether every server of the set has answered an INFO that was sent at since or
// later, or had the time to connect and did not.
func (m *Machine) informed(w *watch, since time.Time) bool {
	dialled := since.Add(redialled)
	for _, n := range w.nodes {
		switch {
		case !n.up && n == w.master: // not needed: this is about replicas
		case !n.up && m.now.Before(dialled):
			w.wake(dialled)
			return false
		case n.up && n.infoAsked.Before(since) && !n.infoClass.denies():
			if n.lastAsk.Before(since) {
				m.askInfo(w, n)
			}
			return false
		}
	}
	return true
}
