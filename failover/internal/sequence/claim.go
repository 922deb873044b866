package sequence

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

const (
	followerDelay = 60 * time.Millisecond // head start of the Raft leader in starting a failover
	allDownDelay  = time.Second           // how long a sentinel that sees all nodes down waits for the others
)

// ScriptFollowerDelay is how long followers wait for the Raft leader to run the pre-failover script.
const ScriptFollowerDelay = 2 * time.Second

// minRetryDelay is the backoff after the first failed failover. It doubles with each failure, up to
// twice failover-timeout as in Redis.
const minRetryDelay = time.Second

func retryDelay(failed int, s *state.Settings) time.Duration {
	limit := 2 * s.FailoverTimeout
	if failed < 1 || failed > 30 {
		return limit
	}
	return min(minRetryDelay<<(failed-1), limit)
}

// claiming is the state of this sentinel's attempts to start an automatic failover.
type claiming struct {
	notBefore     time.Time // backoff after an abort
	ignoredAborts int       // state.Master.Failed after the last aborted planned failover
	lackedReplica bool      // the last abort was for lack of an eligible replica
	since         time.Time // when this sentinel began trying to become failover leader
	warnDue       time.Time // rate-limits -failover-abort-not-elected
}

// backOff delays the next attempt after the abort of an automatic failover. A planned one is not retried, and
// its master may have just failed, so it only restarts the doubling.
func (c *claiming) backOff(rs *monitor.ReplicaSet, old *state.Attempt, b state.Abort) {
	failed := rs.Agreed.Failed
	if old.Manual {
		c.ignoredAborts = failed
		return
	}
	if b.IsFailure() {
		if failed <= c.ignoredAborts { // the count was reset since
			c.ignoredAborts = 0
		}
		c.notBefore = rs.Now().Add(retryDelay(failed-c.ignoredAborts, rs.Settings()))
	}
	c.lackedReplica = FoundNoReplica(b)
}

// BackoffEnd returns the earliest start of the next automatic failover.
func (q *Sequence) BackoffEnd() time.Time { return q.claiming.notBefore }

// Postpone starts no automatic failover before t.
func (q *Sequence) Postpone(t time.Time) {
	q.claiming.notBefore = clock.Later(q.claiming.notBefore, t)
}

// ResetBackoff undoes Postpone and the backoff after an abort.
func (q *Sequence) ResetBackoff() { q.claiming.notBefore = time.Time{} }

// StopClaiming notes that this sentinel no longer tries to become failover leader.
func (q *Sequence) StopClaiming() { q.claiming.since = time.Time{} }

func (q *Sequence) cannotClaim() bool {
	if !q.ODown || !q.Replicated().Formed() {
		return true
	}
	raft := q.Raft()
	return q.host.Abstains() || !q.OutnumbersForeign() || !slices.Contains(raft.Voters, raft.ID)
}

func (q *Sequence) replicaReturned() bool {
	return q.claiming.lackedReplica && (q.judge.NextMaster() != nil || (q.Agreed.IsVacant() && q.CanElect()))
}

func (q *Sequence) shortenBackoff() {
	q.claiming.lackedReplica = false
	q.claiming.notBefore = clock.Earlier(q.claiming.notBefore, q.endedAt.Add(minRetryDelay))
}

// awaitingTurn reports whether the backoff, another sentinel's head start or a local stall delays the claim.
func (q *Sequence) awaitingTurn() bool {
	return !q.expired(clock.Later(q.clock.GraceEnd(q.ODownSince), q.turn()))
}

// turn returns when this sentinel may propose itself as the failover leader. The Raft leader goes
// first if it can reach a replica, because it saves a round trip. Followers are staggered after it. A
// sentinel that reaches no node waits longest, since it may be partitioned itself.
func (q *Sequence) turn() time.Time {
	raft, since := q.Raft(), clock.Later(q.ODownSince, q.claiming.notBefore)
	if raft.IsLeader && q.ReachesReplica() {
		return since
	}
	if q.AllDown() || q.MayBePartitioned() {
		since = since.Add(allDownDelay)
	}
	if q.host.HasPreFailoverScript() {
		since = since.Add(ScriptFollowerDelay)
	}
	delay := followerDelay
	for _, id := range raft.Voters {
		if id != raft.Leader && id < raft.ID {
			delay += followerDelay
		}
	}
	return clock.Later(since, raft.LeaderSince).Add(delay)
}

func (q *Sequence) suppressed() bool    { return !q.host.MayStart() }
func (q *Sequence) votesAreFresh() bool { return q.host.FreshODown() }

// warnIfNotElected publishes -failover-abort-not-elected if no failover leader could be committed in
// time, because there is no Raft leader or quorum.
func (q *Sequence) warnIfNotElected() {
	c, timeout := &q.claiming, q.Settings().FailoverTimeout
	if c.since.IsZero() {
		c.since = q.Now()
	}
	if q.expired(clock.Later(c.since.Add(min(q.Timers().ElectionTimeout, timeout)), c.warnDue)) {
		c.warnDue = q.Now().Add(2 * timeout)
		q.host.MasterEvent(monitor.Warning, "-failover-abort-not-elected")
	}
}

func (q *Sequence) claimAutomatically() state.Body { return q.newClaim(q.judge.Automatic().Wanted) }

// ManualClaim returns the Raft command that makes this sentinel the leader of a planned failover.
func (q *Sequence) ManualClaim(options state.Wanted, coordinated bool) state.Claim {
	c := q.newClaim(options)
	c.Manual, c.Coordinated = true, coordinated
	return c
}

func (q *Sequence) newClaim(options state.Wanted) state.Claim {
	return state.Claim{Name: q.Name, Addr: q.Agreed.Addr, ConfigEpoch: q.Agreed.ConfigEpoch, Claimant: q.Raft().ID, Wanted: options, Evidence: q.host.Evidence()}
}
