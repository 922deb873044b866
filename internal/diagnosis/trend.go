package diagnosis

import (
	"strings"
	"time"
)

// Trend is what happened to a server within the last minutes, as the INFOs of it show.
type Trend struct {
	Restarts    int
	FullSyncs   int64         // replicas that were sent everything
	Resumed     int64         // replicas whose link had broken
	Cuts        int64         // clients and replicas that were cut off for reading too slowly
	Rejected    int64         // connections
	SlowFlushes int64         // of the append-only file
	DiskFullIn  time.Duration // at the rate of that time; 0: not soon
	// These are of the last minute, so that an operator soon sees that a remedy has worked.
	BadLogins, Misled, Lonely int64
}

const (
	trendOver  = 5 * time.Minute  // how far a Past looks back, at least; at most twice that
	latelyOver = 30 * time.Second // the same for troubles that may end at any moment
	overAfter  = 5 * time.Second  // such a trouble has ended if it did not happen again for so long
)

// Past remembers as much of a server's INFOs as a [Trend] takes. The zero value is empty.
type Past struct {
	runID        string // of the process that said the newest
	long, lately span[counters]
	last         counters
	disk         Room
	grew         [3]time.Time            // when logins, misled and lonely grew last
	counted      [5]time.Time            // when fullSyncs, cuts, rejected, resumed and slow grew last
	restarts     [restartsMost]time.Time // the newest first
}

const restartsMost = 5

// span is two moments that stand some time apart, so that one of them is always old enough.
type span[T any] struct{ older, newer mark[T] }

// mark has the counters at one moment.
type mark[T any] struct {
	at  time.Time
	was T
}

func (s *span[T]) add(at time.Time, is T, over time.Duration) {
	now := mark[T]{at, is}
	switch {
	case s.newer.at.IsZero():
		s.older, s.newer = now, now
	case at.Sub(s.newer.at) >= over:
		s.older, s.newer = s.newer, now
	}
}

// counters are those of one INFO.
type counters struct{ fullSyncs, resumed, cuts, rejected, slow, logins, misled, lonely int64 }

// Add notes an INFO.
func (p *Past) Add(at time.Time, i *Info) {
	is := counters{i.FullSyncs, i.PartialSyncs, i.BufferDisconnects, i.Rejected, i.DelayedFsyncs, i.AuthFailures, i.ReadOnlyErrors, i.NoReplicasErrors}
	if p.runID != i.RunID { // its counters began anew
		if p.runID != "" {
			copy(p.restarts[1:], p.restarts[:])
			p.restarts[0] = at
		}
		*p = Past{runID: strings.Clone(i.RunID), last: is, grew: p.grew, restarts: p.restarts}
	}
	for i, more := range [...]bool{is.logins > p.last.logins, is.misled > p.last.misled, is.lonely > p.last.lonely} {
		if more {
			p.grew[i] = at
		}
	}
	was := &p.last
	for i, more := range [...]bool{is.fullSyncs > was.fullSyncs, is.cuts > was.cuts, is.rejected > was.rejected, is.resumed > was.resumed, is.slow > was.slow} {
		if more {
			p.counted[i] = at
		}
	}
	p.last = is
	p.long.add(at, is, trendOver)
	p.lately.add(at, is, latelyOver)
	if i.DiskFree > 0 { // a server that has just started does not know it yet
		p.disk.Add(at, i.DiskFree)
	}
}

// Trend compares an INFO with those before.
func (p *Past) Trend(at time.Time, i *Info) (t Trend) {
	for _, r := range p.restarts {
		if !r.IsZero() && at.Sub(r) < 2*trendOver {
			t.Restarts++
		}
	}
	if p.long.older.at.IsZero() || p.runID != i.RunID {
		return t
	}
	then := &p.long.older.was
	t.FullSyncs, t.Cuts, t.Rejected = i.FullSyncs-then.fullSyncs, i.BufferDisconnects-then.cuts, i.Rejected-then.rejected
	t.Resumed, t.SlowFlushes = i.PartialSyncs-then.resumed, i.DelayedFsyncs-then.slow
	for k, n := range [...]*int64{&t.FullSyncs, &t.Cuts, &t.Rejected, &t.Resumed, &t.SlowFlushes} {
		// It has ended if it did not happen for much longer than it took from one time to the next.
		if *n > 0 && at.Sub(p.counted[k]) > overAfter+2*at.Sub(p.long.older.at)/time.Duration(*n) {
			*n = 0
		}
	}
	then = &p.lately.older.was
	t.BadLogins, t.Misled, t.Lonely = i.AuthFailures-then.logins, i.ReadOnlyErrors-then.misled, i.NoReplicasErrors-then.lonely
	for i, n := range [...]*int64{&t.BadLogins, &t.Misled, &t.Lonely} {
		if at.Sub(p.grew[i]) > overAfter {
			*n = 0 // it has ended
		}
	}
	t.DiskFullIn = p.disk.FullIn(at, i.DiskFree)
	return t
}
