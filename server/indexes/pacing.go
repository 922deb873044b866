package indexes

import (
	"slices"
	"time"
)

// This file keeps writers from creating garbage faster than the indexes collect it. Indexing adds to
// Set.gcDebt, and garbage collection pays it. The debt exceeds gcSlice only while an index is outpaced.

const (
	// gcFactor is how much garbage collection time each unit of indexing time adds to the debt.
	gcFactor = 4
	// gcSlice limits one payment. Writers wait while more than this is owed.
	gcSlice = 8 * time.Millisecond

	// An index may always have minGarbageAllowance bytes of garbage, unless that exceeds
	// maxmemory/garbageAllowanceDivisor.
	minGarbageAllowance, garbageAllowanceDivisor = 16 << 20, 8
)

// garbageAllowance returns how many bytes of garbage an index may have before writers wait for its collection.
func garbageAllowance(liveBytes int64, maxMemory uint64) int64 {
	allowance := max(liveBytes, minGarbageAllowance)
	if maxMemory == 0 {
		return allowance
	}
	return min(allowance, int64(maxMemory/garbageAllowanceDivisor))
}

// Throttled reports whether writers must wait for garbage collection. The wait is proportional to the time that
// their documents took to index, so a mass deletion or expiry does not block them for a whole cycle. It is false
// on a replica, whose clients do not create the garbage.
func (s *Set) Throttled() bool { return s.gcIsOverdue() && !s.passive }

func (s *Set) gcIsOverdue() bool { return s.gcDebt > gcSlice }

// hasGCWork reports whether stepGC has anything to do for an index.
func (s *Set) hasGCWork(ix *index) bool { return ix.Dirty() || s.canCompact(ix) }

// isOutpaced reports whether the garbage collection of an index has fallen behind.
func (s *Set) isOutpaced(ix *index) bool {
	garbage, live := ix.GarbageAndLive()
	return garbage > garbageAllowance(live, s.cfg.MaxMemory) && s.hasGCWork(ix)
}

// limitGCDebt drops the overdue part of the debt, unless an index is outpaced.
func (s *Set) limitGCDebt() {
	if s.gcIsOverdue() && (s.host.Loading() || !slices.ContainsFunc(s.all, s.isOutpaced)) {
		s.gcDebt = gcSlice
	}
}

// takeSmallGCDebt clears and returns a debt that is not overdue. The event loop pays a larger one in slices.
func (s *Set) takeSmallGCDebt() time.Duration {
	if s.gcIsOverdue() {
		return 0
	}
	debt := s.gcDebt
	s.gcDebt = 0
	return debt
}

// payOverdueGCDebt runs one time slice of the garbage collection that writers wait for.
func (s *Set) payOverdueGCDebt() {
	s.limitGCDebt()
	if !s.gcIsOverdue() {
		return
	}
	began, more := s.host.Mono(), s.timeSlice(gcSlice)
	for _, ix := range s.all {
		if s.isOutpaced(ix) {
			s.stepGC(ix, more)
		}
	}
	s.gcDebt = max(s.gcDebt-(s.host.Mono()-began), 0)
}
