package indexes

import "time"

// This file keeps writers from creating garbage faster than the indexes collect it. Indexing a document adds
// to gcAccount.debt, and garbage collection pays it. The debt exceeds gcSlice only while an index is outpaced.

const (
	// gcFactor is how much garbage collection time each unit of indexing time adds to the debt.
	gcFactor = 4
	// gcSlice limits one payment. Writers wait while more than this is owed.
	gcSlice = 8 * time.Millisecond

	// An index may have as much garbage as live postings, or minGarbageAllowance bytes if that is more. All
	// indexes together may have maxmemory/garbageAllowanceDivisor.
	minGarbageAllowance, garbageAllowanceDivisor = 16 << 20, 8
)

// gcAccount tracks the time that indexing owes to garbage collection.
type gcAccount struct {
	debt time.Duration
	paid time.Duration // toward an overdue debt, in the latest Step
}

// garbageUse is the estimated size of posting lists in bytes.
type garbageUse struct {
	garbage, live int64 // of one index
	totalGarbage  int64 // of all indexes
}

// exceedsAllowance reports whether an index has so much garbage that writers should wait for its collection.
func (u garbageUse) exceedsAllowance(maxMemory uint64) bool {
	return u.garbage > max(u.live, minGarbageAllowance) || (maxMemory > 0 && u.totalGarbage > int64(maxMemory/garbageAllowanceDivisor))
}

// Throttled reports whether writers of documents must wait for garbage collection. The wait is proportional to
// the time that the preceding documents took to index. It is false on a replica, where the master's writes
// create the garbage.
func (s *Set) Throttled() bool { return s.gcIsOverdue() && !s.passive }

// GCSlice returns how much time the latest [Set.Step] has given to overdue garbage collection.
func (s *Set) GCSlice() time.Duration { return s.gc.paid }

func (s *Set) gcIsOverdue() bool { return s.gc.debt > gcSlice }

// hasGCWork reports whether stepGC has anything to do for an index.
func (s *Set) hasGCWork(ix *index) bool { return ix.Dirty() || s.canCompact(ix) }

// outpaced returns the indexes whose garbage collection has fallen behind.
func (s *Set) outpaced() (behind []*index) {
	var use garbageUse
	for _, ix := range s.all {
		garbage, _ := ix.GarbageAndLive()
		use.totalGarbage += garbage
	}
	for _, ix := range s.all {
		use.garbage, use.live = ix.GarbageAndLive()
		if use.exceedsAllowance(s.cfg.MaxMemory) && s.hasGCWork(ix) {
			behind = append(behind, ix)
		}
	}
	return behind
}

// limitGCDebt drops the overdue part of the debt, unless an index is outpaced.
func (s *Set) limitGCDebt() {
	if s.gcIsOverdue() && (s.host.Loading() || len(s.outpaced()) == 0) {
		s.gc.debt = gcSlice
	}
}

// takeSmallGCDebt clears and returns a debt that is not overdue. The event loop pays a larger one in slices.
func (s *Set) takeSmallGCDebt() time.Duration {
	if s.gcIsOverdue() {
		return 0
	}
	debt := s.gc.debt
	s.gc.debt = 0
	return debt
}

// payOverdueGCDebt runs one time slice of the garbage collection that writers wait for.
func (s *Set) payOverdueGCDebt() {
	s.gc.paid = 0
	s.limitGCDebt()
	if !s.gcIsOverdue() {
		return
	}
	began, more := s.host.Mono(), s.timeSlice(gcSlice)
	for _, ix := range s.outpaced() {
		s.stepGC(ix, more)
	}
	took := s.host.Mono() - began
	s.gc.debt, s.gc.paid = max(s.gc.debt-took, 0), min(took, gcSlice)
}
