package search

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// plan builds the matchers for a query. It first performs the slow preparation incrementally: expanding
// patterns and materializing ranges.
type plan struct {
	ix     *Index
	scorer scorer
	q      *Query
	until  uint32 // first ID assigned after the search started
	more   func() bool
	work   int

	scored     bool  // scoring needs each term's live document frequency
	allText    []int // all indexed TEXT fields; cached by textFields
	listCount  int   // posting lists used by the nodes prepared so far
	cost       int   // cost of matching one document; 0 until the plan is ready
	filterCost int   // cost of filtering one bitmap window
	err        error
	truncated  bool // a pattern matched more than MaxExpansions terms
	profile    bool // count calls to the matchers
}

// mayContinue records one unit of work and reports whether the search has time left.
func (p *plan) mayContinue() bool { return p.spend(1) }

// spend records n units of work and reports whether the search may continue. It polls p.more every 256
// units.
func (p *plan) spend(n int) bool {
	before := p.work / 256
	p.work += n
	return p.work/256 == before || p.more()
}

// prepare resolves a node's terms and estimates its cardinality. It returns false if the time slice
// ended first, and must then be called again.
func (p *plan) prepare(n *node) bool {
	if n.ready {
		return true
	}
	if n.op == opRange && p.ix.Fields[n.fields[0]].NoIndex { // NOINDEX values are stored only for SORTBY
		n.op = opNone
	}
	for _, k := range n.children {
		if !p.prepare(k) {
			return false
		}
	}
	switch n.op {
	case opVectorRange:
		if !p.materializeVectorRange(n) {
			return false
		}
		p.listCount += bitmapLists
	case opShape:
		if !p.compareShapes(n) {
			return false
		}
		p.listCount += bitmapLists
	case opAll, opNot, opOptional:
		n.size = p.ix.docs.live
	case opTag, opMarker:
		if ref := p.tagOf(n); ref != 0 {
			n.size = int(p.ix.terms.at(ref).docs)
		}
	case opWord:
		if !p.resolve(n, n.words()) {
			return false
		}
	case opPrefix, opSuffix, opInfix, opPattern, opFuzzy:
		if !p.expand(n) || !p.resolve(n, n.names) {
			return false
		}
	case opAnd, opPhrase:
		if n.op == opAnd { // a phrase must keep its word order
			for i, k := range n.children {
				k.queryOrder = i
			}
			slices.SortStableFunc(n.children, func(a, b *node) int { return a.iterationCost() - b.iterationCost() })
		}
		n.size = math.MaxInt
		for _, k := range n.children {
			n.size = min(n.size, k.size)
		}
	case opOr:
		for _, k := range n.children {
			n.size += k.size
		}
	case opRange, opGeo:
		for _, r := range n.ranges() {
			n.size += p.ix.numbers[n.fields[0]].estimateCount(r)
		}
		if n.op == opGeo {
			p.listCount += geoRadiusLists
		}
	}
	n.ready = true
	return p.listCount <= maxLists && p.spend(8)
}

// iterationCost ranks the children of an intersection. The cheapest child drives the iteration.
func (n *node) iterationCost() int {
	if n.op == opRange || n.op == opGeo {
		return rangeCostFactor * n.size
	}
	return n.size
}

// ranges returns the value intervals that cover a numeric range or geo radius.
func (n *node) ranges() [][2]float64 {
	if n.op == opRange {
		return [][2]float64{{n.low, n.high}}
	}
	var all [][2]float64
	for _, r := range n.area.Cover(make([]geohash.Range, 0, 9)) {
		all = append(all, [2]float64{float64(r.Min), float64(r.Max) - 1})
	}
	return all
}

// estimateCount estimates the number of documents with a value in r.
func (c *numericIndex) estimateCount(r [2]float64) (n int) {
	if len(c.buckets) == 0 || r[0] > r[1] {
		return 0
	}
	for i := c.bucketIndex(r[0]); i < len(c.buckets) && c.buckets[i].low <= r[1]; i++ {
		n += int(c.buckets[i].list.docs)
	}
	return n
}

// words returns the node's word followed by its synonyms.
func (n *node) words() []string { return append([]string{n.text}, n.names...) }

