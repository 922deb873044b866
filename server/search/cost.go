package search

import "fmt"

// A matcher cannot be interrupted. A search therefore estimates the worst cost of matching one document, and
// gives its matcher only as many documents at a time as take about a millisecond. The unit of cost is one look
// into a posting list.
const (
	windowCost = 1 << 16
	// maxSiftCost is the highest cost of a whole sieve that is affordable; maxLightCost, if several are sifted in a row.
	// A sieve reads postings sequentially, which is several times quicker.
	maxSiftCost, maxLightCost = 8 * windowCost, windowCost
	// minSiftWindow is the narrowest sieve that is quicker than walking.
	minSiftWindow = 128
	// maxLists limits the posting lists of a query: all are opened in one step.
	maxLists = 1 << 15
	// maxCost limits the cost of one document.
	maxCost = 1 << 21
	// A circle, and a part that needs a bitmap of all documents, count as this many lists.
	circleLists, bitmapLists = 16, 64
)

// MaxExpansions is a limit of [QueryOptions] at which a query is too complex before a pattern is truncated.
const MaxExpansions = maxLists + 1

var errTooComplex = fmt.Errorf("The query is too complex: it may read at most %d posting lists. Use fewer or longer patterns", maxLists)

// costOf returns the cost of a prepared part of a query.
func (p *plan) costOf(n *node) int {
	cost := 1
	if n.op == opRange || n.op == opGeo {
		if cost = max(p.ix.numbers[n.fields[0]].maxValues, 1); n.op == opGeo {
			cost *= circleLists
		}
	}
	if n.marks != nil {
		return cost
	}
	cost = max(cost, len(n.lists))
	for _, k := range n.kids {
		if n.needsPositions() { // it decodes all positions
			cost += p.costOf(k) * (1 + p.ix.maxFrequency)
		} else {
			cost += p.costOf(k)
		}
	}
	return cost
}

// siftCostOf returns the cost of sifting windowDocs documents with a prepared part.
func (p *plan) siftCostOf(n *node) int {
	const perList = windowDocs / 64 // the words of a bitmap
	switch {
	case n.op == opRange && p.ix.numbers[n.fields[0]].maxValues <= 1:
		return windowDocs / 16 // it compares packed values
	case n.op == opRange, n.op == opGeo:
		return windowDocs * p.costOf(n)
	case n.marks != nil:
		return perList
	case n.op == opPhrase:
		return perList + min(n.size, windowDocs)*p.costOf(n)
	case len(n.kids) == 0:
		lists := max(len(n.lists), 1)
		return perList*lists + min(n.size, windowDocs*lists)
	}
	cost := 0
	for _, k := range n.kids {
		cost += p.siftCostOf(k)
	}
	return cost
}

// window returns how many documents may be matched between two looks at the clock.
func (p *plan) window() uint32 { return uint32(min(max(windowCost/p.cost, 1), windowDocs)) }

// siftWindow is window for a sieve.
func (p *plan) siftWindow() uint32 {
	return uint32(min(windowDocs*maxSiftCost/int64(max(p.siftCost, 1)), windowDocs))
}

// ready does all that precedes matching. It returns false if it was interrupted, or has failed.
func (p *plan) ready() bool {
	if p.cost > 0 {
		return true
	}
	if p.prepare(p.q.root) && p.gather(p.q.root, true) {
		p.cost, p.siftCost = p.costOf(p.q.root), p.siftCostOf(p.q.root)
	}
	if p.listCount > maxLists || p.cost > maxCost {
		p.err = errTooComplex
	}
	return p.cost > 0 && p.err == nil
}

// Err returns why a search that is done has no result.
func (s *Search) Err() error { return s.plan.err }
