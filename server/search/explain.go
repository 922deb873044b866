package search

import (
	"fmt"
	"strings"
)

// QueryPart is a part of a query, as FT.EXPLAIN and FT.PROFILE show it.
type QueryPart struct {
	Type string
	Text string // what it looks for
	Kids []QueryPart

	// Of a search that Order.Profile is set for:
	Size  int // about how many documents have it
	Asked int // how often the search looked for one of them
}

// parts returns a part of the query with all that it consists of.
func (n *node) parts() QueryPart {
	names := [...]string{opAll: "WILDCARD", opNone: "EMPTY", opWord: "WORD", opPrefix: "PREFIX", opSuffix: "SUFFIX", opInfix: "INFIX",
		opPattern: "WILDCARD PATTERN", opFuzzy: "FUZZY", opPhrase: "EXACT", opAnd: "INTERSECT", opOr: "UNION", opNot: "NOT",
		opOptional: "OPTIONAL", opTag: "TAG", opRange: "NUMERIC", opGeo: "GEO", opNear: "VECTOR", opShape: "GEOSHAPE", opMark: "MARK"}
	p := QueryPart{Type: names[n.op], Size: n.size, Asked: n.asked}
	switch {
	case n.text != "":
		p.Text = strings.Join(n.words(), "|")
	case n.op == opRange:
		p.Text = fmt.Sprintf("%v <= x <= %v", n.low, n.high)
	case n.op == opShape:
		p.Text = n.relation.String()
	}
	for _, k := range n.kids {
		p.Kids = append(p.Kids, k.parts())
	}
	return p
}

// String is the query as FT.EXPLAIN shows it.
func (q *Query) String() string {
	var b strings.Builder
	p := q.root.parts()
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

// Parts returns what became of the parts of the query.
func (s *Search) Parts() QueryPart {
	p := s.q.root.parts()
	if near := s.q.nearest; near != nil {
		p = QueryPart{Type: "VECTOR", Text: fmt.Sprintf("the %d nearest", near.k), Size: len(near.found), Kids: []QueryPart{p}}
	}
	return p
}

// counted counts how often a matcher is asked.
type counted struct {
	matcher
	n *node
}

func (m *counted) next(n, until uint32) uint32 {
	m.n.asked++
	return m.matcher.next(n, until)
}

func (m *counted) has(n uint32) bool {
	m.n.asked++
	return m.matcher.has(n)
}
