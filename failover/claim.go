package failover

import (
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// minRetryDelay is the backoff after the first failed failover. It doubles with each failure, up to
// twice failover-timeout as in Redis.
const minRetryDelay = time.Second

func retryDelay(failed int, s *Settings) time.Duration {
	limit := 2 * s.FailoverTimeout
	if failed < 1 || failed > 30 {
		return limit
	}
	return min(minRetryDelay<<(failed-1), limit)
}

// claimIfDue asks, through Raft, for the exclusive right to fail over a master that is ODOWN.
func (m *Machine) claimIfDue(w *watch) {
	if !w.odown || !m.state.Formed() || m.abstains(w) || !m.outnumbersForeign(w) ||
		!slices.Contains(m.quorum.Voters, m.id) {
		w.claimingSince = time.Time{}
		return
	}
	if w.lackedReplica && m.nextMaster(w) != nil {
		w.lackedReplica = false
		w.notBefore = clock.Earlier(w.notBefore, w.failoverEndedAt.Add(minRetryDelay))
	}
	due := clock.Later(m.stallGraceEnd(w.odownSince), clock.Later(w.notBefore, m.claimTime(w)))
	if m.now.Before(due) {
		w.wakeAt(due)
		return
	}
	if !m.mayStart(w) {
		w.claimingSince = time.Time{}
		return
	}
	if w.claimingSince.IsZero() {
		w.claimingSince = m.now
	}
	m.warnIfNotElected(w)
	if !m.freshODown(w) {
		return
	}
	m.propose(w, Claim{
		Name: w.name, Addr: w.agreed.Addr, ConfigEpoch: w.agreed.ConfigEpoch, Claimant: m.id,
		Wanted: m.autoFailoverOptions(w), Evidence: m.evidence(w),
	})
}

// stallGraceEnd returns when a stall of this process can no longer explain a timeout that expired at
// due. The grace period is capped, because a CPU-starved process is always late. Outside tilt mode, a
// stall is shorter than TiltTrigger, so twice TiltTrigger is enough to send a request and read the
// reply.
func (m *Machine) stallGraceEnd(due time.Time) time.Time {
	return clock.Earlier(m.stallGraceUntil, due.Add(2*m.timers.TiltTrigger))
}

// timeoutReliable reports whether a timeout that expired at due cannot be blamed on a local stall.
func (m *Machine) timeoutReliable(due time.Time) bool {
	return m.tiltSince.IsZero() && !m.now.Before(m.stallGraceEnd(due))
}

// claimTime returns when this sentinel may propose itself as the failover leader. The Raft leader goes
// first if it can reach a replica, because it saves a round trip. Followers are staggered after it. A
// sentinel that reaches no node waits longest, since it may be partitioned itself.
func (m *Machine) claimTime(w *watch) time.Time {
	since := clock.Later(w.odownSince, w.notBefore)
	if m.isLeader() && w.reachesReplica() {
		return since
	}
	if w.allDown() || w.mayBePartitioned() {
		since = since.Add(allDownDelay)
	}
	if m.scripts[w.name].PreFailover != "" {
		// Followers wait, so that normally only the Raft leader runs the pre-failover script.
		since = since.Add(scriptFollowerDelay)
	}
	return clock.Later(since, m.leaderSince).Add(m.rank() * followerDelay)
}

// reachesReplica reports whether a connected replica has responded since the master stopped responding.
// It is also true if there are no replicas.
func (w *watch) reachesReplica() bool {
	replicas := 0
	for _, n := range w.nodes {
		if !n.isReplica() {
			continue
		}
		if n.up && !n.sdown.down && !n.lastValid.Before(w.master.awaitingSince) {
			return true
		}
		replicas++
	}
	return replicas == 0
}

// mayBePartitioned reports whether no replica has responded since the master stopped responding,
// although some are not SDOWN yet. This suggests a local network failure.
func (w *watch) mayBePartitioned() bool {
	return !w.reachesReplica() && slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.isReplica() && n.up && !n.sdown.down
	})
}

// allDown reports whether every node of the replica set is SDOWN.
func (w *watch) allDown() bool {
	for _, n := range w.nodes {
		if !n.probe && !n.sdown.down {
			return false
		}
	}
	return true
}

// warnIfNotElected publishes -failover-abort-not-elected if no failover leader could be committed in
// time, because there is no Raft leader or quorum.
func (m *Machine) warnIfNotElected(w *watch) {
	limit := min(m.timers.ElectionTimeout, w.settings().FailoverTimeout)
	due := clock.Later(w.claimingSince.Add(limit), w.notElectedDue)
	if m.now.Before(due) {
		w.wakeAt(due)
		return
	}
	w.notElectedDue = m.now.Add(2 * w.settings().FailoverTimeout)
	m.masterEvent(Warning, "-failover-abort-not-elected", w)
}

