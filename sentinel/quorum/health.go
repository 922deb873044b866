package quorum

import (
	"slices"
	"time"
)

// StoreHealth holds the write metrics of the Raft store.
type StoreHealth struct {
	Free    int64 // free disk space in bytes; -1 if unknown
	Writes  uint64
	Took    time.Duration      // total duration of all writes
	Buckets map[float64]uint64 // cumulative write counts by upper bound in seconds
	Stalled time.Duration      // age of the oldest unfinished write
}

// StoreHealth returns the current write metrics.
func (q *Quorum) StoreHealth() StoreHealth {
	w := &q.cfg.Store.writes
	h := StoreHealth{Free: -1, Stalled: w.stalled(), Buckets: map[float64]uint64{}}
	if free := q.diskSpace.free.Load(); free > 0 || q.diskSpace.full.Load() {
		h.Free = int64(free)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	h.Writes, h.Took = w.latencies.count, w.latencies.sum
	var seen uint64
	for i, n := range w.latencies.buckets {
		seen += n
		h.Buckets[(firstBucketBound << i).Seconds()] = seen
	}
	return h
}

const (
	slowWrite = 200 * time.Millisecond // one write includes two fsyncs
	// slowRecheckInterval is how long a slow disk may be idle before it is measured again.
	slowRecheckInterval = 10 * time.Second
)

// SlowWrites returns the shortest of the last three writes if all were slow, and otherwise 0.
func (q *Quorum) SlowWrites() time.Duration {
	w := &q.cfg.Store.writes
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := slices.Min(w.recent[:]); took >= slowWrite {
		return took
	}
	return 0
}

// recheckSlowDisk rewrites the metadata if the disk was slow and has been idle since. Otherwise an idle
// sentinel would never notice that the disk has recovered.
func (q *Quorum) recheckSlowDisk() {
	if q.SlowWrites() == 0 || q.cfg.Store.writes.idleFor() < slowRecheckInterval || q.failingOver() || !q.lockStore() {
		return
	}
	defer q.unlockStore()
	_ = q.updateMeta(func(*storeMeta) error { return nil }) // the event loop reports faults of the Raft store
}

// firstBucketBound is the upper bound of the first histogram bucket. Bounds double up to about eight
// seconds.
const firstBucketBound = 250 * time.Microsecond

// histogram is a latency histogram with exponential buckets. The zero value is empty.
type histogram struct {
	count   uint64
	sum     time.Duration
	buckets [16]uint64 // not cumulative; samples above the last bound are in no bucket
}

func (d *histogram) add(took time.Duration) {
	d.count++
	d.sum += took
	for i := range d.buckets {
		if took <= firstBucketBound<<i {
			d.buckets[i]++
			return
		}
	}
}
