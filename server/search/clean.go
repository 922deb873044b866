package search

import (
	"cmp"
	"encoding/binary"
)

// cleaning is a walk through all lists that takes dead documents out.
type cleaning struct {
	on          bool
	dead        int     // documents that had died when it began
	deadLength  float64 // of those
	freed       int64   // bytes so far
	work        int     // lists and blocks since the last look at the clock
	bucket      uint32  // of terms
	at          int     // in the bucket
	term        uint32  // there
	field, span int     // of numbers
	from        uint32  // document at which the list goes on
}

// Collected is what cleaning has achieved.
type Collected struct {
	Cycles int
	Bytes  int64
}

const (
	// Lists are cleaned when this share of the index is dead. Below maxmemory a low share would waste CPU;
	// at maxmemory a high one would evict keys to make room for garbage.
	routineShare, pressureShare = 1.0 / 3, 1.0 / 8
	// minGarbage is how many bytes are worth a routine cleaning, even if few documents have died.
	minGarbage = 256 << 10
)

// deadShare estimates which part of the lists belongs to dead documents.
func (ix *Index) deadShare() float64 {
	d := ix.docs
	if d.dead == 0 {
		return 0
	}
	return max(float64(d.dead)/float64(d.dead+d.live), d.deadLength/max(d.deadLength+d.length, 1))
}

// garbage estimates how many bytes cleaning would free.
func (ix *Index) garbage() int64 { return int64(ix.deadShare() * float64(ix.listMemory())) }

func (ix *Index) listMemory() int64 { return ix.mem.used + ix.terms.kept() }

// Dirty reports whether there is something for [Index.Clean] to do.
func (ix *Index) Dirty() bool { return len(ix.versions.orphans) > 0 || ix.listsDirty() }

func (ix *Index) listsDirty() bool {
	return ix.clean.on || ix.deadShare() > routineShare && (ix.docs.dead > pageDocs || ix.garbage() > minGarbage)
}

// Reclaim starts cleaning early because memory is short; with all, for any number of dead documents. It
// estimates how many bytes [Index.Clean] and [Index.Compact] are about to free.
func (ix *Index) Reclaim(all bool) (pending int64) {
	if ix.compaction.into == nil && ix.fragmented(true) {
		ix.beginCompaction()
	}
	if into := ix.compaction.into; into != nil { // the copy, and the waste
		return into.Memory() + ix.mem.used - ix.mem.payload + ix.garbage()
	}
	if share := ix.deadShare(); !ix.clean.on && (share > pressureShare || all && share > 0) {
		ix.beginCleaning()
	}
	if len(ix.versions.orphans) > 0 {
		pending = ix.RetainedMemory()
	}
	if !ix.clean.on {
		return pending
	}
	return pending + max(int64(ix.deadShare()*float64(ix.listMemory()+ix.clean.freed))-ix.clean.freed, 0)
}

func (ix *Index) beginCleaning() {
	ix.clean = cleaning{on: true, dead: ix.docs.dead, deadLength: ix.docs.deadLength}
}

// trim frees all memory of an index without documents, and reports whether it did.
func (ix *Index) trim() bool {
	if ix.docs.live > 0 || len(ix.versions.snapshots) > 0 {
		return false
	}
	failures, collected, before := ix.Failures, ix.Collected, ix.Memory()
	ix.Reset()
	ix.Failures, ix.Collected = failures, Collected{collected.Cycles + 1, collected.Bytes + max(before-ix.Memory(), 0)}
	return true
}

// Worn reports whether nearly all document numbers are used up: the index has to be built anew.
func (ix *Index) Worn() bool { return ix.docs.next >= none-2*pageDocs }

// Sparse reports whether much memory is taken by pages in which few documents are alive.
// Nothing can be done about that while snapshots are open.
func (ix *Index) Sparse() bool {
	return ix.docs.inUse > 4*(ix.docs.live/pageDocs)+64 && len(ix.versions.snapshots) == 0
}

// lonely is the most documents alive in a page that is not worth its memory.
const lonely = pageDocs / 4

// Lonely visits the documents of one such page. They are to be indexed again, and get numbers next to
// each other.
func (ix *Index) Lonely(visit func(key []byte)) {
	for looked := 0; looked < len(ix.docs.keys.pages); looked++ {
		if ix.lonely++; ix.lonely >= len(ix.docs.keys.pages)-1 {
			ix.lonely = 0
		}
		from := uint32(ix.lonely) << docsShift
		if ix.docs.keys.pages[ix.lonely] == 0 || ix.docs.counts[ix.lonely] > lonely {
			continue
		}
		for n := ix.docs.after(from, from+pageDocs); n < from+pageDocs; n = ix.docs.after(n+1, from+pageDocs) {
			visit(ix.docs.key(n))
		}
		return
	}
}

// Clean takes dead documents out of the lists, until all are clean (false) or more, which is asked
// now and then, returns false.
func (ix *Index) Clean(more func() bool) (goesOn bool) {
	if ix.changes++; ix.trim() {
		return false
	}
	if len(ix.versions.orphans) > 0 {
		return !ix.releaseOrphans(more) || ix.listsDirty()
	}
	c, before := &ix.clean, ix.listMemory()
	if !c.on {
		ix.beginCleaning()
	}
	defer func() {
		freed := max(before-ix.listMemory(), 0)
		c.freed += freed
		ix.Collected.Bytes += freed
	}()
	for ix.cleanNext() {
		if c.work++; c.work >= cleanAtOnce {
			if c.work = 0; !more() {
				return true
			}
		}
	}
	ix.docs.dead -= c.dead
	ix.docs.deadLength -= c.deadLength
	ix.Collected.Cycles++
	c.on = false
	return false
}

