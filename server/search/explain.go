package search

import (
	"fmt"
	"strings"
)

// QueryPart is a node of the query tree as FT.EXPLAIN and FT.PROFILE show it. Kids are its children.
type QueryPart struct {
	Type string
	Text string // the node's term, range or spatial relation
	Kids []QueryPart

	// Statistics, collected if Order.Profile is set.
	Size  int // estimated number of matching documents
	Asked int // number of calls to the node's matcher
}

// explain converts the subtree rooted at n to a QueryPart.
func (n *node) explain() QueryPart {
	names := [...]string{opAll: "WILDCARD", opNone: "EMPTY", opWord: "WORD", opPrefix: "PREFIX", opSuffix: "SUFFIX", opInfix: "INFIX",
		opPattern: "WILDCARD PATTERN", opFuzzy: "FUZZY", opPhrase: "EXACT", opAnd: "INTERSECT", opOr: "UNION", opNot: "NOT",
		opOptional: "OPTIONAL", opTag: "TAG", opRange: "NUMERIC", opGeo: "GEO", opVectorRange: "VECTOR", opShape: "GEOSHAPE", opMarker: "MARK"}
	p := QueryPart{Type: names[n.op], Size: n.size, Asked: n.calls}
	switch {
	case n.text != "":
		p.Text = strings.Join(n.words(), "|")
	case n.op == opRange:
		p.Text = fmt.Sprintf("%v <= x <= %v", n.low, n.high)
	case n.op == opShape:
		p.Text = n.relation.String()
	}
	for _, k := range n.children {
		p.Kids = append(p.Kids, k.explain())
	}
	return p
}

// String formats the query for FT.EXPLAIN.
func (q *Query) String() string {
	var b strings.Builder
	p := q.root.explain()
	p.write(&b, 0)
	return b.String()
}

func (p *QueryPart) write(b *strings.Builder, depth int) {
	fmt.Fprintf(b, "%*s%s", 2*depth, "", p.Type)
	if p.Text != "" {
		b.WriteString(" " + p.Text)
	}
	if len(p.Kids) == 0 {
		b.WriteString("\n")
		return
	}
	b.WriteString(" {\n")
	for i := range p.Kids {
		p.Kids[i].write(b, depth+1)
	}
	fmt.Fprintf(b, "%*s}\n", 2*depth, "")
}

// Parts returns the query tree with its profiling statistics.
func (s *Search) Parts() QueryPart {
	p := s.q.root.explain()
	if near := s.q.nearest; near != nil {
		p = QueryPart{Type: "VECTOR", Text: fmt.Sprintf("the %d nearest", near.k), Size: len(near.distances), Kids: []QueryPart{p}}
	}
	return p
}

// profilingMatcher counts the calls to a matcher.
type profilingMatcher struct {
	matcher
	n *node
}

func (m *profilingMatcher) next(n, until uint32) uint32 {
	m.n.calls++
	return m.matcher.next(n, until)
}

func (m *profilingMatcher) has(n uint32) bool {
	m.n.calls++
	return m.matcher.has(n)
}
