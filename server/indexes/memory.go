package indexes

import (
	"time"

	"github.com/vedette-ha/vedette/server/search"
)

// Memory is what the indexes, dictionaries, queries and cursors take, in bytes.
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

// Footprint returns the bytes that are mapped outside the Go heap, used or not, and those on it.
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

// Above maxmemory, each unit of time spent indexing is followed by cleaningFactor units of cleaning, so that
// writers cannot outrun it.
const cleaningFactor, maxCleaningDebt = 4, 8 * time.Millisecond

// Reclaim is called while memory exceeds maxmemory. The postings of a deleted document remain until its index is
// cleaned, so Reclaim cleans for a while, and estimates how many more bytes will be freed without evicting a
// key. With all, it cleans indexes that have little to gain, too.
func (s *Set) Reclaim(all bool) (pending int64) {
	if !s.On() {
		return 0
	}
	s.Follow()
	more := s.within(s.cleaningDebt)
	s.cleaningDebt = 0
	for _, ix := range s.all {
		if ix.cursors > 0 && uint64(ix.RetainedMemory()) > s.cfg.MaxMemory/rowShare {
			s.dropRetainingCursors(ix)
		}
		if ix.Reclaim(all); ix.Dirty() || s.compacts(ix) {
			s.clean(ix, more)
		}
		pending += ix.Reclaim(false)
	}
	for _, ix := range s.dropped {
		pending += ix.Memory()
	}
	return pending
}

// cleaningTime is the time that cleaning an index has taken.
type cleaningTime struct{ total, lastCycle, thisCycle time.Duration }

// compacts reports whether an index needs compaction, and reflects its keys closely enough for that.
func (s *Set) compacts(ix *index) bool { return !ix.scans && !s.Behind() && ix.Compacting() }

// clean does a slice of cleaning or compaction.
func (s *Set) clean(ix *index, more func() bool) {
	t, began, cycles := &ix.cleaning, s.host.Mono(), ix.Collected.Cycles
	if s.compacts(ix) {
		ix.Compact(more, func(key []byte) *search.Document {
			if e, there := s.space.DB(DB).Stored(key); there && s.readDocument(ix, e) {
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