// cleanNext cleans the next term, or the next range of numbers. A long list takes several calls.
func (ix *Index) cleanNext() bool {
	c, t := &ix.clean, &ix.terms.byName
	for ; c.bucket < t.buckets; c.bucket, c.at = c.bucket+1, 0 {
		if ref, ok := t.entry(c.bucket, c.at); ok {
			ix.cleanTerm(ref)
			return true
		}
	}
	for ; c.field < len(ix.numbers); c.field, c.span = c.field+1, 0 {
		if col := ix.numbers[c.field]; col != nil && c.span < len(col.ranges) {
			if ix.cleanList(&col.ranges[c.span].list, false, bare) {
				c.span++
			}
			return true
		}
	}
	return false
}

// cleanTerm cleans a term, or goes on with it.
func (ix *Index) cleanTerm(ref uint32) {
	c, e := &ix.clean, ix.terms.at(ref)
	if c.term != ref { // another one is there now
		c.term, c.from = ref, 0
	}
	k := kind(e.place & 3)
	delete(ix.frequencies.byTerm, ref)
	if !ix.cleanList(&e.list, k <= stem, ix.detailOf(k)) {
		return
	}
	if e.docs > 0 || k == stem && *ix.terms.words(ref) > 0 {
		c.at++
		return
	}
	s := e.stem
	ix.terms.remove(ref) // another one takes its place
	if s == 0 {
		return
	}
	if ix.terms.at(s).stem == ref {
		ix.terms.at(s).stem = 0
	}
	if *ix.terms.words(s)--; *ix.terms.words(s) == 0 && ix.terms.at(s).docs == 0 {
		ix.terms.remove(s)
		c.at = 0 // it may have been in this bucket
	}
}

// cleanAtOnce is how many blocks of a list are cleaned in one go.
const cleanAtOnce = 16

// cleanList takes dead documents out of a list, which may be that of a word, block by block, and reports whether it came
// to the end. The last posting stays as long as there are others: the next one counts from it.
func (ix *Index) cleanList(l *list, words bool, d detail) (done bool) {
	before, ref := uint32(0), l.first
	for ref != 0 && ix.mem.block(ref).first < ix.clean.from {
		before, ref = ref, ix.mem.following(l, ref)
	}
	for n := 0; ref != 0; n++ {
		if n == cleanAtOnce {
			ix.clean.from = ix.mem.block(ref).first
			return false
		}
		ix.clean.work++
		docs := 0
		first := uint32(0)
		if words {
			first, docs = ix.keepMentions(l, ref, d)
		} else {
			first, docs = ix.keepPostings(l, ref)
		}
		next := ix.mem.following(l, ref)
		if now := ix.mem.replace(l, before, ref, first, docs, ix.posting); now != 0 {
			before = now
		}
		ref = next
	}
	ix.clean.from = 0
	if l.docs == 1 && !ix.docs.alive(l.latest) {
		if words {
			r := ix.mem.mentions(l, d)
			ix.mem.forgetPlaces(&r)
		}
		ix.mem.drop(l)
	}
	return true
}

// keeps reports whether a document stays in a list, and takes it out of the count if not.
func (ix *Index) keeps(l *list, doc uint32) bool {
	if doc == l.latest || ix.docs.alive(doc) {
		return true
	}
	l.docs--
	ix.mem.postings--
	return false
}

// keepPostings writes the postings of a block without its dead documents to ix.posting, and returns the first document
// and how many there are.
func (ix *Index) keepPostings(l *list, ref uint32) (first uint32, docs int) {
	r := reader{walk: walk{m: ix.mem}}
	last := uint32(0)
	ix.posting = ix.posting[:0]
	for r.enter(ref); r.doc != none; r.seek(r.doc + 1) {
		if !ix.keeps(l, r.doc) {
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

// keepMentions is keepPostings for the list of a word.
func (ix *Index) keepMentions(l *list, ref uint32, d detail) (first uint32, docs int) {
	r := mentions{walk: walk{m: ix.mem}, detail: d}
	w := bitWriter{data: ix.posting[:0]}
	last := uint32(0)
	for r.enter(ref); r.doc != none; r.seek(r.doc + 1) {
		if !ix.keeps(l, r.doc) {
			ix.mem.forgetPlaces(&r)
			continue
		}
		if docs++; docs == 1 {
			first = r.doc
		} else {
			w.number(r.doc-last-1, r.gap)
		}
		last = r.doc
		ix.places = r.appendPlaces(ix.places[:0])
		w.details(d, r.pace, int(r.freq()), ix.places)
	}
	ix.posting = w.end()
	return first, docs
}

// replace gives a block other postings, which take no more room, and returns where it is now; 0: it is gone, since
// there are none. before is the block that leads to it.
func (m *memory) replace(l *list, before, ref, first uint32, docs int, data []byte) (now uint32) {
	b, next := *m.block(ref), m.following(l, ref)
	had, need := blockHead+int(b.used), blockHead+len(data)
	if docs > 0 {
		if now = ref; sizeOf(need) < sizeOf(had) {
			now, _ = m.takeDirty(need)
		}
		b.first, b.used = first, uint16(len(data))
		*m.block(now) = b
		copy(m.bytes(now, need)[blockHead:], data)
	}
	if now == 0 {
		m.blocks--
	}
	if now != ref {
		m.give(ref, had)
	}
	if before == 0 {
		l.first = cmp.Or(now, next)
	} else {
		m.block(before).next = cmp.Or(now, next)
	}
	switch next {
	case 0:
		l.last = now
	case l.last:
		m.block(next).next = cmp.Or(now, before)
	}
	return now
}
