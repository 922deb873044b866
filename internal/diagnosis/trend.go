package diagnosis

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

const (
	longWindow  = 5 * time.Minute  // window length for most counters; the span covered is up to twice this
	shortWindow = 30 * time.Second // window length for error replies, which can stop at any moment
	quietPeriod = 5 * time.Second  // error replies count as resolved after this long without a new one
)

// TrendTracker keeps the INFO samples needed to compute a server's [topology.Trend]. The zero value is ready to
// use.
type TrendTracker struct {
	runID       string // run ID in the latest sample
	restoredID  string // replication ID of the latest restore or import
	long, short window[counters]
	last        counters
	disk        DiskForecast
	// when each error counter last increased, in the order in which Add lists them
	shortGrewAt [4]time.Time
	// when each counter measured over longWindow last increased, in the order in which Add lists them
	longGrewAt [5]time.Time
	restarts   [maxRestarts]time.Time // newest first
}

const maxRestarts = 5

// window approximates a sliding window with two samples. They rotate once per window length, and older
// is the baseline.
type window[T any] struct{ older, newer sample[T] }

// sample is a timestamped value.
type sample[T any] struct {
	at    time.Time
	value T
}

func (s *window[T]) add(at time.Time, cur T, length time.Duration) {
	now := sample[T]{at, cur}
	switch {
	case s.newer.at.IsZero():
		s.older, s.newer = now, now
	case at.Sub(s.newer.at) >= length:
		s.older, s.newer = s.newer, now
	}
}

// counters holds the cumulative counters of one INFO reply.
type counters struct{ fullSyncs, resumed, bufferDisconnects, rejected, slowFsyncs, authFailures, readOnlyErrors, noReplicasErrors, oomErrors int64 }

// Add records an INFO reply.
func (p *TrendTracker) Add(at time.Time, i *Info) {
	cur := counters{i.FullSyncs, i.PartialSyncs, i.BufferDisconnects, i.Rejected, i.DelayedFsyncs, i.AuthFailures, i.ReadOnlyErrors, i.NoReplicasErrors, i.OOMErrors}
	if p.runID != i.RunID { // a restart resets the counters
		// A graceful restart, as in a rolling upgrade, is not part of a restart loop.
		if p.runID != "" && i.LastRunID != p.runID {
			copy(p.restarts[1:], p.restarts[:])
			p.restarts[0] = at
		}
		*p = TrendTracker{runID: strings.Clone(i.RunID), last: cur, shortGrewAt: p.shortGrewAt, restarts: p.restarts}
	}
	for i, increased := range [...]bool{cur.authFailures > p.last.authFailures, cur.readOnlyErrors > p.last.readOnlyErrors, cur.noReplicasErrors > p.last.noReplicasErrors, cur.oomErrors > p.last.oomErrors} {
		if increased {
			p.shortGrewAt[i] = at
		}
	}
	prev := &p.last
	if i.Restored && i.ReplID != p.restoredID { // every replica needs a full sync of the new dataset
		p.restoredID, p.long.older.value.fullSyncs, p.long.newer.value.fullSyncs = strings.Clone(i.ReplID), prev.fullSyncs, prev.fullSyncs
	}
	for i, increased := range [...]bool{cur.fullSyncs > prev.fullSyncs, cur.bufferDisconnects > prev.bufferDisconnects, cur.rejected > prev.rejected, cur.resumed > prev.resumed, cur.slowFsyncs > prev.slowFsyncs} {
		if increased {
			p.longGrewAt[i] = at
		}
	}
	p.last = cur
	p.long.add(at, cur, longWindow)
	p.short.add(at, cur, shortWindow)
	if i.DiskFree > 0 { // a server that has just started reports no value yet
		p.disk.Add(at, i.DiskFree)
	}
}

// ForgetRestarts stops counting the restarts up to a time.
func (p *TrendTracker) ForgetRestarts(until time.Time) {
	for i, at := range p.restarts {
		if !at.After(until) {
			p.restarts[i] = time.Time{}
		}
	}
}

// Trend returns the changes between the recorded baselines and i.
func (p *TrendTracker) Trend(at time.Time, i *Info) (t topology.Trend) {
	for _, r := range p.restarts {
		if !r.IsZero() && at.Sub(r) < 2*longWindow {
			t.Restarts++
		}
	}
	if p.long.older.at.IsZero() || p.runID != i.RunID {
		return t
	}
	base := &p.long.older.value
	t.FullSyncs, t.Cuts, t.Rejected = i.FullSyncs-base.fullSyncs, i.BufferDisconnects-base.bufferDisconnects, i.Rejected-base.rejected
	t.Resumed, t.SlowFlushes = i.PartialSyncs-base.resumed, i.DelayedFsyncs-base.slowFsyncs
	for k, n := range [...]*int64{&t.FullSyncs, &t.Cuts, &t.Rejected, &t.Resumed, &t.SlowFlushes} {
		// Stop reporting a counter once it has not grown for quietPeriod plus twice the mean interval
		// between its increments.
		if *n > 0 && at.Sub(p.longGrewAt[k]) > quietPeriod+2*at.Sub(p.long.older.at)/time.Duration(*n) {
			*n = 0
		}
	}
	if at.Sub(p.longGrewAt[3]) > restartLoopOverAfter { // restarts of replicas count too
		t.Resumed = 0
	}
	if t.FullSyncs > 0 {
		t.SinceFullSync = at.Sub(p.longGrewAt[0])
	}
	base = &p.short.older.value
	t.BadLogins, t.Misled, t.Lonely = i.AuthFailures-base.authFailures, i.ReadOnlyErrors-base.readOnlyErrors, i.NoReplicasErrors-base.noReplicasErrors
	t.OOM = i.OOMErrors - base.oomErrors
	for i, n := range [...]*int64{&t.BadLogins, &t.Misled, &t.Lonely, &t.OOM} {
		if at.Sub(p.shortGrewAt[i]) > quietPeriod {
			*n = 0 // the errors have stopped, so do not report them
		}
	}
	t.DiskFullIn = p.disk.FullIn(at, i.DiskFree)
	return t
}
