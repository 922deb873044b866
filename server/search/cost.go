package search

import "fmt"

// A matcher cannot be interrupted. A search therefore estimates the worst cost of matching one document, and
// gives its matcher only as many documents at a time as take about a millisecond. The unit of cost is one look
// into a posting list.
const (
	windowCost = 1 << 16
	// maxSiftCost is the highest cost at which a whole sieve is affordable; maxLightCost, several.
	maxSiftCost, maxLightCost = 256, 16
	// maxLists limits the posting lists of a query: all are opened in one step.
	maxLists = 1 << 15
	// maxCost limits the cost of one document.
	maxCost = 1 << 20
	// A circle, and a part that needs a bitmap of all documents, count as this many lists.
	circleLists, bitmapLists = 16, 64
)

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
		if n.op == opPhrase { // it decodes all positions, which is quicker than a look each
			cost += p.costOf(k) * (1 + p.ix.maxFrequency/4)
		} else {
			cost += p.costOf(k)
		}
	}
	return cost
}

// window returns how many documents may be matched between two looks at the clock.
func (p *plan) window() uint32 { return uint32(min(max(windowCost/p.cost, 1), windowDocs)) }

// ready does all that precedes matching. It returns false if it was interrupted, or has failed.
func (p *plan) ready() bool {
	if p.cost > 0 {
		return true
	}
	if p.prepare(p.q.root) && p.gather(p.q.root, true) {
		p.cost = p.costOf(p.q.root)
	}
	if p.listCount > maxLists || p.cost > maxCost {
		p.err = errTooComplex
	}
	return p.cost > 0 && p.err == nil
}

// Err returns why a search that is done has no result.
func (s *Search) Err() error { return s.plan.err }
