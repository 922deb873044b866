package search

import (
	"cmp"
	"encoding/binary"
)

// gcState tracks an incremental garbage collection (GC) cycle, which removes dead documents from all
// posting lists.
type gcState struct {
	active       bool
	dead         int     // deleted or replaced documents at the start of the cycle
	deadLength   float64 // total length of the documents counted in dead
	deadPostings float64 // their total number of postings
	freed        int64   // bytes freed so far
	work         int     // lists and blocks processed since the last time check
	bucket       uint32  // current bucket of the term hash table
	slot         int     // current slot in that bucket
	term         uint32  // reference of the term in that slot
	field, span  int     // position in the numeric indexes
	from         uint32  // document ID at which to resume the current list
}

// Collected holds cumulative garbage collection statistics.
type Collected struct {
	Cycles int
	Bytes  int64
}

const (
	// GC starts when this fraction of the index belongs to deleted or replaced documents. Below
	// maxmemory a low threshold would waste CPU; at maxmemory a high one would evict keys to make room
	// for garbage.
	gcDeadRatio, gcDeadRatioUnderPressure = 1.0 / 3, 1.0 / 8
	// minGarbage is the garbage size in bytes that justifies a GC cycle even with few dead documents.
	minGarbage = 256 << 10
)

// deadRatio estimates the fraction of posting data that belongs to deleted or replaced documents.
func (ix *Index) deadRatio() float64 {
	d := ix.docs
	if d.dead == 0 {
		return 0
	}
	byCount := float64(d.dead) / float64(d.dead+d.live)
	byLength := d.deadLength / max(d.deadLength+d.length, 1)
	byPostings := d.deadPostings / max(d.deadPostings+d.livePostings, 1)
	return max(byCount, byLength, byPostings)
}

// garbage estimates how many bytes a GC cycle would free.
func (ix *Index) garbage() int64 { return int64(ix.deadRatio() * float64(ix.listMemory())) }

// GarbageAndLive estimates how many bytes of the posting lists belong to dead and to live documents.
func (ix *Index) GarbageAndLive() (garbage, live int64) {
	garbage = ix.garbage()
	return garbage, ix.listMemory() - garbage
}

func (ix *Index) listMemory() int64 { return ix.mem.used + ix.terms.heapBytes() }

// Dirty reports whether [Index.Clean] has work to do.
func (ix *Index) Dirty() bool { return len(ix.versions.orphans) > 0 || ix.listsDirty() }

func (ix *Index) listsDirty() bool {
	return ix.gc.active || ix.deadRatio() > gcDeadRatio && (ix.docs.dead > pageDocs || ix.garbage() > minGarbage)
}

// Reclaim starts GC or compaction early under memory pressure. If all is set, a single dead document is
// enough to start GC. It returns an estimate of the bytes that [Index.Clean] and [Index.Compact] will
// free.
func (ix *Index) Reclaim(all bool) (pending int64) {
	if ix.compaction.target == nil && ix.fragmented(true) {
		ix.beginCompaction()
	}
	// A running compaction will free its temporary second index, fragmented space and garbage.
	if into := ix.compaction.target; into != nil {
		return into.Memory() + ix.mem.used - ix.mem.payload + ix.garbage()
	}
	if ratio := ix.deadRatio(); !ix.gc.active && (ratio > gcDeadRatioUnderPressure || all && ratio > 0) {
		ix.startGC()
	}
	if len(ix.versions.orphans) > 0 {
		pending = ix.RetainedMemory()
	}
	if !ix.gc.active {
		return pending
	}
	return pending + max(int64(ix.deadRatio()*float64(ix.listMemory()+ix.gc.freed))-ix.gc.freed, 0)
}

func (ix *Index) startGC() {
	ix.gc = gcState{active: true, dead: ix.docs.dead, deadLength: ix.docs.deadLength, deadPostings: ix.docs.deadPostings}
}

// resetIfEmpty frees all memory of an index with no documents or snapshots, and reports whether it did.
func (ix *Index) resetIfEmpty() bool {
	if ix.docs.live > 0 || len(ix.versions.snapshots) > 0 {
		return false
	}
	failures, collected, before := ix.Failures, ix.Collected, ix.Memory()
	ix.Reset()
	ix.Failures, ix.Collected = failures, Collected{collected.Cycles + 1, collected.Bytes + max(before-ix.Memory(), 0)}
	return true
}

// Worn reports whether document IDs are nearly exhausted, in which case the index must be rebuilt.
func (ix *Index) Worn() bool { return ix.docs.next >= noDoc-2*pageDocs }

