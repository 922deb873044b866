package raftstore

import (
	"slices"
	"sync/atomic"
	"time"
)

const (
	// StallLimit is how much longer than expected a write may take before it counts as stalled. It equals the
	// default election timeout.
	StallLimit = 500 * time.Millisecond
	// WritesPerTimeout is how many sequential writes a timeout allows for: the leader's and a
	// follower's, each queued behind another one.
	WritesPerTimeout = 4
)

// Fault describes a write fault of the Raft store.
type Fault struct {
	Kind string // Failing, Stalled, Full, or empty
	Text string // error message
}

// Kinds of [Fault].
const (
	Failing = "failing" // writes fail: the disk is full, or broken
	Stalled = "stalled" // a write is hanging
	Full    = "full"    // the disk is full, and no write has failed yet
)

// Stops reports whether the fault prevents the sentinel from taking part in consensus.
func (t Fault) Stops() bool { return t.Kind == Failing || t.Kind == Stalled }

// Fault returns the current fault of the Raft store, if any.
func (s *Store) Fault() Fault {
	t := s.Writes.fault()
	if err := s.Lost(); t.Kind == "" && err != nil {
		return Fault{Failing, err.Error()}
	}
	if t.Kind == "" && s.diskSpace.full.Load() {
		return Fault{Full, "less than 64 KiB are free"}
	}
	return t
}

// fault reports failing or stalled writes, or returns the zero value.
func (w *WriteMonitor) fault() Fault {
	if err := w.Failure(); err != nil {
		return Fault{Failing, err.Error()}
	}
	if w.Stalled() > StallLimit+WritesPerTimeout*w.Latency() {
		return Fault{Kind: Stalled}
	}
	return Fault{}
}

// minFreeBytes is the free space below which the disk counts as full. It fits a few Raft entries, or
// one with many masters.
const minFreeBytes = 64 << 10

// diskSpace tracks free space, to detect a full disk before a write fails.
type diskSpace struct {
	full     atomic.Bool
	free     atomic.Uint64 // bytes at the last check; 0 if unknown or none
	checking atomic.Bool   // a check is in progress and may be hung
}

// CheckDiskSpace refreshes the free space in the background, and passes it to report unless that is nil.
func (s *Store) CheckDiskSpace(report func(free int64)) {
	free := s.free
	if free == nil || s.diskSpace.checking.Swap(true) {
		return
	}
	go func() { // not awaited, because a hung disk would block shutdown
		defer s.diskSpace.checking.Store(false)
		bytes, known := free()
		s.diskSpace.full.Store(known && bytes < minFreeBytes)
		s.diskSpace.free.Store(bytes)
		if known && report != nil {
			report(int64(bytes))
		}
	}()
}

// Health holds the write metrics of the Raft store.
type Health struct {
	Free    int64 // free disk space in bytes; -1 if unknown
	Writes  uint64
	Took    time.Duration      // total duration of all writes
	Buckets map[float64]uint64 // cumulative write counts by upper bound in seconds
	Stalled time.Duration      // age of the oldest unfinished write
}

// Health returns the current write metrics.
func (s *Store) Health() Health {
	w := &s.Writes
	h := Health{Free: -1, Stalled: w.Stalled(), Buckets: map[float64]uint64{}}
	if free := s.diskSpace.free.Load(); free > 0 || s.diskSpace.full.Load() {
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

// SlowWrite is the latency from which a write, which includes two fsyncs, counts as slow.
const SlowWrite = 200 * time.Millisecond

// SlowWrites returns the shortest of the last three writes if all were slow, and otherwise 0.
func (s *Store) SlowWrites() time.Duration {
	w := &s.Writes
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := slices.Min(w.recent[:]); took >= SlowWrite {
		return took
	}
	return 0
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
