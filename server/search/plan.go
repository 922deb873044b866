package search

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// plan makes the matchers of a query. Slow work is done before that, in slices: finding the words that
// match a pattern, and marking the documents of ranges.
type plan struct {
	ix    *Index
	by    scorer
	q     *Query
	until uint32 // documents from this number on came after the search began
	more  func() bool
	asked int

	scored    bool  // the number of live documents of each term is needed
	allText   []int // see textFields
	listCount int   // of all parts that are prepared
	cost      int   // of matching one document; 0: the plan is not ready
	siftCost  int   // of a sieve
	err       error
	truncated bool // see Search.Truncated
	profile   bool // matchers count how often they are asked
}

// goOn asks now and then whether there is time.
func (p *plan) goOn() bool { return p.spend(1) }

// spend is goOn for work that takes n times as long.
func (p *plan) spend(n int) bool {
	before := p.asked / 256
	p.asked += n
	return p.asked/256 == before || p.more()
}

// prepare finds out the size of a part, and the words it stands for. It reports false when there was
// no time for all; then it is to be called again.
func (p *plan) prepare(n *node) bool {
	if n.ready {
		return true
	}
	if n.op == opRange && p.ix.Fields[n.fields[0]].NoIndex { // its values are only kept for SORTBY
		n.op = opNone
	}
	for _, k := range n.kids {
		if !p.prepare(k) {
			return false
		}
	}
	switch n.op {
	case opNear:
		if !p.within(n) {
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
	case opTag, opMark:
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
		if n.op == opAnd { // the order of a phrase counts
			for i, k := range n.kids {
				k.written = i
			}
			slices.SortStableFunc(n.kids, func(a, b *node) int { return a.effort() - b.effort() })
		}
		n.size = math.MaxInt
		for _, k := range n.kids {
			n.size = min(n.size, k.size)
		}
	case opOr:
		for _, k := range n.kids {
			n.size += k.size
		}
	case opRange, opGeo:
		for _, r := range n.ranges() {
			n.size += p.ix.numbers[n.fields[0]].count(r)
		}
		if n.op == opGeo {
			p.listCount += circleLists
		}
	}
	n.ready = true
	return p.listCount <= maxLists && p.spend(8)
}

// effort compares the parts of an intersection: that with the least leads.
func (n *node) effort() int {
	if n.op == opRange || n.op == opGeo {
		return rangeEffort * n.size
	}
	return n.size
}

// ranges are the values that a range of numbers or a circle lies in.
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

// count returns about how many documents have a value in a range.
func (c *numbers) count(r [2]float64) (n int) {
	if len(c.ranges) == 0 || r[0] > r[1] {
		return 0
	}
	for i := c.spanOf(r[0]); i < len(c.ranges) && c.ranges[i].low <= r[1]; i++ {
		n += int(c.ranges[i].list.docs)
	}
	return n
}

// words are the word of a part and its synonyms.
func (n *node) words() []string { return append([]string{n.text}, n.names...) }

// resolve finds the terms of the words of a part, and counts their documents.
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
		if ref := p.termOf(f); ref != 0 && kind(f.place&3) != tag {
			if n.counting == nil {
				n.counting = p.ix.frequencies.of(ref, p.ix.terms.at(ref).docs)
			}
			if !p.ix.count(n.counting, ref, p.more) {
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

// found is a term that a word of a query leads to. It has no reference: the term may be removed between steps.
type found struct {
	place uint16
	name  string
	word  int // which word of the part leads to it
	part  int // 0: the word, 1: its stem, 2: the stem as a word, 3: its phonetic code
	docs  int // live ones, if the search is scored
}

func (p *plan) termOf(f *found) uint32 { return p.ix.terms.find(f.place, []byte(f.name)) }

// tagOf returns the term of a tag or a mark; 0: there is none.
func (p *plan) tagOf(n *node) uint32 {
	k := tag
	if n.op == opMark {
		k = mark
	}
	return p.ix.terms.find(placeOf(n.fields[0], k), []byte(n.text))
}

// textFields are those that a part of the query is about.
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

// addLists adds the terms of a word, with its stem, in all fields; or of a tag that a pattern stands for.
func (p *plan) addLists(n *node, name string) {
	t := p.ix.terms
	one := func(ref uint32, name string, part int) {
		e := t.at(ref)
		n.lists = append(n.lists, found{e.place, name, n.resolved, part, int(e.docs)})
		n.size += int(e.docs)
	}
	add := func(field int, k kind, name string, part int) {
		if ref := t.find(placeOf(field, k), []byte(name)); ref != 0 {
			one(ref, name, part)
			if first := t.at(ref).stem; k == stem && first != 0 {
				one(first, string(t.name(first)), part)
			}
		}
	}
	s, stems := "", n.op == opWord && !n.plain && name == n.text // synonyms have none
	if stems {
		s = stemOf(p.q.language, []byte(name))
	}
	for _, i := range p.textFields(n) {
		if p.ix.Fields[i].Type == Tag {
			add(i, tag, name, 0)
			continue
		}
		add(i, word, name, 0)
		if stems && p.ix.Fields[i].Phonetic && !n.noSound {
			add(i, stem, soundOf([]byte(name)), 3)
		}
		if !stems || p.ix.Fields[i].NoStem {
			continue
		}
		if s == "" {
			add(i, stem, name, 1)
		} else {
			add(i, stem, s, 1)
			add(i, word, s, 2)
		}
	}
}

// open returns the matcher of a part. It is good until the index changes.
func (p *plan) open(n *node) matcher {
	m := p.matcher(n)
	if p.profile {
		m = &counted{m, n}
	}
	if n.weight != 1 {
		return &weighted{m, n.weight}
	}
	return m
}

func (p *plan) matcher(n *node) matcher {
	if n.marks != nil && n.marks.few {
		return &matchFew{docs: n.marks.docs}
	}
	if n.marks != nil {
		return &matchMarks{marks: n.marks, fits: p.check(n)}
	}
	switch n.op {
	case opAll:
		return &matchAll{docs: p.ix.docs}
	case opWord, opPrefix, opSuffix, opInfix, opPattern, opFuzzy:
		return p.openWord(n)
	case opTag, opMark:
		if ref := p.tagOf(n); ref != 0 {
			return p.openList(ref)
		}
	case opPhrase:
		return p.openPhrase(n)
	case opAnd:
		return p.openAnd(n)
	case opOr:
		m := &matchOr{}
		for _, k := range n.kids {
			m.any = append(m.any, p.open(k))
		}
		return m
	case opNot:
		return &matchNot{docs: p.ix.docs, no: p.open(n.kids[0])}
	case opOptional:
		return &matchOptional{matchAll{docs: p.ix.docs}, p.open(n.kids[0])}
	case opRange, opGeo:
		return p.openNumbers(n)
	}
	return matchNone{}
}

// fits is what the value of a range or circle must be.
func (n *node) fits() func(v float64) bool {
	if n.op == opGeo {
		return inCircle(n.area)
	}
	low, high := n.low, n.high
	return func(v float64) bool { return v >= low && v <= high }
}

// check returns the test that marked documents must pass, too; nil if there is none.
func (p *plan) check(n *node) func(uint32) bool {
	if n.op != opRange && n.op != opGeo {
		return nil
	}
	return p.openNumbers(n).has
}

// openList returns the matcher of a tag or a mark.
func (p *plan) openList(ref uint32) *matchList {
	l := &p.ix.terms.at(ref).list
	return &matchList{r: p.ix.mem.read(l), docs: l.docs}
}

// openWord returns the matcher of words that stand for each other.
func (p *plan) openWord(n *node) matcher {
	or := &matchOr{}
	var parts [4]*matchWord
	for i := range n.lists {
		f := &n.lists[i]
		if i > 0 && f.word != n.lists[i-1].word {
			clear(parts[:])
		}
		ref, k := p.termOf(f), kind(f.place&3)
		if ref == 0 {
			continue
		}
		if k == tag {
			or.any = append(or.any, p.openList(ref))
			continue
		}
		m := parts[f.part]
		if m == nil {
			m = &matchWord{ix: p.ix, by: p.by}
			parts[f.part] = m
			or.any = append(or.any, m)
		}
		m.readers = append(m.readers, p.ix.mem.mentions(&p.ix.terms.at(ref).list, p.ix.detailOf(k)))
		m.fields = append(m.fields, int(f.place>>2))
		m.docs = p.joined(m.docs, float64(f.docs))
	}
	if len(or.any) == 1 {
		return or.any[0]
	}
	return or
}

// joined estimates how many documents have a word in one of several fields, as if it came there by
// chance.
func (p *plan) joined(a, b float64) float64 {
	all := math.Max(float64(p.ix.docs.live), 1)
	return math.Max(math.Max(a, b), math.Min(a+b-a*b/all, all))
}

// openPhrase looks for a phrase in each field.
func (p *plan) openPhrase(n *node) matcher {
	or := &matchOr{}
	for _, i := range p.textFields(n) {
		m := &matchPhrase{slop: n.slop, inOrder: n.inOrder}
		for _, k := range n.kids {
			ref := p.ix.terms.find(placeOf(i, word), []byte(k.text))
			if ref == 0 {
				m = nil
				break
			}
			e := p.ix.terms.at(ref)
			docs := int(e.docs)
			if at := slices.IndexFunc(k.lists, func(f found) bool { return f.place == e.place && f.part == 0 }); at >= 0 {
				docs = k.lists[at].docs
			}
			w := &matchWord{ix: p.ix, by: p.by, fields: []int{i}, docs: float64(docs),
				readers: []mentions{p.ix.mem.mentions(&e.list, p.ix.detailOf(word))}}
			m.words = append(m.words, &w.readers[0])
			m.all.rest = append(m.all.rest, w)
		}
		if m != nil {
			m.all.first, m.all.rest = m.all.rest[0], m.all.rest[1:]
			m.places = make([][]uint32, len(m.words))
			or.any = append(or.any, m)
		}
	}
	return or
}
