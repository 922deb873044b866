package indexes

import (
	"time"

	"github.com/vedette-ha/vedette/server/search"
)

// Memory returns the bytes used by indexes, dictionaries, queries and cursors.
func (s *Set) Memory() (n int64) {
	n = s.dictionaryBytes + s.queryBytes
	for _, ix := range s.all {
		n += ix.Memory()
	}
	for _, ix := range s.dropped {
		n += ix.Memory()
	}
	return n
}

// Footprint returns the mapped off-heap bytes, whether in use or not, and the Go heap bytes.
func (s *Set) Footprint() (mapped, heap int64) {
	heap = s.dictionaryBytes + s.queryBytes
	for _, list := range [][]*index{s.all, s.dropped} {
		for _, ix := range list {
			m, h := ix.Footprint()
			mapped, heap = mapped+m, heap+h
		}
	}
	return mapped, heap
}

// Reclaim is called while memory exceeds maxmemory. A deleted document's postings remain until garbage
// collection, so Reclaim runs GC briefly and returns an estimate of the further bytes that will be
// freed without eviction. If all is set, it also collects indexes with little garbage.
func (s *Set) Reclaim(all bool) (pending int64) {
	if !s.On() {
		return 0
	}
	s.Follow()
	more := s.timeSlice(s.takeSmallGCDebt())
	for _, ix := range s.all {
		if ix.cursors > 0 && uint64(ix.RetainedMemory()) > s.cfg.MaxMemory/queryMemoryDivisor {
			s.dropRetainingCursors(ix)
		}
		ix.Reclaim(all)
		if s.hasGCWork(ix) {
			s.stepGC(ix, more)
		}
		pending += ix.Reclaim(false)
	}
	for _, ix := range s.dropped {
		pending += ix.Memory()
	}
	return pending
}

// gcTime records the time spent garbage-collecting an index.
type gcTime struct{ total, lastCycle, thisCycle time.Duration }

// canCompact reports whether an index needs compaction and is up to date with the keyspace.
func (s *Set) canCompact(ix *index) bool { return !ix.scanning && !s.Behind() && ix.Compacting() }

// stepGC runs one time slice of garbage collection or compaction.
func (s *Set) stepGC(ix *index, more func() bool) {
	t, began, cycles := &ix.gcTime, s.host.Mono(), ix.Collected.Cycles
	if s.canCompact(ix) {
		ix.Compact(more, func(key []byte) *search.Document {
			if e, exists := s.space.DB(DB).Stored(key); exists && s.readDocument(ix, e) {
				return &s.doc
			}
			return nil
		})
	} else {
		ix.Clean(more)
	}
	took := s.host.Mono() - began
	if t.total, t.thisCycle = t.total+took, t.thisCycle+took; ix.Collected.Cycles != cycles {
		t.lastCycle, t.thisCycle = t.thisCycle, 0
	}
}
