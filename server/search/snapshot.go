package search

import (
	"bytes"
	"slices"
)

// A Snapshot lets an incremental search see each document exactly once despite updates between steps.
// An update assigns a new ID, which the search ignores, so the index retains the superseded version
// until no snapshot can see it. Deleted documents are not retained.
type Snapshot struct {
	// Hidden, if not nil, reports whether an indexed key must be excluded from the results.
	Hidden func(key []byte) bool

	ix       *Index
	epoch    int
	open     bool
	until    uint32   // first ID not visible to the snapshot
	retained []uint32 // IDs of old document versions kept for this snapshot
}

// versions tracks an index's open snapshots and the old versions they retain.
type versions struct {
	snapshots []*Snapshot
	successor map[uint32]uint32 // maps each retained ID to the ID that replaced it
	// orphans holds old document versions from closed snapshots. Clean passes them to another snapshot
	// or removes them.
	orphans [][]uint32
}

func (v *versions) memory() int64 { return int64(len(v.successor)) * 24 }

// Snapshot returns a snapshot for [Order.Snapshot]. It takes effect with the first step of a search, and
// must be closed.
func (ix *Index) Snapshot() *Snapshot {
	s := &Snapshot{ix: ix, epoch: ix.epoch}
	ix.versions.snapshots = append(ix.versions.snapshots, s)
	return s
}

// Valid reports whether the index has been neither closed nor reset since the snapshot was created.
func (s *Snapshot) Valid() bool { return s.ix.epoch == s.epoch }

// Close releases the snapshot. It is idempotent.
func (s *Snapshot) Close() {
	v := &s.ix.versions
	if i := slices.Index(v.snapshots, s); i >= 0 {
		if v.snapshots = slices.Delete(v.snapshots, i, i+1); s.retained != nil {
			v.orphans, s.retained = append(v.orphans, s.retained), nil
		}
	}
}

// Retains reports whether the snapshot keeps superseded versions in memory.
func (s *Snapshot) Retains() bool { return len(s.retained) > 0 }

// RetainedMemory estimates the bytes of old document versions that are kept for snapshots.
func (ix *Index) RetainedMemory() int64 {
	n := len(ix.versions.successor)
	if n == 0 {
		return 0
	}
	return ix.Memory() / int64(n+ix.docs.live) * int64(n)
}

// limit returns the first document ID that is too new for a search to see. s may be nil.
func (s *Snapshot) limit(ix *Index) uint32 {
	if s == nil {
		return ix.docs.next
	}
	if !s.open {
		s.open, s.until = true, ix.docs.next
	}
	return s.until
}

// retain reports whether an open snapshot can see document ID n, which successor replaces. If so, n is
// kept until that snapshot is closed.
func (v *versions) retain(n, successor uint32) bool {
	for _, s := range v.snapshots {
		if n < s.until && s.until <= successor {
			if s.retained = append(s.retained, n); v.successor == nil {
				v.successor = map[uint32]uint32{}
			}
			v.successor[n] = successor
			return true
		}
	}
	return false
}

// releaseOrphans removes the superseded versions that no snapshot sees any more.
func (ix *Index) releaseOrphans(more func() bool) (done bool) {
	for v := &ix.versions; len(v.orphans) > 0; {
		n := v.orphans[0][0]
		if v.orphans[0] = v.orphans[0][1:]; len(v.orphans[0]) == 0 {
			v.orphans = slices.Delete(v.orphans, 0, 1)
		}
		if !v.retain(n, v.successor[n]) {
			if delete(v.successor, n); len(v.successor) == 0 {
				v.successor = nil
			}
			ix.remove(n)
			ix.dropDetachedVectors()
		}
		if !more() {
			return false
		}
	}
	return true
}

// current reports whether n is the latest version of an indexed document.
func (ix *Index) current(n uint32) bool {
	return ix.docs.alive(n) && (ix.versions.successor == nil || ix.versions.successor[n] == 0)
}

// restricted reports whether the search may have to exclude live documents that match the query, so
// that each match must be checked individually.
func (s *Search) restricted() bool {
	return s.ix.expiry != nil || s.o.Keys != nil || s.ix.versions.successor != nil || s.o.Snapshot != nil && s.o.Snapshot.Hidden != nil
}

// visible reports whether live document ID n is visible in the search's snapshot.
func (s *Search) visible(n uint32) bool {
	if all := s.ix.versions.successor; all != nil {
		if next := all[n]; next != 0 && (next < s.plan.until || !s.ix.Has(bytes.Clone(s.ix.docs.key(n)))) {
			return false
		}
	}
	return s.o.Snapshot == nil || s.o.Snapshot.Hidden == nil || !s.o.Snapshot.Hidden(s.ix.docs.key(n))
}
