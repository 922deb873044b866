package indexes

import (
	"slices"
	"time"
)

// This file keeps writers from creating garbage faster than the indexes collect it.

const (
	// gcFactor is how much garbage collection time each unit of indexing time earns.
	gcFactor = 4
	// gcSlice limits one run of that garbage collection. Writers wait while more than this is owed.
	gcSlice = 8 * time.Millisecond
	// maxGCDebt limits how long writers wait for garbage collection at a time.
	maxGCDebt = time.Second

	// An index may always have minGarbageAllowance bytes of garbage, unless that exceeds
	// maxmemory/garbageAllowanceDivisor.
	minGarbageAllowance, garbageAllowanceDivisor = 16 << 20, 8
)

// gcDebt is the garbage collection time that indexing has earned, and that has not been spent yet.
type gcDebt time.Duration

func (d *gcDebt) add(indexing time.Duration) {
	*d = min(*d+gcFactor*gcDebt(indexing), gcDebt(maxGCDebt))
}

// take removes and returns the time for one run.
func (d *gcDebt) take() time.Duration {
	slice := min(*d, gcDebt(gcSlice))
	*d -= slice
	return time.Duration(slice)
}

// forgive drops the part that would make writers wait.
func (d *gcDebt) forgive() { *d = min(*d, gcDebt(gcSlice)) }

func (d *gcDebt) isOverdue() bool { return *d > gcDebt(gcSlice) }

// garbageAllowance returns how many bytes of garbage an index may have before writers wait for its collection.
func garbageAllowance(liveBytes int64, maxMemory uint64) int64 {
	allowance := max(liveBytes, minGarbageAllowance)
	if maxMemory == 0 {
		return allowance
	}
	return min(allowance, int64(maxMemory/garbageAllowanceDivisor))
}

// Throttled reports whether writers must wait for garbage collection. The wait is proportional to the time that
// their documents took to index, so a mass deletion or expiry does not block them for a whole cycle.
func (s *Set) Throttled() bool { return s.gcDebt.isOverdue() }

// hasGCWork reports whether stepGC has anything to do for an index.
func (s *Set) hasGCWork(ix *index) bool { return ix.Dirty() || s.canCompact(ix) }

// isOutpaced reports whether the garbage collection of an index has fallen behind.
func (s *Set) isOutpaced(ix *index) bool {
	garbage, live := ix.GarbageAndLive()
	return garbage > garbageAllowance(live, s.cfg.MaxMemory) && s.hasGCWork(ix)
}

// forgiveGCDebt ends the throttling unless an index is outpaced.
func (s *Set) forgiveGCDebt() {
	if s.Throttled() && (s.host.Loading() || !slices.ContainsFunc(s.all, s.isOutpaced)) {
		s.gcDebt.forgive()
	}
}

// payGCDebt runs one time slice of the garbage collection that writers wait for.
func (s *Set) payGCDebt() {
	s.forgiveGCDebt()
	if !s.Throttled() {
		return
	}
	more := s.timeSlice(s.gcDebt.take())
	for _, ix := range s.all {
		if s.isOutpaced(ix) {
			s.stepGC(ix, more)
		}
	}
}
