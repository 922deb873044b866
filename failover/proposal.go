package failover

import (
	"strconv"
	"time"
)

const (
	retryPeriod         = 100 * time.Millisecond // delay after a failed proposal
	baseProposalTimeout = 3 * time.Second        // extended by Quorum.Slack
)

// proposal tracks an in-flight Propose.
type proposal struct {
	id    string // empty if none is in flight
	at    time.Time
	claim bool      // the proposal starts a failover, so a client may be waiting
	retry time.Time // earliest time for the next proposal
}

// CanPropose reports whether Propose would submit a command. Each monitored master has at most one proposal
// in flight.
func (w *watch) CanPropose() bool {
	if due := w.proposal.at.Add(w.m.proposalTimeout()); w.proposal.id != "" && w.Now().Before(due) {
		w.WakeAt(due)
		return false
	}
	if w.Now().Before(w.proposal.retry) {
		w.WakeAt(w.proposal.retry)
		return false
	}
	return w.m.quorum.Leader != "" // otherwise retried on the next Quorum event
}

// Propose submits b to Raft and reports whether it did.
func (w *watch) Propose(b Body) bool {
	if !w.CanPropose() {
		return false
	}
	w.m.replyToRequest(w, NotAgreed) // if its proposal has timed out, the outcome will be ignored
	c := w.m.command(b)
	_, claim := b.(Claim)
	w.proposal = proposal{id: c.ID, at: w.Now(), claim: claim}
	w.WakeAt(w.Now().Add(w.m.proposalTimeout()))
	w.voters.Proposed()
	w.m.emit(Propose{Command: c})
	return true
}

// proposedAt returns when this sentinel proposed cause, or zero if it did not.
func (w *watch) proposedAt(cause Command) time.Time {
	if cause.ID == "" || cause.ID != w.proposal.id {
		return time.Time{}
	}
	return w.proposal.at
}

func (m *Machine) proposalTimeout() time.Duration { return baseProposalTimeout + m.quorum.Slack }

// command wraps b in a Command with a unique ID.
func (m *Machine) command(b Body) Command {
	m.seq++
	id := m.id + "-" + m.boot + "-" + strconv.FormatUint(m.seq, 10)
	return Command{ID: id, From: m.id, At: m.now(), Body: b}
}

func (m *Machine) proposalFailed(ev ProposalFailed) {
	m.learnBatchDone(ev.ID)
	for _, w := range m.watches {
		if w.proposal.id != ev.ID {
			continue
		}
		w.proposal = proposal{retry: m.now().Add(retryPeriod)}
		m.replyToRequest(w, NotAgreed)
		m.reconcile(w)
		return
	}
}

// completeProposal handles the result of the in-flight Raft proposal for the master of w.
func (m *Machine) completeProposal(w *watch, id string, r Result) {
	if w == nil || id == "" || w.proposal.id != id {
		return
	}
	w.voters.Applied()
	claim := w.proposal.claim
	w.proposal = proposal{}
	if !r.OK() {
		w.proposal.retry = m.now().Add(retryPeriod)
	}
	if !claim {
		return
	}
	w.seq.StopClaiming()
	switch request := w.proposed; {
	case r.OK():
		m.replyToRequest(w, "")
	case request != nil && w.attemptUndecided():
		w.proposed = nil
		m.failoverRequest(*request)
	default:
		m.replyToRequest(w, inProgress)
	}
}

// completeReplayedProposals completes the proposals that were applied through a snapshot or log replay,
// for which no live Committed event arrives.
func (m *Machine) completeReplayedProposals() {
	for _, w := range m.watches {
		if r, ok := m.log.CachedResult(w.proposal.id); ok {
			m.completeProposal(w, w.proposal.id, r)
		}
	}
	if _, ok := m.log.CachedResult(m.learnBatch.id); ok {
		m.learnBatchDone(m.learnBatch.id)
	}
}