// resolve looks up the index terms for names and, in a scored search, computes their document
// frequencies.
func (p *plan) resolve(n *node, names []string) (done bool) {
	for n.resolved < len(names) {
		before := len(n.lists)
		p.addLists(n, names[n.resolved])
		n.resolved++
		if p.listCount += len(n.lists) - before; p.listCount > maxLists || !p.spend(len(p.textFields(n))) {
			return false
		}
	}
	for p.scored && int(p.ix.docs.next) > p.ix.docs.live && n.counted < len(n.lists) {
		f := &n.lists[n.counted]
		postings := f.docs
		if ref := p.termOf(f); ref != 0 && termKind(f.fieldKind&3) != kindTag {
			if n.counting == nil {
				n.counting = p.ix.frequencies.get(ref, p.ix.terms.at(ref).docs)
			}
			if !p.ix.updateDocFreq(n.counting, ref, p.more) {
				return false
			}
			f.docs = n.counting.live
		}
		if n.counted, n.counting = n.counted+1, nil; !p.spend(1 + postings/16) {
			return false
		}
	}
	return true
}

// resolvedTerm is an index term that a query word resolved to. It is identified by name rather than by
// reference, because GC may remove the term between steps.
type resolvedTerm struct {
	fieldKind uint16
	name      string
	word      int // index of the originating word among the node's words
	variant   int // 0: the word, 1: its stem, 2: the stem as a word, 3: its phonetic code
	docs      int // document frequency; excludes dead documents in a scored search
}

func (p *plan) termOf(f *resolvedTerm) uint32 { return p.ix.terms.find(f.fieldKind, []byte(f.name)) }

// tagOf returns the reference of the term that n searches for: a tag, or the pseudo-term for a missing
// or empty field. It returns 0 if the term does not exist.
func (p *plan) tagOf(n *node) uint32 {
	k := kindTag
	if n.op == opMarker {
		k = kindMarker
	}
	return p.ix.terms.find(fieldKindOf(n.fields[0], k), []byte(n.text))
}

// textFields returns the fields that n searches.
func (p *plan) textFields(n *node) []int {
	if n.fields != nil {
		return n.fields
	}
	if p.q.fields != nil {
		return p.q.fields
	}
	if p.allText == nil {
		p.allText = []int{}
		for i := range p.ix.Fields {
			if p.ix.Fields[i].Type == Text && !p.ix.Fields[i].NoIndex {
				p.allText = append(p.allText, i)
			}
		}
	}
	return p.allText
}

// addLists appends to n.lists the terms for name in each of n's fields: the word with its stem and
// phonetic code, or the tag.
func (p *plan) addLists(n *node, name string) {
	t := p.ix.terms
	addTerm := func(ref uint32, name string, variant int) {
		e := t.at(ref)
		n.lists = append(n.lists, resolvedTerm{e.fieldKind, name, n.resolved, variant, int(e.docs)})
		n.size += int(e.docs)
	}
	add := func(field int, k termKind, name string, variant int) {
		if ref := t.find(fieldKindOf(field, k), []byte(name)); ref != 0 {
			addTerm(ref, name, variant)
			if first := t.at(ref).stem; k == kindStem && first != 0 {
				addTerm(first, string(t.name(first)), variant)
			}
		}
	}
	s, stems := "", n.op == opWord && !n.verbatim && name == n.text // synonyms are not stemmed
	if stems {
		s = stemOf(p.q.language, []byte(name))
	}
	for _, i := range p.textFields(n) {
		if p.ix.Fields[i].Type == Tag {
			add(i, kindTag, name, 0)
			continue
		}
		add(i, kindWord, name, 0)
		if stems && p.ix.Fields[i].Phonetic && !n.noPhonetic {
			add(i, kindStem, phoneticTerm([]byte(name)), 3)
		}
		if !stems || p.ix.Fields[i].NoStem {
			continue
		}
		if s == "" {
			add(i, kindStem, name, 1)
		} else {
			add(i, kindStem, s, 1)
			add(i, kindWord, s, 2)
		}
	}
}

// open returns the matcher for n. It is valid until the index changes.
func (p *plan) open(n *node) matcher {
	m := p.matcher(n)
	if p.profile {
		m = &profilingMatcher{m, n}
	}
	if n.weight != 1 {
		return &weightedMatcher{m, n.weight}
	}
	return m
}

