package search

import "fmt"

// A matcher cannot be interrupted. A search therefore estimates the worst-case cost of matching one
// document, and gives its matcher about a millisecond's worth of documents at a time. The unit of cost
// is one posting list lookup.
const (
	windowCost = 1 << 16
	// maxFilterCost limits the cost of filtering one bitmap window. Below maxLightCost, several windows
	// may be filtered without yielding. Bitmap filtering reads postings sequentially, which is several
	// times faster than lookups.
	maxFilterCost, maxLightCost = 8 * windowCost, windowCost
	// minFilterWindow is the smallest window for which bitmap filtering beats document-at-a-time
	// iteration.
	minFilterWindow = 128
	// maxLists limits the posting lists per query, because all are opened without yielding to other
	// clients.
	maxLists = 1 << 15
	// maxCost limits the cost of matching one document.
	maxCost = 1 << 21
	// Toward maxLists, a geo radius counts as geoRadiusLists posting lists, and a query node that needs
	// a bitmap of all documents as bitmapLists.
	geoRadiusLists, bitmapLists = 16, 64
)

// MaxExpansions is a value for [QueryOptions.MaxExpansions] that disables truncation: the query fails
// as too complex before a pattern reaches it.
const MaxExpansions = maxLists + 1

var errTooComplex = fmt.Errorf("The query is too complex: it may read at most %d posting lists. Use fewer or longer patterns", maxLists)

// costOf returns the cost of matching one document against a prepared query node.
func (p *plan) costOf(n *node) int {
	cost := 1
	if n.op == opRange || n.op == opGeo {
		if cost = max(p.ix.numbers[n.fields[0]].maxValues, 1); n.op == opGeo {
			cost *= geoRadiusLists
		}
	}
	if n.docSet != nil {
		return cost
	}
	cost = max(cost, len(n.lists))
	for _, k := range n.children {
		if n.needsPositions() { // the matcher decodes every position
			cost += p.costOf(k) * (1 + p.ix.maxFrequency)
		} else {
			cost += p.costOf(k)
		}
	}
	return cost
}

// filterCostOf returns the cost of filtering a bitmap of windowDocs documents with a prepared query
// node.
func (p *plan) filterCostOf(n *node) int {
	const perList = windowDocs / 64 // 64-bit words per bitmap
	switch {
	case n.op == opRange && p.ix.numbers[n.fields[0]].maxValues <= 1:
		return windowDocs / 16 // scanning packed values is cheap
	case n.op == opRange, n.op == opGeo:
		return windowDocs * p.costOf(n)
	case n.docSet != nil:
		return perList
	case n.op == opPhrase:
		return perList + min(n.size, windowDocs)*p.costOf(n)
	case len(n.children) == 0:
		lists := max(len(n.lists), 1)
		return perList*lists + min(n.size, windowDocs*lists)
	}
	cost := 0
	for _, k := range n.children {
		cost += p.filterCostOf(k)
	}
	return cost
}

// window returns how many documents may be matched between checks of the time budget.
func (p *plan) window() uint32 { return uint32(min(max(windowCost/p.cost, 1), windowDocs)) }

// filterWindow returns how many documents may be filtered as a bitmap between checks of the time
// budget.
func (p *plan) filterWindow() uint32 {
	return uint32(min(windowDocs*maxFilterCost/int64(max(p.filterCost, 1)), windowDocs))
}

// ensureReady completes all preparation that precedes matching. It returns false on an error, or if the
// time slice ended first.
func (p *plan) ensureReady() bool {
	if p.cost > 0 {
		return true
	}
	if p.prepare(p.q.root) && p.materialize(p.q.root, true) {
		p.cost, p.filterCost = p.costOf(p.q.root), p.filterCostOf(p.q.root)
	}
	if p.listCount > maxLists || p.cost > maxCost {
		p.err = errTooComplex
	}
	return p.cost > 0 && p.err == nil
}

// Err returns the error that ended the search, if any.
func (s *Search) Err() error { return s.plan.err }
