package indexes

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// Every command that reads the contents of an index runs through the query type, which enforces one
// invariant: a reply is complete, warns that it is partial, or is an error.

const (
	// minBuildWait is how long a query waits for an index that is being built, unless its timeout is longer.
	// It is below the default read timeout of common clients.
	minBuildWait = 2 * time.Second
	// atomicBuildWait is how long a query inside a transaction or script waits for an index build. It
	// is short because all other clients are blocked meanwhile.
	atomicBuildWait = 5 * time.Millisecond
)

var (
	errBuilding = resp.NewError("LOADING The search index is being built")
	errDropped  = resp.NewError("The index was dropped while the query was running")
)

// query is the execution state common to all commands that read an index.
type query struct {
	s        *Set
	ctx      *command.Ctx
	ix       *index
	snapshot *search.Snapshot
	searches []*search.Search // if nil, the command may read any field of the index
	timeout  time.Duration
	arrived  int64 // Unix ms
	canWarn  bool  // the reply format can carry warnings

	started       bool          // the wait for the index to be ready has ended
	deadline      time.Duration // applies first to the wait for the index, then to the search
	timedOut      bool          // the search was stopped at the deadline
	ownedByCursor bool          // a cursor will release the query's snapshot and memory
	memory        int64         // counted in Set.queryBytes
	err           error

	shardWarnings []string // warnings from the shards' replies; see distribute
}

// newQuery begins a query. The caller defers [query.finally]. timeout is in milliseconds.
func (s *Set) newQuery(ctx *command.Ctx, ix *index, timeout int64) *query {
	return &query{s: s, ctx: ctx, ix: ix, snapshot: ix.Snapshot(), timeout: s.timeLimit(timeout), canWarn: ctx.Out.RESP3, arrived: ctx.Now}
}

// order returns the options shared by all searches of the query: the current time, profiling and the
// index snapshot.
func (q *query) order(p *profile) search.Order {
	return search.Order{Now: q.ctx.Now, Profile: p != nil, Snapshot: q.snapshot}
}

// finally releases the query when its command ends, with or without a reply.
func (q *query) finally() {
	q.s.host.Finally(q.ctx, func() {
		if !q.ownedByCursor {
			q.release()
		}
	})
}

func (q *query) release() {
	q.snapshot.Close()
	q.charge(0)
}

// charge sets the query's accounted memory to n bytes.
func (q *query) charge(n int64) {
	q.s.queryBytes += n - q.memory
	q.memory = n
}

// run waits until the index is ready, calls step until that returns true or sets q.err, and replies.
func (q *query) run(step func(more func() bool) (done bool), reply func() error) {
	s := q.s
	if !q.started {
		q.deadline = s.host.Mono() + max(q.timeout, minBuildWait)
		if !q.ctx.Session.MayWait() {
			q.deadline = s.host.Mono() + atomicBuildWait
		}
	}
	s.host.InSlices(q.ctx, func(more func() bool) bool {
		switch q.ix.lastUse = s.host.Mono(); {
		case !q.snapshot.Valid() && s.byName[q.ix.name] == q.ix:
			q.err = errBuilding
		case !q.snapshot.Valid():
			q.err = errDropped
		case q.started || q.start(more):
			done := step(more)
			for _, sub := range q.searches {
				if err := sub.Err(); err != nil {
					q.err = resp.NewError(err.Error())
				}
			}
			return done || q.err != nil
		}
		return q.err != nil
	}, func() error {
		if q.err == errBuilding {
			s.counts.refused++
		}
		if q.err != nil {
			return q.err
		}
		return reply()
	})
}

// start performs pending indexing work and reports whether the search can begin.
func (q *query) start(more func() bool) bool {
	s := q.s
	if q.needsScan() && !s.host.Loading() {
		s.backfill(q.ix, func() bool { return more() && q.beforeDeadline() })
	}
	if q.needsScan() {
		if s.host.Loading() || !q.beforeDeadline() {
			q.err = errBuilding
		}
		return false
	}
	if !s.indexChangedKeys(more) || !s.expireFields(q.ix, q.arrived, more) || !q.snapshot.Valid() {
		return false
	}
	q.snapshot.Hidden = s.space.DB(DB).HiddenKeys()
	q.started, q.deadline = true, s.host.Mono()+q.timeout
	return true
}

// needsScan reports whether the result depends on data that the index's backfill scan has not yet
// added.
func (q *query) needsScan() bool {
	ix := q.ix
	return ix.scanning && (ix.completeFields == 0 || q.searches == nil ||
		slices.ContainsFunc(q.searches, func(s *search.Search) bool { return s.Uses(ix.completeFields) }))
}

func (q *query) beforeDeadline() bool { return q.s.host.Mono() < q.deadline }

// withDeadline wraps more to also enforce the deadline. It checks the clock only every 16th call, since
// more already bounds each time slice.
func (q *query) withDeadline(more func() bool) func() bool {
	calls := 0
	return func() bool {
		calls++
		return more() && (calls%16 != 0 || q.beforeDeadline())
	}
}

// handleTimeout records that the search missed its deadline. The query fails unless ON_TIMEOUT allows
// partial results, the reply can carry a warning, and the partial results are useful (not KNN).
func (q *query) handleTimeout() {
	q.timedOut = true
	q.s.counts.timedOut++
	if q.s.cfg.Search.FailLate || !q.canWarn || len(q.searches) == 1 && q.searches[0].IsKNN() {
		q.err = errSearchTimeout
	}
}

// warnings returns the reasons why the result is partial.
func (q *query) warnings() (all []string) {
	if q.timedOut {
		all = append(all, errSearchTimeout.Error())
	}
	if slices.ContainsFunc(q.searches, (*search.Search).Truncated) {
		all = append(all, "Max prefix expansions limit was reached")
	}
	return append(all, q.shardWarnings...)
}