func (p *plan) matcher(n *node) matcher {
	if n.docSet != nil && n.docSet.sparse {
		return &matchIDs{docs: n.docSet.docs}
	}
	if n.docSet != nil {
		return &matchBitmap{docSet: n.docSet, predicate: p.residualFilter(n)}
	}
	switch n.op {
	case opAll:
		return &matchAll{docs: p.ix.docs}
	case opWord, opPrefix, opSuffix, opInfix, opPattern, opFuzzy:
		return p.openWord(n)
	case opTag, opMarker:
		if ref := p.tagOf(n); ref != 0 {
			return p.openList(ref)
		}
	case opPhrase:
		return p.openPhrase(n)
	case opAnd:
		return p.openAnd(n)
	case opOr:
		m := &matchOr{}
		for _, k := range n.children {
			m.children = append(m.children, p.open(k))
		}
		return m
	case opNot:
		return &matchNot{docs: p.ix.docs, negated: p.open(n.children[0])}
	case opOptional:
		return &matchOptional{matchAll{docs: p.ix.docs}, p.open(n.children[0])}
	case opRange, opGeo:
		return p.openNumbers(n)
	}
	return matchNone{}
}

// valuePredicate returns a test for whether a value lies in n's range or geo radius.
func (n *node) valuePredicate() func(v float64) bool {
	if n.op == opGeo {
		return inCircle(n.area)
	}
	low, high := n.low, n.high
	return func(v float64) bool { return v >= low && v <= high }
}

// residualFilter returns the exact test that documents in n's bitmap must also pass, or nil if the
// bitmap is exact.
func (p *plan) residualFilter(n *node) func(uint32) bool {
	if n.op != opRange && n.op != opGeo {
		return nil
	}
	return p.openNumbers(n).has
}

// openList returns the matcher for a tag, or for the pseudo-term of a missing or empty field.
func (p *plan) openList(ref uint32) *matchList {
	l := &p.ix.terms.at(ref).postingList
	return &matchList{r: p.ix.mem.readDocs(l), docs: l.docs}
}

// openWord returns a matcher for the union of n's resolved terms.
func (p *plan) openWord(n *node) matcher {
	or := &matchOr{}
	var parts [4]*matchWord
	for i := range n.lists {
		f := &n.lists[i]
		if i > 0 && f.word != n.lists[i-1].word {
			clear(parts[:])
		}
		ref, k := p.termOf(f), termKind(f.fieldKind&3)
		if ref == 0 {
			continue
		}
		if k == kindTag {
			or.children = append(or.children, p.openList(ref))
			continue
		}
		m := parts[f.variant]
		if m == nil {
			m = &matchWord{ix: p.ix, scorer: p.scorer}
			parts[f.variant] = m
			or.children = append(or.children, m)
		}
		m.readers = append(m.readers, p.ix.mem.readPostings(&p.ix.terms.at(ref).postingList, p.ix.detailOf(k)))
		m.fields = append(m.fields, int(f.fieldKind>>2))
		m.docs = p.estimateUnion(m.docs, float64(f.docs))
	}
	if len(or.children) == 1 {
		return or.children[0]
	}
	return or
}

// estimateUnion estimates how many documents contain a word in either of two fields, given its document
// frequency in each and assuming independence.
func (p *plan) estimateUnion(a, b float64) float64 {
	all := math.Max(float64(p.ix.docs.live), 1)
	return math.Max(math.Max(a, b), math.Min(a+b-a*b/all, all))
}

// openPhrase returns the union of one phrase matcher per field.
func (p *plan) openPhrase(n *node) matcher {
	or := &matchOr{}
	for _, i := range p.textFields(n) {
		m := &matchPhrase{slop: n.slop, inOrder: n.inOrder}
		for _, k := range n.children {
			ref := p.ix.terms.find(fieldKindOf(i, kindWord), []byte(k.text))
			if ref == 0 {
				m = nil
				break
			}
			e := p.ix.terms.at(ref)
			docs := int(e.docs)
			if at := slices.IndexFunc(k.lists, func(f resolvedTerm) bool { return f.fieldKind == e.fieldKind && f.variant == 0 }); at >= 0 {
				docs = k.lists[at].docs
			}
			w := &matchWord{ix: p.ix, scorer: p.scorer, fields: []int{i}, docs: float64(docs),
				readers: []postingReader{p.ix.mem.readPostings(&e.postingList, p.ix.detailOf(kindWord))}}
			m.words = append(m.words, &w.readers[0])
			m.all.rest = append(m.all.rest, w)
		}
		if m != nil {
			m.all.first, m.all.rest = m.all.rest[0], m.all.rest[1:]
			m.positions = make([][]uint32, len(m.words))
			or.children = append(or.children, m)
		}
	}
	return or
}
