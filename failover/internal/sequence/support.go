package sequence

import "github.com/vedette-ha/vedette/failover/internal/state"

// While Redis Sentinels monitor the master too, a claim proceeds only with the votes of enough Vedette sentinels to
// keep a Redis Sentinel from being elected. See failover/votes.go.

// AbortNotElected is the state.Abort.Why of a claim that lacks those votes, or that a Redis Sentinel has overtaken.
const AbortNotElected = "not-elected"

func (q *Sequence) awaitingSupport() bool {
	ok, _ := q.host.Supported()
	return !ok
}

func (q *Sequence) supportTimedOut() bool {
	ok, giveUp := q.host.Supported()
	return !ok && q.expired(giveUp)
}

func (q *Sequence) abortUnsupported() state.Body {
	return state.Abort{Stand: q.precondition(), Why: AbortNotElected}
}
