package search

import "slices"

// A posting list contains dead documents until GC, and there is no forward index from a document to its
// terms. Scoring needs each term's document frequency among live documents, so queries count it. Counts
// for long lists are cached and updated from a log of the documents removed since.

const (
	minCachedList = 256  // shortest posting list whose count is cached
	maxCached     = 1024 // maximum number of cached counts
	maxRemovalLog = 8192 // maximum entries in the log of removed documents
	countBatch    = 4096 // postings counted between checks of the time budget
)

// docFreqCache caches document frequencies by term reference.
type docFreqCache struct {
	byTerm    map[uint32]*docFreq
	removals  []uint32
	logOffset int // number of entries trimmed from the front of removals
}

// docFreq is the number of live documents that contain a term.
type docFreq struct {
	live   int
	upTo   uint32 // first document that has not been counted
	logPos int    // the live count reflects the removal log up to this position
}

// logRemoval records that document n was deleted or replaced, so that cached frequencies can be
// corrected.
func (f *docFreqCache) logRemoval(n uint32) {
	if len(f.byTerm) == 0 {
		return
	}
	if len(f.removals) == maxRemovalLog {
		f.removals, f.logOffset = slices.Delete(f.removals, 0, maxRemovalLog/2), f.logOffset+maxRemovalLog/2
	}
	f.removals = append(f.removals, n)
}

// get returns a term's cached document frequency, or a new zero count.
func (f *docFreqCache) get(ref, postings uint32) *docFreq {
	if c := f.byTerm[ref]; c != nil && c.logPos >= f.logOffset {
		return c
	}
	c := &docFreq{logPos: f.logOffset + len(f.removals)}
	if postings >= minCachedList {
		if f.byTerm == nil || len(f.byTerm) == maxCached {
			f.byTerm = map[uint32]*docFreq{}
		}
		f.byTerm[ref] = c
	}
	return c
}

func (f *docFreqCache) memory() int64 { return int64(len(f.byTerm))*48 + int64(cap(f.removals))*4 }

// seeker returns a function that advances through a term's posting list to the first ID >= n.
func (ix *Index) seeker(ref uint32) func(n uint32) uint32 {
	e := ix.terms.at(ref)
	if k := termKind(e.fieldKind & 3); k <= kindStem {
		r := ix.mem.readPostings(&e.postingList, ix.detailOf(k))
		return r.seek
	}
	r := ix.mem.readDocs(&e.postingList)
	return r.seek
}

// updateDocFreq updates c, the number of live documents that contain term ref. It returns false if the
// time slice ended first.
func (ix *Index) updateDocFreq(c *docFreq, ref uint32, more func() bool) (done bool) {
	f := &ix.frequencies
	if removed := f.removals[max(c.logPos-f.logOffset, 0):]; len(removed) > 0 {
		seek := ix.seeker(ref)
		for _, n := range slices.Sorted(slices.Values(removed)) {
			if n < c.upTo && seek(n) == n {
				c.live--
			}
		}
	}
	if c.logPos < f.logOffset && f.byTerm[ref] == c {
		delete(f.byTerm, ref) // the removal log was trimmed while counting was suspended
	}
	if c.logPos = f.logOffset + len(f.removals); c.upTo > ix.terms.at(ref).lastDoc {
		return true
	}
	seek := ix.seeker(ref)
	for n, i := seek(c.upTo), 1; n != noDoc; n, i = seek(c.upTo), i+1 {
		if c.upTo = n + 1; ix.current(n) {
			c.live++
		}
		if i%countBatch == 0 && !more() {
			return false
		}
	}
	return true
}

// inUse reports whether a term may occur in a document that some search can find.
func (ix *Index) inUse(ref uint32) bool {
	if e := ix.terms.at(ref); e.docs == 0 || ix.docs.alive(e.lastDoc) {
		return e.docs > 0
	}
	seek := ix.seeker(ref)
	for n := seek(0); n != noDoc; n = seek(ix.docs.nextLive(n, noDoc)) {
		if ix.docs.alive(n) {
			return true
		}
	}
	return false
}
