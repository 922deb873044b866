package search

import (
	"cmp"
	"slices"
)

// Marker marks the words of a query in the texts that it found, and shortens these to what is
// around such words: HIGHLIGHT and SUMMARIZE.
type Marker struct {
	ix                 *Index
	q                  *Query
	summary, highlight *Marking
	wanted             map[int]wanted // by field
}

// wanted are the words of a query that concern a field.
type wanted struct{ words, stems map[string]bool }

// Marker returns what prepares the texts of the reply; nil if they are shown as they are.
func (s *Search) Marker(r *Request) *Marker {
	if r.Summary == nil && r.Highlight == nil {
		return nil
	}
	return &Marker{s.ix, s.q, r.Summary, r.Highlight, make(map[int]wanted)}
}

// Text returns the text of a field, which has a name or a path, as it is shown.
func (m *Marker) Text(field string, text []byte) []byte {
	if m == nil {
		return text
	}
	i := slices.IndexFunc(m.ix.Fields, func(f Field) bool { return f.Type == Text && (f.Name == field || f.Path == field) })
	if i < 0 {
		return text
	}
	summary, highlight := m.summary.of(&m.ix.Fields[i]), m.highlight.of(&m.ix.Fields[i])
	if summary == nil && highlight == nil {
		return text
	}
	all := m.tokens(i, text)
	if summary == nil {
		return appendMarked(nil, text, 0, len(text), all, highlight)
	}
	var out []byte
	for _, f := range fragments(all, summary) {
		out = appendMarked(out, text, all[f.from].from, all[f.to-1].to, all[f.from:f.to], highlight)
		out = append(out, summary.Separator...)
	}
	return out
}

// of returns the marking if it is about a field, else nil.
func (m *Marking) of(f *Field) *Marking {
	if m == nil || m.Fields != nil && !slices.Contains(m.Fields, f.Name) && !slices.Contains(m.Fields, f.Path) {
		return nil
	}
	return m
}

// token is a word of a text, and whether the query looks for it.
type token struct {
	from, to int
	hit      bool
}

func (m *Marker) tokens(field int, text []byte) (all []token) {
	want := m.wantedOf(field)
	var buf []byte
	for at := 0; ; {
		for at < len(text) && separates(text[at]) && !escapes(text[at:]) {
			at++
		}
		w, rest := nextWord(buf[:0], text[at:])
		if len(w) == 0 {
			return all
		}
		t := token{from: at, to: len(text) - len(rest), hit: want.words[string(w)]}
		if !t.hit && len(want.stems) > 0 {
			t.hit = want.stems[stemOrWord(m.q.language, w)] || m.ix.Fields[field].Phonetic && want.stems[soundOf(w)]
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

func (m *Marker) wantedOf(field int) wanted {
	w, known := m.wanted[field]
	if !known {
		w = wanted{make(map[string]bool), make(map[string]bool)}
		m.add(w, field, m.q.root)
		m.wanted[field] = w
	}
	return w
}

func (m *Marker) add(w wanted, field int, n *node) {
	if n.op == opNot || n.fields != nil && !slices.Contains(n.fields, field) {
		return
	}
	switch n.op {
	case opWord:
		w.words[n.text] = true
		if !n.plain && !m.ix.Fields[field].NoStem {
			w.stems[stemOrWord(m.q.language, []byte(n.text))] = true
		}
		if sound := soundOf([]byte(n.text)); sound != "" && m.ix.Fields[field].Phonetic && !n.plain && !n.noSound {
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
	for _, k := range n.kids {
		m.add(w, field, k)
	}
}

// fragment is a part of a text: the numbers of its first word and of the one behind it.
type fragment struct{ from, to, hits int }

// fragments returns the parts with the most words of the query, in the order of the text. A text
// without such words is shown from its beginning.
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

// appendMarked appends a part of a text, with its words that the query looks for between tags.
func appendMarked(out, text []byte, from, to int, all []token, m *Marking) []byte {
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
