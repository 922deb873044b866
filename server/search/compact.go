package search

import "bytes"

// compaction tracks an online rebuild that undoes fragmentation. GC leaves partly used pages mapped and
// partly used slabs counted as used memory. When most of an index is such waste, its documents are
// reindexed into a second index, which then replaces it. Until then, queries read the old index and
// writes go to both.
type compaction struct {
	target      *Index // nil if no compaction is running
	next, until uint32 // range of document IDs left to copy
}

// A compaction must save at least minWaste used bytes or minWasteMapped mapped bytes. The latter is
// larger because an index maps up to two pages before it needs them.
const minWaste, minWasteMapped = 512 << 10, 3 << 20

// fragmented reports whether compaction is worthwhile: it would return two thirds of the memory to the
// OS or, under memory pressure, free a third of the memory counted against maxmemory.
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
	if c := &ix.compaction; c.target != nil {
		return c.next < c.until || len(ix.versions.snapshots) == 0
	}
	return ix.fragmented(false)
}

func (ix *Index) beginCompaction() {
	ix.compaction = compaction{target: NewIndex(ix.Definition), until: ix.docs.next}
}

// StopCompaction abandons a compaction, if there is one.
func (ix *Index) StopCompaction() {
	if c := &ix.compaction; c.target != nil {
		c.target.Close()
		*c = compaction{}
	}
}

// Compact advances the compaction until more returns false. read must return the document last indexed
// under a key, or nil if the key no longer exists.
func (ix *Index) Compact(more func() bool, read func(key []byte) *Document) {
	c := &ix.compaction
	if c.target == nil {
		ix.beginCompaction()
	}
	for c.next = ix.docs.nextLive(c.next, c.until); c.next < c.until; {
		if key := bytes.Clone(ix.docs.key(c.next)); ix.current(c.next) {
			if doc := read(key); doc != nil {
				_ = c.target.Put(key, doc) // ignore the error: the old index already accepted doc
			}
		}
		c.target.Link(more)
		if c.next = ix.docs.nextLive(c.next+1, c.until); !more() {
			return
		}
	}
	if len(ix.versions.snapshots) > 0 {
		return
	}
	target := c.target
	target.Failures, target.epoch = ix.Failures, ix.epoch+1
	target.Collected = Collected{ix.Collected.Cycles + 1, ix.Collected.Bytes + max(ix.listMemory()-target.listMemory(), 0)}
	ix.mem.close()
	*ix = *target
}
