package quorum

import (
	"slices"
	"time"
)

// StoreHealth is how writing to the store goes, for metrics.
type StoreHealth struct {
	Free    int64 // bytes on its disk; -1: unknown
	Writes  uint64
	Took    time.Duration      // all of them together
	Buckets map[float64]uint64 // how many took at most as many seconds
	Stalled time.Duration      // how long the oldest unfinished write has taken so far
}

// StoreHealth reads the counters of the writes.
func (q *Quorum) StoreHealth() StoreHealth {
	w := &q.cfg.Store.writes
	h := StoreHealth{Free: -1, Stalled: w.stalled(), Buckets: map[float64]uint64{}}
	if free := q.room.free.Load(); free > 0 || q.room.full.Load() {
		h.Free = int64(free)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	h.Writes, h.Took = w.took.count, w.took.sum
	var seen uint64
	for i, n := range w.took.buckets {
		seen += n
		h.Buckets[(shortestWrite << i).Seconds()] = seen
	}
	return h
}

const (
	slowWrite  = 200 * time.Millisecond // two fsyncs
	slowExpiry = time.Hour              // an idle sentinel does not notice that its disk has recovered
)

// SlowWrites returns the shortest of the last three writes if all were slow, and otherwise 0.
func (q *Quorum) SlowWrites() time.Duration {
	w := &q.cfg.Store.writes
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := slices.Min(w.recent[:]); took >= slowWrite && time.Since(w.recentAt) < slowExpiry {
		return took
	}
	return 0
}

// shortestWrite is the first bound of the durations that are told apart. Each is twice the one
// before, up to eight seconds.
const shortestWrite = 250 * time.Microsecond

// durations counts how long something took. The zero value is empty.
type durations struct {
	count   uint64
	sum     time.Duration
	buckets [16]uint64 // by upper bound; what took longer is in none
}

func (d *durations) add(took time.Duration) {
	d.count++
	d.sum += took
	for i := range d.buckets {
		if took <= shortestWrite<<i {
			d.buckets[i]++
			return
		}
	}
}