// Sparse reports whether pages with few live documents waste significant memory. It returns false while
// snapshots are open, because the pages cannot be freed then.
func (ix *Index) Sparse() bool {
	return ix.docs.pagesInUse > 4*(ix.docs.live/pageDocs)+64 && len(ix.versions.snapshots) == 0
}

// A page with at most maxSparsePageDocs live documents counts as sparse.
const maxSparsePageDocs = pageDocs / 4

// Lonely visits the keys in the next page of document IDs that has few live documents. The caller
// reindexes them, which gives them consecutive new IDs and frees the page.
func (ix *Index) Lonely(visit func(key []byte)) {
	for examined := 0; examined < len(ix.docs.keys.pages); examined++ {
		if ix.sparseCursor++; ix.sparseCursor >= len(ix.docs.keys.pages)-1 {
			ix.sparseCursor = 0
		}
		from := uint32(ix.sparseCursor) << docsShift
		if ix.docs.keys.pages[ix.sparseCursor] == 0 || ix.docs.counts[ix.sparseCursor] > maxSparsePageDocs {
			continue
		}
		for n := ix.docs.nextLive(from, from+pageDocs); n < from+pageDocs; n = ix.docs.nextLive(n+1, from+pageDocs) {
			visit(ix.docs.key(n))
		}
		return
	}
}

// Clean garbage-collects dead documents from the posting lists until it finishes or more returns false.
// It reports whether work remains.
func (ix *Index) Clean(more func() bool) (unfinished bool) {
	if ix.changes++; ix.resetIfEmpty() {
		return false
	}
	if len(ix.versions.orphans) > 0 {
		return !ix.releaseOrphans(more) || ix.listsDirty()
	}
	c, before := &ix.gc, ix.listMemory()
	if !c.active {
		ix.startGC()
	}
	defer func() {
		freed := max(before-ix.listMemory(), 0)
		c.freed += freed
		ix.Collected.Bytes += freed
	}()
	for ix.cleanNext() {
		if c.work++; c.work >= gcBatchBlocks {
			if c.work = 0; !more() {
				return true
			}
		}
	}
	ix.docs.dead -= c.dead
	ix.docs.deadLength -= c.deadLength
	ix.docs.deadPostings -= c.deadPostings
	ix.Collected.Cycles++
	c.active = false
	return false
}

// cleanNext garbage-collects the next term or numeric bucket; a long list takes several calls. It
// returns false at the end of the cycle.
func (ix *Index) cleanNext() bool {
	c, t := &ix.gc, &ix.terms.byName
	for ; c.bucket < t.buckets; c.bucket, c.slot = c.bucket+1, 0 {
		if ref, ok := t.entry(c.bucket, c.slot); ok {
			ix.cleanTerm(ref)
			return true
		}
	}
	for ; c.field < len(ix.numbers); c.field, c.span = c.field+1, 0 {
		if col := ix.numbers[c.field]; col != nil && c.span < len(col.buckets) {
			if ix.cleanList(&col.buckets[c.span].list, false, docsOnly) {
				c.span++
			}
			return true
		}
	}
	return false
}

// cleanTerm starts or resumes garbage collection of a term's posting list, and removes the term once it
// is unused.
func (ix *Index) cleanTerm(ref uint32) {
	c, e := &ix.gc, ix.terms.at(ref)
	if c.term != ref { // the hash bucket entry now holds a different term
		c.term, c.from = ref, 0
	}
	k := termKind(e.fieldKind & 3)
	delete(ix.frequencies.byTerm, ref)
	if !ix.cleanList(&e.postingList, k <= kindStem, ix.detailOf(k)) {
		return
	}
	if e.docs > 0 || k == kindStem && *ix.terms.stemRefCount(ref) > 0 {
		c.slot++
		return
	}
	s := e.stem
	ix.terms.remove(ref) // another term takes its position in the hash bucket
	if s == 0 {
		return
	}
	if ix.terms.at(s).stem == ref {
		ix.terms.at(s).stem = 0
	}
	if *ix.terms.stemRefCount(s)--; *ix.terms.stemRefCount(s) == 0 && ix.terms.at(s).docs == 0 {
		ix.terms.remove(s)
		// Removing the stem may have reordered this hash bucket, so rescan the bucket.
		c.slot = 0
	}
}

// gcBatchBlocks is the number of blocks that GC processes without yielding.
const gcBatchBlocks = 16

