package indexes

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// Every command that reads the contents of an index runs as a query. That enforces one invariant: a reply is
// complete, carries a warning, or is an error.

const (
	// minBuildWait is how long a query waits for an index that is being built, unless its timeout is longer.
	// It is below the default read timeout of common clients.
	minBuildWait = 2 * time.Second
	// atomicBuildWait replaces it in a transaction or script, where all other clients wait, too.
	atomicBuildWait = 5 * time.Millisecond
)

var (
	errBuilding = resp.NewError("LOADING The search index is being built")
	errDropped  = resp.NewError("The index was dropped while the query was running")
)

// query is the state that all such commands share.
type query struct {
	s        *Set
	ctx      *command.Ctx
	ix       *index
	snapshot *search.Snapshot
	searches []*search.Search // nil: the command may depend on every field
	timeout  time.Duration
	arrived  int64 // Unix ms
	warns    bool  // the reply has a place for warnings

	started  bool          // the index was ready
	deadline time.Duration // of the wait for the index, and then of the search
	late     bool          // the search was stopped at the deadline
	kept     bool          // a cursor has taken over the snapshot and the memory
	memory   int64         // counted in Set.queryBytes
	err      error

	shardWarnings []string // see distribute
}

// newQuery begins a query. The caller defers [query.finally]. timeout is in milliseconds.
func (s *Set) newQuery(ctx *command.Ctx, ix *index, timeout int64) *query {
	return &query{s: s, ctx: ctx, ix: ix, snapshot: ix.Snapshot(), timeout: s.timeLimit(timeout), warns: ctx.Out.RESP3, arrived: ctx.Now}
}

// order returns the options that every search of the query has.
func (q *query) order(p *profile) search.Order {
	return search.Order{Now: q.ctx.Now, Profile: p != nil, Snapshot: q.snapshot}
}

// finally releases the query when its command ends, with or without a reply.
func (q *query) finally() {
	q.s.host.Finally(q.ctx, func() {
		if !q.kept {
			q.release()
		}
	})
}

func (q *query) release() {
	q.snapshot.Close()
	q.charge(0)
}

// charge sets how many bytes the query holds.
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
			for _, one := range q.searches {
				if err := one.Err(); err != nil {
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

// start helps to bring the index up to date, and reports whether the search can begin.
func (q *query) start(more func() bool) bool {
	s := q.s
	if q.needsScan() && !s.host.Loading() {
		s.scanFor(q.ix, func() bool { return more() && q.inTime() })
	}
	if q.needsScan() {
		if s.host.Loading() || !q.inTime() {
			q.err = errBuilding
		}
		return false
	}
	if !s.follow(more) || !s.expireFields(q.ix, q.arrived, more) || !q.snapshot.Valid() {
		return false
	}
	q.snapshot.Hidden = s.space.DB(DB).HiddenKeys()
	q.started, q.deadline = true, s.host.Mono()+q.timeout
	return true
}

// needsScan reports whether the result depends on something that the scan of the index has yet to add.
func (q *query) needsScan() bool {
	ix := q.ix
	return ix.scans && (ix.completeFields == 0 || q.searches == nil ||
		slices.ContainsFunc(q.searches, func(s *search.Search) bool { return s.Uses(ix.completeFields) }))
}

func (q *query) inTime() bool { return q.s.host.Mono() < q.deadline }

// limited adds the deadline to more. It reads the clock rarely, since more ends each slice anyway.
func (q *query) limited(more func() bool) func() bool {
	calls := 0
	return func() bool {
		calls++
		return more() && (calls%16 != 0 || q.inTime())
	}
}

// expire notes that the search is unfinished at its deadline. That is an error unless the reply can say so
// and the results so far are of use.
func (q *query) expire() {
	q.late = true
	q.s.counts.timedOut++
	if q.s.cfg.Search.FailLate || !q.warns || len(q.searches) == 1 && q.searches[0].IsKNN() {
		q.err = errSearchLate
	}
}

// warnings returns the reasons why the result is partial.
func (q *query) warnings() (all []string) {
	if q.late {
		all = append(all, errSearchLate.Error())
	}
	if slices.ContainsFunc(q.searches, (*search.Search).Truncated) {
		all = append(all, "Max prefix expansions limit was reached")
	}
	return append(all, q.shardWarnings...)
}
