package search

import (
	"math"
	"slices"
)

// docSet is the materialized result of a query node, built incrementally before matching starts.
type docSet struct {
	bits   []uint64
	done   bool
	part   int      // index of the tag or value range at which to resume
	from   float64  // lower bound of the numeric bucket at which to resume
	doc    uint32   // ID at which to resume in the current posting list
	docs   []uint32 // used instead of bits if sparse; sorted once done
	sparse bool
}

const (
	// A range is materialized as an ID list if it matches fewer than 1/selectiveRangeRatio of the
	// documents and fewer than maxSelectiveRangeDocs, since the list is sorted without yielding.
	// Otherwise the column is scanned.
	selectiveRangeRatio, maxSelectiveRangeDocs = 512, 4096
	// A geo radius is materialized as a bitmap if it matches fewer than 1/selectiveGeoRatio of the
	// documents, because testing every document is slow.
	selectiveGeoRatio = 8
	// rangeCostFactor is the per-document cost of enumerating a range relative to a tag.
	rangeCostFactor = 8
	// A union of more than maxUnionTags tags is materialized as a bitmap, which is faster than probing
	// every list for every document.
	maxUnionTags = 16
)

// materialize precomputes the results of selective ranges and large tag unions. drives is true if the
// search iterates over n rather than only probing it.
func (p *plan) materialize(n *node, drives bool) (done bool) {
	if n.docSet != nil && n.docSet.done {
		return true
	}
	switch n.op {
	case opOr:
		if len(n.children) > maxUnionTags && n.onlyTags() {
			return p.materializeTags(n)
		}
		fallthrough
	case opAnd, opNot, opOptional:
		for i, k := range n.children {
			if !p.materialize(k, drives && (n.op == opOr || n.op == opAnd && i == 0)) {
				return false
			}
		}
	case opRange, opGeo:
		switch {
		case drives && n.size < min(int(p.until)/selectiveRangeRatio, maxSelectiveRangeDocs):
			return p.materializeRangeIDs(n)
		case drives && n.op == opGeo && n.size < int(p.until)/selectiveGeoRatio:
			return p.materializeRangeBitmap(n)
		}
	}
	return true
}

func (n *node) onlyTags() bool {
	for _, k := range n.children {
		if k.op != opTag && k.op != opMarker {
			return false
		}
	}
	return true
}

func (p *plan) docSetOf(n *node) *docSet {
	if n.docSet == nil {
		n.docSet = &docSet{bits: make([]uint64, p.until/64+1), from: math.Inf(-1)}
	}
	return n.docSet
}

func (p *plan) materializeTags(n *node) bool {
	m := p.docSetOf(n)
	for ; m.part < len(n.children); m.part++ {
		k := n.children[m.part]
		if ref := p.tagOf(k); ref != 0 && !p.addToBitmap(m, &p.ix.terms.at(ref).postingList) {
			return false
		}
	}
	m.done = true
	return true
}

func (p *plan) materializeRangeBitmap(n *node) bool {
	m := p.docSetOf(n)
	m.done = p.eachBucket(n, m, func(l *postingList) bool { return p.addToBitmap(m, l) })
	return m.done
}

// materializeRangeIDs collects the sorted IDs of a selective range.
func (p *plan) materializeRangeIDs(n *node) bool {
	if n.docSet == nil {
		n.docSet = &docSet{from: math.Inf(-1), sparse: true}
	}
	m, matches := n.docSet, p.openNumbers(n).has
	if !p.eachBucket(n, m, func(l *postingList) bool {
		r := p.ix.mem.readDocs(l)
		for r.seek(m.doc); r.doc < p.until; r.seek(m.doc) {
			if m.doc = r.doc + 1; matches(r.doc) {
				m.docs = append(m.docs, r.doc)
			}
			if !p.mayContinue() {
				return false
			}
		}
		m.doc = 0
		return true
	}) {
		return false
	}
	slices.Sort(m.docs)
	m.docs, m.done = slices.Compact(m.docs), true // a multi-valued document may appear more than once
	return true
}

// eachBucket visits the posting lists of the numeric buckets that overlap n's ranges until visit
// returns false. It resumes at the position saved in m.
func (p *plan) eachBucket(n *node, m *docSet, visit func(l *postingList) bool) (done bool) {
	c := p.ix.numbers[n.fields[0]]
	for all := n.ranges(); m.part < len(all); m.part++ {
		r := all[m.part]
		if len(c.buckets) == 0 || r[0] > r[1] {
			continue
		}
		for i := c.bucketIndex(max(r[0], m.from)); i < len(c.buckets) && c.buckets[i].low <= r[1]; i++ {
			m.from = c.buckets[i].low
			if !visit(&c.buckets[i].list) {
				return false
			}
		}
		m.from = math.Inf(-1)
	}
	return true
}

// bitmapBatch is the size of the ID range added to a bitmap between checks of the time budget.
const bitmapBatch = 1 << 17

// addToBitmap sets the bits for a posting list, resuming at m.doc. It returns false if the time slice
// ended first.
func (p *plan) addToBitmap(m *docSet, l *postingList) bool {
	r := p.ix.mem.readDocs(l)
	for r.seek(m.doc); r.doc < p.until; {
		from := r.doc &^ 63
		m.doc = min(from+bitmapBatch, p.until)
		if r.fill(m.bits[from>>6:], from, m.doc); !p.spend(64) {
			return false
		}
	}
	m.doc = 0
	return true
}