// takeOverExpiredClaim reassigns a failover whose leader has stopped renewing its lease. It runs only
// on the Raft leader.
func (m *Machine) takeOverExpiredClaim(w *watch) {
	c := w.claim()
	if c == nil || c.Claimant == m.id || !m.isLeader() {
		return
	}
	due := m.takeoverDue(w, c)
	if m.now.Before(due) || !m.timeoutReliable(due) {
		w.wakeAt(clock.Later(due, m.now.Add(minPingInterval)))
		return
	}
	m.propose(w, Takeover{Stand: c.Precondition(w.name), To: m.successor(w, c)})
}

// successor returns the ID of the next failover leader for c: this sentinel if it can reach the replica
// set, otherwise the next responsive voter in ID order.
func (m *Machine) successor(w *watch, c *Attempt) string {
	if !w.allDown() {
		return m.id
	}
	voters := m.quorum.Voters
	i, _ := slices.BinarySearch(voters, m.id)
	for k := range voters {
		id := voters[(i+1+k)%len(voters)]
		if s := w.peerView(id); id != c.Claimant && s != nil && s.peer.up && !s.sdown.down {
			return id
		}
	}
	return m.id
}

// transferIfIsolated hands our failover to another sentinel if no node is reachable, and reports
// whether it did. Takeovers are limited to the number of voters; after that, the failover aborts for
// lack of an eligible replica.
func (m *Machine) transferIfIsolated(w *watch, c *Attempt) bool {
	if !w.allDown() || c.Takeovers >= len(m.quorum.Voters) {
		return false
	}
	next := m.successor(w, c)
	return next != m.id && m.propose(w, Takeover{Stand: c.Precondition(w.name), To: next})
}

// takeoverDue returns when the failover c may be reassigned. Its leader may send commands for
// leaseDuration after the last renewal by this or the previous Raft leader, so an earlier takeover
// could leave two sentinels running the same failover.
func (m *Machine) takeoverDue(w *watch, c *Attempt) time.Time {
	heard := clock.Later(w.claimSeen, w.renewedAt)
	due := heard.Add(takeoverTimeout)
	if !m.leaderSince.Before(heard) {
		due = m.leaderSince.Add(newLeaderWait)
	}
	p := m.peer(c.Claimant)
	if p != nil && !p.up && p.everUp && p.fault == FaultRefused { // the failover leader's process has exited
		due = clock.Earlier(due, clock.Later(w.renewedAt, p.changed).Add(crashTakeoverTimeout))
	}
	return due
}

// Proposals.

func (m *Machine) proposalTimeout() time.Duration { return baseProposalTimeout + m.quorum.Slack }

// propose submits b to Raft and reports whether it did. Each monitored master has at most one proposal
// in flight.
func (m *Machine) propose(w *watch, b Body) bool {
	if w.proposal.id != "" {
		if due := w.proposal.at.Add(m.proposalTimeout()); m.now.Before(due) {
			w.wakeAt(due)
			return false
		}
	}
	if m.now.Before(w.proposal.retry) {
		w.wakeAt(w.proposal.retry)
		return false
	}
	if m.quorum.Leader == "" {
		return false // retried on the next Quorum event
	}
	c := m.command(b)
	_, claim := b.(Claim)
	w.proposal = proposal{id: c.ID, at: m.now, claim: claim}
	w.wakeAt(m.now.Add(m.proposalTimeout()))
	m.emit(Propose{Command: c})
	return true
}

// command wraps b in a Command with a unique ID.
func (m *Machine) command(b Body) Command {
	m.seq++
	id := m.id + "-" + m.boot + "-" + strconv.FormatUint(m.seq, 10)
	return Command{ID: id, From: m.id, At: m.now, Body: b}
}

func (m *Machine) proposalFailed(ev ProposalFailed) {
	m.learnBatchDone(ev.ID)
	for _, w := range m.watches {
		if w.proposal.id != ev.ID {
			continue
		}
		w.proposal = proposal{retry: m.now.Add(retryPeriod)}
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
	claim := w.proposal.claim
	w.proposal = proposal{}
	if !r.OK() {
		w.proposal.retry = m.now.Add(retryPeriod)
	}
	if !claim {
		return
	}
	w.claimingSince = time.Time{}
	if r.OK() {
		m.replyToRequest(w, "")
		return
	}
	m.replyToRequest(w, inProgress)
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
