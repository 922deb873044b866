package search

import "slices"

// A posting list contains dead documents until it is cleaned, and nothing records which lists a document was
// in. Scores need the number of live documents of a term, so queries count them. The counts of long lists are
// cached, and are brought up to date with a log of the documents that have died since.

const (
	minCachedList = 256  // postings
	maxCached     = 1024 // lists
	maxDeaths     = 8192 // entries of the log
	countBatch    = 4096 // postings between two looks at the clock
)

// frequencies is the cache.
type frequencies struct {
	byTerm    map[uint32]*frequency
	deaths    []uint32
	forgotten int // deaths before the first of the log
}

// frequency counts the live documents of one term.
type frequency struct {
	live   int
	upTo   uint32 // first document that has not been counted
	deaths int    // how many had been logged at that time
}

// noteDeath logs that version n is no longer current.
func (f *frequencies) noteDeath(n uint32) {
	if len(f.byTerm) == 0 {
		return
	}
	if len(f.deaths) == maxDeaths {
		f.deaths, f.forgotten = slices.Delete(f.deaths, 0, maxDeaths/2), f.forgotten+maxDeaths/2
	}
	f.deaths = append(f.deaths, n)
}

// of returns the cached count of a term, or an empty one.
func (f *frequencies) of(ref, postings uint32) *frequency {
	if c := f.byTerm[ref]; c != nil && c.deaths >= f.forgotten {
		return c
	}
	c := &frequency{deaths: f.forgotten + len(f.deaths)}
	if postings >= minCachedList {
		if f.byTerm == nil || len(f.byTerm) == maxCached {
			f.byTerm = map[uint32]*frequency{}
		}
		f.byTerm[ref] = c
	}
	return c
}

func (f *frequencies) memory() int64 { return int64(len(f.byTerm))*48 + int64(cap(f.deaths))*4 }

// seeker returns a function that advances through the list of a term to the first document from n on.
func (ix *Index) seeker(ref uint32) func(n uint32) uint32 {
	e := ix.terms.at(ref)
	if k := kind(e.place & 3); k <= stem {
		r := ix.mem.mentions(&e.list, ix.detailOf(k))
		return r.seek
	}
	r := ix.mem.read(&e.list)
	return r.seek
}

// count brings c up to date. It returns false if more has interrupted it.
func (ix *Index) count(c *frequency, ref uint32, more func() bool) (done bool) {
	f := &ix.frequencies
	if died := f.deaths[max(c.deaths-f.forgotten, 0):]; len(died) > 0 {
		seek := ix.seeker(ref)
		for _, n := range slices.Sorted(slices.Values(died)) {
			if n < c.upTo && seek(n) == n {
				c.live--
			}
		}
	}
	if c.deaths < f.forgotten && f.byTerm[ref] == c {
		delete(f.byTerm, ref) // it has missed deaths while it was interrupted
	}
	if c.deaths = f.forgotten + len(f.deaths); c.upTo > ix.terms.at(ref).latest {
		return true
	}
	seek := ix.seeker(ref)
	for n, i := seek(c.upTo), 1; n != none; n, i = seek(c.upTo), i+1 {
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
	if e := ix.terms.at(ref); e.docs == 0 || ix.docs.alive(e.latest) {
		return e.docs > 0
	}
	seek := ix.seeker(ref)
	for n := seek(0); n != none; n = seek(ix.docs.after(n, none)) {
		if ix.docs.alive(n) {
			return true
		}
	}
	return false
}
