package search

import (
	"cmp"
	"slices"
)

// Marker implements HIGHLIGHT and SUMMARIZE. It wraps query terms in tags and reduces a text to the
// fragments around them.
type Marker struct {
	ix                 *Index
	q                  *Query
	summary, highlight *Marking
	terms              map[int]queryTerms // keyed by field index
}

// queryTerms holds the query's words and stems that apply to one field.
type queryTerms struct{ words, stems map[string]bool }

// Marker returns the highlighter for r, or nil if r has neither HIGHLIGHT nor SUMMARIZE.
func (s *Search) Marker(r *Request) *Marker {
	if r.Summary == nil && r.Highlight == nil {
		return nil
	}
	return &Marker{s.ix, s.q, r.Summary, r.Highlight, make(map[int]queryTerms)}
}

// Text returns text with highlighting and summarization applied. field is a field name or path.
func (m *Marker) Text(field string, text []byte) []byte {
	if m == nil {
		return text
	}
	i := slices.IndexFunc(m.ix.Fields, func(f Field) bool { return f.Type == Text && (f.Name == field || f.Path == field) })
	if i < 0 {
		return text
	}
	summary, highlight := m.summary.forField(&m.ix.Fields[i]), m.highlight.forField(&m.ix.Fields[i])
	if summary == nil && highlight == nil {
		return text
	}
	all := m.tokens(i, text)
	if summary == nil {
		return appendHighlighted(nil, text, 0, len(text), all, highlight)
	}
	var out []byte
	for _, f := range fragments(all, summary) {
		out = appendHighlighted(out, text, all[f.from].from, all[f.to-1].to, all[f.from:f.to], highlight)
		out = append(out, summary.Separator...)
	}
	return out
}

// forField returns m if it applies to f, and nil otherwise.
func (m *Marking) forField(f *Field) *Marking {
	if m == nil || m.Fields != nil && !slices.Contains(m.Fields, f.Name) && !slices.Contains(m.Fields, f.Path) {
		return nil
	}
	return m
}

// token is the byte range of a word in a text. hit is set if the word matches the query.
type token struct {
	from, to int
	hit      bool
}

func (m *Marker) tokens(field int, text []byte) (all []token) {
	want := m.termsFor(field)
	var buf []byte
	for at := 0; ; {
		for at < len(text) && isSeparator(text[at]) && !startsWithEscape(text[at:]) {
			at++
		}
		w, rest := nextWord(buf[:0], text[at:])
		if len(w) == 0 {
			return all
		}
		t := token{from: at, to: len(text) - len(rest), hit: want.words[string(w)]}
		if !t.hit && len(want.stems) > 0 {
			t.hit = want.stems[stemOrWord(m.q.language, w)] || m.ix.Fields[field].Phonetic && want.stems[phoneticTerm(w)]
		}
		all = append(all, t)
		buf, at = w, t.to
	}
}

func stemOrWord(language string, w []byte) string {
	if s := stemOf(language, w); s != "" {
		return s
	}
	return string(w)
}

func (m *Marker) termsFor(field int) queryTerms {
	w, known := m.terms[field]
	if !known {
		w = queryTerms{make(map[string]bool), make(map[string]bool)}
		m.collectTerms(w, field, m.q.root)
		m.terms[field] = w
	}
	return w
}

func (m *Marker) collectTerms(w queryTerms, field int, n *node) {
	if n.op == opNot || n.fields != nil && !slices.Contains(n.fields, field) {
		return
	}
	switch n.op {
	case opWord:
		w.words[n.text] = true
		if !n.verbatim && !m.ix.Fields[field].NoStem {
			w.stems[stemOrWord(m.q.language, []byte(n.text))] = true
		}
		if sound := phoneticTerm([]byte(n.text)); sound != "" && m.ix.Fields[field].Phonetic && !n.verbatim && !n.noPhonetic {
			w.stems[sound] = true
		}
		for _, name := range n.names {
			w.words[name] = true
		}
	case opPrefix, opSuffix, opInfix, opPattern, opFuzzy:
		for _, name := range n.names {
			w.words[name] = true
		}
	}
	for _, k := range n.children {
		m.collectTerms(w, field, k)
	}
}

// fragment is the token range [from, to) and the number of query matches in it.
type fragment struct{ from, to, hits int }

// fragments returns the fragments with the most matches, in text order. If nothing matches, it returns
// the start of the text.
func fragments(all []token, m *Marking) (best []fragment) {
	for i := range all {
		if !all[i].hit {
			continue
		}
		if last := len(best) - 1; last >= 0 && i < best[last].to {
			best[last].hits++
			continue
		}
		from := max(i-m.Words/4, 0)
		if len(best) > 0 {
			from = max(from, best[len(best)-1].to)
		}
		best = append(best, fragment{from, min(max(from+m.Words, i+1), len(all)), 1})
	}
	if best == nil && len(all) > 0 {
		return []fragment{{0, min(m.Words, len(all)), 0}}
	}
	slices.SortStableFunc(best, func(a, b fragment) int { return cmp.Compare(b.hits, a.hits) })
	best = best[:min(len(best), m.Fragments)]
	slices.SortFunc(best, func(a, b fragment) int { return cmp.Compare(a.from, b.from) })
	return best
}

// appendHighlighted appends text[from:to], wrapping matching tokens in m's tags.
func appendHighlighted(out, text []byte, from, to int, all []token, m *Marking) []byte {
	if m != nil {
		for _, t := range all {
			if t.hit {
				out = append(append(out, text[from:t.from]...), m.Open...)
				out = append(append(out, text[t.from:t.to]...), m.Close...)
				from = t.to
			}
		}
	}
	return append(out, text[from:to]...)
}
