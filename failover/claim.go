package failover

import (
	"slices"
	"strconv"
	"time"
)

// retryDelayLeast is the pause after the first failed failover; each further failure doubles it,
// up to two failover-timeouts as in Redis.
const retryDelayLeast = time.Second

func retryDelay(failed int, s *Settings) time.Duration {
	most := 2 * s.FailoverTimeout
	if failed < 1 || failed > 30 {
		return most
	}
	return min(retryDelayLeast<<(failed-1), most)
}

// claimIfDue asks for the right to fail over a master that is objectively down.
func (m *Machine) claimIfDue(w *watch) {
	if !w.odown || !m.state.Formed() || m.abstains(w) || !m.outnumbers(w) ||
		!slices.Contains(m.quorum.Voters, m.id) {
		w.wantSince = time.Time{}
		return
	}
	if w.lackedReplica && m.nextMaster(w) != nil {
		w.lackedReplica = false
		w.notBefore = earlier(w.notBefore, w.settledAt.Add(retryDelayLeast))
	}
	due := later(m.trustedFrom(w.odownSince), later(w.notBefore, m.turn(w)))
	if m.now.Before(due) {
		w.wake(due)
		return
	}
	if !m.mayStart(w) {
		w.wantSince = time.Time{}
		return
	}
	if w.wantSince.IsZero() {
		w.wantSince = m.now
	}
	m.complainIfNotElected(w)
	if !m.freshODown(w) {
		return
	}
	m.propose(w, Claim{
		Name: w.name, Addr: w.agreed.Addr, ConfigEpoch: w.agreed.ConfigEpoch, Claimant: m.id,
		Wanted: m.wanted(w), Evidence: m.evidence(w),
	})
}

// trustedFrom returns when the machine's own lateness no longer explains a silence that has been
// overdue since due. A starved process is always late, but each pause short of tilt mode ends within
// TiltTrigger: after two of them it has had time to send a request and to read the reply.
func (m *Machine) trustedFrom(due time.Time) time.Time {
	return earlier(m.distrustUntil, due.Add(2*m.timers.TiltTrigger))
}

// trustsSince is trusts for a silence that has been overdue since due.
func (m *Machine) trustsSince(due time.Time) bool {
	return m.tiltSince.IsZero() && !m.now.Before(m.trustedFrom(due))
}

// turn returns when this sentinel may claim. The leader may at once if it hears a replica, since
// its claim takes one round trip less. The others wait a moment for it. A sentinel that hears
// nobody of the set waits longest: it may be the one that is cut off.
func (m *Machine) turn(w *watch) time.Time {
	since := later(w.odownSince, w.notBefore)
	if m.leads() && w.hearsReplica() {
		return since
	}
	if w.allDown() || w.mayBeCutOff() {
		since = since.Add(allDownDelay)
	}
	if m.scripts[w.name].PreFailover != "" {
		since = since.Add(scriptHead) // so that only the leader runs the script, if it can
	}
	return later(since, m.leaderSince).Add(m.rank() * followerDelay)
}

// hearsReplica reports whether the link to some replica is up and it has answered since the master
// fell silent, or whether no replica is known.
func (w *watch) hearsReplica() bool {
	replicas := 0
	for _, n := range w.nodes {
		if !n.isReplica() {
			continue
		}
		if n.up && !n.sdown.down && !n.lastValid.Before(w.master.unanswered) {
			return true
		}
		replicas++
	}
	return replicas == 0
}

// mayBeCutOff reports whether no replica has answered since the master fell silent, though some are
// not down yet: this sentinel may have lost its network, and they all may be well.
func (w *watch) mayBeCutOff() bool {
	return !w.hearsReplica() && slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.isReplica() && n.up && !n.sdown.down
	})
}

// allDown reports whether every node of the set is down, seen from here.
func (w *watch) allDown() bool {
	for _, n := range w.nodes {
		if !n.probe && !n.sdown.down {
			return false
		}
	}
	return true
}

// complainIfNotElected publishes an event if this sentinel has tried to claim for long in vain,
// since there is no leader or no majority.
func (m *Machine) complainIfNotElected(w *watch) {
	limit := min(m.timers.ElectionTimeout, w.settings().FailoverTimeout)
	due := later(w.wantSince.Add(limit), w.complainDue)
	if m.now.Before(due) {
		w.wake(due)
		return
	}
	w.complainDue = m.now.Add(2 * w.settings().FailoverTimeout)
	m.onMaster(Warning, "-failover-abort-not-elected", w)
}