// cleanList removes dead documents from the next batch of blocks and reports whether it reached the end
// of the list. The last posting is kept unless it is the only one, because the next posting is
// delta-encoded against it.
func (ix *Index) cleanList(l *postingList, isWord bool, d detail) (done bool) {
	prev, ref := uint32(0), l.first
	for ref != 0 && ix.mem.block(ref).first < ix.gc.from {
		prev, ref = ref, ix.mem.nextBlock(l, ref)
	}
	for n := 0; ref != 0; n++ {
		if n == gcBatchBlocks {
			ix.gc.from = ix.mem.block(ref).first
			return false
		}
		ix.gc.work++
		docs := 0
		first := uint32(0)
		if isWord {
			first, docs = ix.filterWordBlock(l, ref, d)
		} else {
			first, docs = ix.filterDocBlock(l, ref)
		}
		next := ix.mem.nextBlock(l, ref)
		if newRef := ix.mem.replaceBlock(l, prev, ref, first, docs, ix.posting); newRef != 0 {
			prev = newRef
		}
		ref = next
	}
	ix.gc.from = 0
	if l.docs == 1 && !ix.docs.alive(l.lastDoc) {
		if isWord {
			r := ix.mem.readPostings(l, d)
			ix.mem.subtractPositionStats(&r)
		}
		ix.mem.freeList(l)
	}
	return true
}

// retainPosting reports whether doc stays in the list. If not, it decrements the posting counts.
func (ix *Index) retainPosting(l *postingList, doc uint32) bool {
	if doc == l.lastDoc || ix.docs.alive(doc) {
		return true
	}
	l.docs--
	ix.mem.postings--
	return false
}

// filterDocBlock re-encodes a block into ix.posting without its dead documents. It returns the first
// remaining ID and the number of remaining postings.
func (ix *Index) filterDocBlock(l *postingList, ref uint32) (first uint32, docs int) {
	r := docReader{blockCursor: blockCursor{m: ix.mem}}
	last := uint32(0)
	ix.posting = ix.posting[:0]
	for r.enter(ref); r.doc != noDoc; r.seek(r.doc + 1) {
		if !ix.retainPosting(l, r.doc) {
			continue
		}
		if docs++; docs == 1 {
			first = r.doc
		} else {
			ix.posting = binary.AppendUvarint(ix.posting, uint64(r.doc-last))
		}
		last = r.doc
	}
	return first, docs
}

// filterWordBlock is like filterDocBlock for a word's posting list.
func (ix *Index) filterWordBlock(l *postingList, ref uint32, d detail) (first uint32, docs int) {
	r := postingReader{blockCursor: blockCursor{m: ix.mem}, detail: d}
	w := bitWriter{data: ix.posting[:0]}
	last := uint32(0)
	for r.enter(ref); r.doc != noDoc; r.seek(r.doc + 1) {
		if !ix.retainPosting(l, r.doc) {
			ix.mem.subtractPositionStats(&r)
			continue
		}
		if docs++; docs == 1 {
			first = r.doc
		} else {
			w.putGolomb(r.doc-last-1, r.gapBits)
		}
		last = r.doc
		ix.positions = r.appendPositions(ix.positions[:0])
		w.putDetails(d, r.codeParams, int(r.freq()), ix.positions)
	}
	ix.posting = w.finish()
	return first, docs
}

// replaceBlock replaces a block's postings with data, which must not be larger. It returns the block's
// new reference, or 0 if the block became empty and was freed. prev is the preceding block.
func (m *arena) replaceBlock(l *postingList, prev, ref, first uint32, docs int, data []byte) (newRef uint32) {
	b, next := *m.block(ref), m.nextBlock(l, ref)
	oldSize, newSize := blockHeaderSize+int(b.used), blockHeaderSize+len(data)
	if docs > 0 {
		if newRef = ref; allocSize(newSize) < allocSize(oldSize) {
			newRef, _ = m.allocNoZero(newSize)
		}
		b.first, b.used = first, uint16(len(data))
		*m.block(newRef) = b
		copy(m.bytes(newRef, newSize)[blockHeaderSize:], data)
	}
	if newRef == 0 {
		m.blocks--
	}
	if newRef != ref {
		m.release(ref, oldSize)
	}
	if prev == 0 {
		l.first = cmp.Or(newRef, next)
	} else {
		m.block(prev).next = cmp.Or(newRef, next)
	}
	switch next {
	case 0:
		l.last = newRef
	case l.last:
		m.block(next).next = cmp.Or(newRef, prev)
	}
	return newRef
}
