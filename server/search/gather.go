package search

import (
	"math"
	"slices"
)

// marks are documents that were found before the search walks through its parts.
type marks struct {
	bits []uint64
	done bool
	part int      // of the lists that are marked: where it goes on
	from float64  // the lowest value of the next range
	doc  uint32   // in that list
	docs []uint32 // in place of bits, if they are few; in order when done
	few  bool
}

const (
	// rareShare is how many documents there are for each one of a range that is worth listing, and rareMost how
	// many that are at most, since they are sorted in one go. Otherwise all values are looked at.
	rareShare, rareMost = 512, 4096
	// circleShare is how many there are for each one of a circle that is worth marking: it takes long to look at
	// all.
	circleShare = 8
	// rangeEffort is how much longer it takes to list a document of a range than to look at one of a tag.
	rangeEffort = 8
	// tagsMany is the number of tags from which their documents are marked in advance: looking into
	// each list for each document would take longer.
	tagsMany = 16
)

// gather marks the documents of the ranges that a search walks along, and those of long lists of
// tags. leads tells that n is walked, and not only asked.
func (p *plan) gather(n *node, leads bool) (done bool) {
	if n.marks != nil && n.marks.done {
		return true
	}
	switch n.op {
	case opOr:
		if len(n.kids) > tagsMany && n.onlyTags() {
			return p.markTags(n)
		}
		fallthrough
	case opAnd, opNot, opOptional:
		for i, k := range n.kids {
			if !p.gather(k, leads && (n.op == opOr || n.op == opAnd && i == 0)) {
				return false
			}
		}
	case opRange, opGeo:
		switch {
		case leads && n.size < min(int(p.until)/rareShare, rareMost):
			return p.listRanges(n)
		case leads && n.op == opGeo && n.size < int(p.until)/circleShare:
			return p.markRanges(n)
		}
	}
	return true
}

func (n *node) onlyTags() bool {
	for _, k := range n.kids {
		if k.op != opTag && k.op != opMark {
			return false
		}
	}
	return true
}

func (p *plan) marksOf(n *node) *marks {
	if n.marks == nil {
		n.marks = &marks{bits: make([]uint64, p.until/64+1), from: math.Inf(-1)}
	}
	return n.marks
}

func (p *plan) markTags(n *node) bool {
	m := p.marksOf(n)
	for ; m.part < len(n.kids); m.part++ {
		k := n.kids[m.part]
		if ref := p.tagOf(k); ref != 0 && !p.mark(m, &p.ix.terms.at(ref).list) {
			return false
		}
	}
	m.done = true
	return true
}

func (p *plan) markRanges(n *node) bool {
	m := p.marksOf(n)
	m.done = p.eachSpan(n, m, func(l *list) bool { return p.mark(m, l) })
	return m.done
}

// listRanges lists the documents of a range that has few.
func (p *plan) listRanges(n *node) bool {
	if n.marks == nil {
		n.marks = &marks{from: math.Inf(-1), few: true}
	}
	m, fits := n.marks, p.openNumbers(n).has
	if !p.eachSpan(n, m, func(l *list) bool {
		r := p.ix.mem.read(l)
		for r.seek(m.doc); r.doc < p.until; r.seek(m.doc) {
			if m.doc = r.doc + 1; fits(r.doc) {
				m.docs = append(m.docs, r.doc)
			}
			if !p.goOn() {
				return false
			}
		}
		m.doc = 0
		return true
	}) {
		return false
	}
	slices.Sort(m.docs)
	m.docs, m.done = slices.Compact(m.docs), true // one may have several values
	return true
}

// eachSpan visits the lists of a range, from where m stopped the last time, until visit returns false.
func (p *plan) eachSpan(n *node, m *marks, visit func(l *list) bool) (done bool) {
	c := p.ix.numbers[n.fields[0]]
	for all := n.ranges(); m.part < len(all); m.part++ {
		r := all[m.part]
		if len(c.ranges) == 0 || r[0] > r[1] {
			continue
		}
		for i := c.spanOf(max(r[0], m.from)); i < len(c.ranges) && c.ranges[i].low <= r[1]; i++ {
			m.from = c.ranges[i].low
			if !visit(&c.ranges[i].list) {
				return false
			}
		}
		m.from = math.Inf(-1)
	}
	return true
}

// markAtOnce is how many documents' numbers are marked between looks at the clock.
const markAtOnce = 1 << 17

// mark marks a list, from where it stopped the last time.
func (p *plan) mark(m *marks, l *list) bool {
	r := p.ix.mem.read(l)
	for r.seek(m.doc); r.doc < p.until; {
		from := r.doc &^ 63
		m.doc = min(from+markAtOnce, p.until)
		if r.fill(m.bits[from>>6:], from, m.doc); !p.spend(64) {
			return false
		}
	}
	m.doc = 0
	return true
}
