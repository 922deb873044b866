package search

import "bytes"

// Cleaning frees pieces of pages, which stay mapped, and of frames, which stay counted. When most of an index
// is such waste, its documents are indexed again into a second one, which then replaces it. Queries use the
// first until then, and writes go to both.
type compaction struct {
	into        *Index // nil: there is none
	next, until uint32 // versions that are left to copy
}

// minWaste is the least number of bytes that a compaction must gain. An index maps up to two pages ahead.
const minWaste, minWasteMapped = 512 << 10, 3 << 20

// fragmented reports whether a compaction would pay: it would return two thirds of the memory to the system,
// or, under pressure, a third of what counts for maxmemory.
func (ix *Index) fragmented(pressure bool) bool {
	if int(ix.docs.next) <= ix.docs.live+ix.docs.live/2 || ix.Dirty() || len(ix.versions.snapshots) > 0 {
		return false
	}
	mapped, heap := ix.Footprint()
	needed := ix.mem.payload + heap
	return mapped-ix.mem.payload > max(2*needed, minWasteMapped) || pressure && ix.mem.used-ix.mem.payload > max(needed/2, minWaste)
}

// Compacting reports whether there is work for [Index.Compact].
func (ix *Index) Compacting() bool {
	if c := &ix.compaction; c.into != nil {
		return c.next < c.until || len(ix.versions.snapshots) == 0
	}
	return ix.fragmented(false)
}

func (ix *Index) beginCompaction() {
	ix.compaction = compaction{into: NewIndex(ix.Definition), until: ix.docs.next}
}

// StopCompaction abandons a compaction, if there is one.
func (ix *Index) StopCompaction() {
	if c := &ix.compaction; c.into != nil {
		c.into.Close()
		*c = compaction{}
	}
}

// Compact works until more returns false. read returns the document that was last put for a key, or nil if it
// is gone.
func (ix *Index) Compact(more func() bool, read func(key []byte) *Document) {
	c := &ix.compaction
	if c.into == nil {
		ix.beginCompaction()
	}
	for c.next = ix.docs.after(c.next, c.until); c.next < c.until; {
		if key := bytes.Clone(ix.docs.key(c.next)); ix.current(c.next) {
			if doc := read(key); doc != nil {
				_ = c.into.Put(key, doc) // it has succeeded before
			}
		}
		c.into.Link(more)
		if c.next = ix.docs.after(c.next+1, c.until); !more() {
			return
		}
	}
	if len(ix.versions.snapshots) > 0 {
		return
	}
	into := c.into
	into.Failures, into.closed = ix.Failures, ix.closed+1
	into.Collected = Collected{ix.Collected.Cycles + 1, ix.Collected.Bytes + max(ix.listMemory()-into.listMemory(), 0)}
	ix.mem.close()
	*ix = *into
}