// leadClaims takes over the failover of a claimant that has fallen silent.
func (m *Machine) leadClaims(w *watch) {
	c := w.claim()
	if c == nil || c.Claimant == m.id || !m.leads() {
		return
	}
	due := m.takeoverDue(w, c)
	if m.now.Before(due) || !m.trustsSince(due) {
		w.wake(later(due, m.now.Add(pingLeast)))
		return
	}
	m.propose(w, Takeover{Stand: c.Stand(w.name), To: m.successor(w, c)})
}

// successor returns the id of the sentinel that should continue the failover c instead of its
// claimant: this one if it reaches the set, else the next voter by id that answers.
func (m *Machine) successor(w *watch, c *Attempt) string {
	if !w.allDown() {
		return m.id
	}
	voters := m.quorum.Voters
	i, _ := slices.BinarySearch(voters, m.id)
	for k := range voters {
		id := voters[(i+1+k)%len(voters)]
		if s := w.sight(id); id != c.Claimant && s != nil && s.peer.up && !s.sdown.down {
			return id
		}
	}
	return m.id
}

// passOn gives our failover to another sentinel if this one reaches no node of the set any more,
// and reports whether it did. After one takeover for each voter the failover stays where it is, and
// ends since there is no replica to promote.
func (m *Machine) passOn(w *watch, c *Attempt) bool {
	if !w.allDown() || c.Takeovers >= len(m.quorum.Voters) {
		return false
	}
	next := m.successor(w, c)
	return next != m.id && m.propose(w, Takeover{Stand: c.Stand(w.name), To: next})
}

// takeoverDue returns when the claimant of c will have been silent for too long. Until then two
// sentinels could send orders for the same failover: a claimant may send them for renewValid after
// the last renewal that a leader granted, be it this one or the one before.
func (m *Machine) takeoverDue(w *watch, c *Attempt) time.Time {
	heard := later(w.claimSeen, w.renewedAt)
	due := heard.Add(renewSilence)
	if !m.leaderSince.Before(heard) {
		due = m.leaderSince.Add(newLeaderWait)
	}
	p := m.peer(c.Claimant)
	if p != nil && !p.up && p.everUp && p.fault == FaultRefused { // its process is gone
		due = earlier(due, later(w.renewedAt, p.changed).Add(deadClaimant))
	}
	return due
}

// Proposals.

func (m *Machine) proposalTimeout() time.Duration { return proposalLimit + m.quorum.Slack }

// propose sends the next step of w to the log. Only one may be without outcome at a time; propose
// reports whether b was sent.
func (m *Machine) propose(w *watch, b Body) bool {
	if w.proposal.id != "" {
		if due := w.proposal.at.Add(m.proposalTimeout()); m.now.Before(due) {
			w.wake(due)
			return false
		}
	}
	if m.now.Before(w.proposal.retry) {
		w.wake(w.proposal.retry)
		return false
	}
	if m.quorum.Leader == "" {
		return false // a Quorum event will come
	}
	c := m.command(b)
	_, claim := b.(Claim)
	w.proposal = proposal{id: c.ID, at: m.now, claim: claim}
	w.wake(m.now.Add(m.proposalTimeout()))
	m.do(Propose{Command: c})
	return true
}

// command wraps b with an id that no other proposal has.
func (m *Machine) command(b Body) Command {
	m.seq++
	id := m.id + "-" + m.boot + "-" + strconv.FormatUint(m.seq, 10)
	return Command{ID: id, From: m.id, At: m.now, Body: b}
}

func (m *Machine) proposalFailed(ev ProposalFailed) {
	m.learned(ev.ID)
	for _, w := range m.watches {
		if w.proposal.id != ev.ID {
			continue
		}
		w.proposal = proposal{retry: m.now.Add(retryPeriod)}
		m.answerRequest(w, NotAgreed)
		m.review(w)
		return
	}
}

// settle notes the outcome of a proposal of ours.
func (m *Machine) settle(w *watch, id string, r Result) {
	if w == nil || id == "" || w.proposal.id != id {
		return
	}
	claim := w.proposal.claim
	w.proposal = proposal{}
	if !r.OK() {
		w.proposal.retry = m.now.Add(retryPeriod)
	}
	if !claim {
		return
	}
	w.wantSince = time.Time{}
	if r.OK() {
		m.answerRequest(w, "")
		return
	}
	m.answerRequest(w, inProgress)
}

// settleCaughtUp settles the proposals whose entries were in a snapshot or the replayed log: there
// is no Committed event for them.
func (m *Machine) settleCaughtUp() {
	for _, w := range m.watches {
		if r, ok := m.log.answered(w.proposal.id); ok {
			m.settle(w, w.proposal.id, r)
		}
	}
	if _, ok := m.log.answered(m.learning.id); ok {
		m.learned(m.learning.id)
	}
}
