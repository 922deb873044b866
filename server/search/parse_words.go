package search

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// defaultMinPrefix is the default minimum length, in characters, of a prefix, suffix or infix.
const defaultMinPrefix = 2

// raw consumes input up to the next unescaped separator and returns it unescaped.
func (p *parser) raw() []byte {
	var w []byte
	for ; p.pos < len(p.text); p.pos++ {
		c := p.text[p.pos]
		if isSeparator(c) {
			if !startsWithEscape(p.text[p.pos:]) {
				break
			}
			p.pos++
			c = p.text[p.pos]
		}
		w = append(w, c)
	}
	return w
}

// term parses a word or pattern. It returns nil for a stop word.
func (p *parser) term(fields []int) *node {
	at := p.pos
	n := p.newNode(node{op: opWord, at: at, fields: fields, verbatim: p.o.Verbatim})
	switch c := p.peek(); {
	case c == '%':
		p.fuzzy(n)
		return n
	case p.patternFollows():
		n.op, n.text = opPattern, string(lower(p.pattern()))
		return n
	case c == '$':
		from := p.pos
		if len(p.param()) == 0 {
			return p.emptyText(at, fields)
		}
		p.pos = from // rewind, because a * may follow the parameter
	}
	leadingStar := p.acceptStar()
	var w []byte
	if p.pos < len(p.text) && p.text[p.pos] == '$' {
		w = lower(p.param())
	} else {
		w = lower(p.raw())
	}
	if len(w) == 0 {
		p.fail("")
	}
	trailingStar := p.acceptStar()
	if !leadingStar && !trailingStar {
		return p.finishWord(n, w)
	}
	p.affix(n, string(w), leadingStar, trailingStar)
	return n
}

// affix turns n into a prefix, suffix or infix query for w.
func (p *parser) affix(n *node, w string, leadingStar, trailingStar bool) {
	n.text = w
	switch {
	case len([]rune(w)) < cmp.Or(p.o.MinPrefix, defaultMinPrefix):
		n.op = opNone
	case leadingStar && trailingStar:
		n.op = opInfix
	case leadingStar:
		n.op = opSuffix
	default:
		n.op = opPrefix
	}
}

func (p *parser) acceptStar() bool {
	if p.pos < len(p.text) && p.text[p.pos] == '*' {
		p.pos++
		return true
	}
	return false
}

// finishWord sets n's word and synonyms. It returns nil for a stop word.
func (p *parser) finishWord(n *node, w []byte) *node {
	n.text = string(truncateTerm(w))
	if !p.o.KeepStop && p.ix.StopWords[n.text] {
		return nil
	}
	if !n.verbatim {
		if p.nodes += p.ix.Synonyms.count(n.text); p.nodes > maxQueryNodes {
			p.failf("The query has more than %d terms and operators after synonym expansion", maxQueryNodes)
		}
		n.names = p.ix.Synonyms.expand(n.text)
	}
	return n
}

// fuzzy parses a fuzzy term: a word with one to three % signs on each side.
func (p *parser) fuzzy(n *node) {
	count := func() (n int) {
		for p.pos < len(p.text) && p.text[p.pos] == '%' {
			p.pos++
			n++
		}
		return n
	}
	n.op, n.maxEdits = opFuzzy, count()
	if p.pos < len(p.text) && p.text[p.pos] == '$' {
		n.text = string(lower(p.param()))
	} else {
		n.text = string(lower(p.raw()))
	}
	if after := count(); n.maxEdits > 3 || after != n.maxEdits || n.text == "" {
		p.fail("")
	}
}

// patternFollows reports whether a pattern such as w'a?b*' comes next.
func (p *parser) patternFollows() bool {
	rest := p.text[p.pos:]
	return len(rest) > 2 && rest[0] == 'w' && rest[1] == '\''
}

// pattern parses w'…', where ? matches one character and * matches any sequence.
func (p *parser) pattern() []byte {
	p.pos += 2
	var w []byte
	for ; ; p.pos++ {
		switch {
		case p.pos >= len(p.text):
			p.fail("")
		case p.text[p.pos] == '\'':
			p.pos++
			if string(w) != "" && w[0] == '$' && p.o.Params[string(w[1:])] != nil {
				w = p.substitute(p.o.Params[string(w[1:])])
			}
			return w
		case p.text[p.pos] == '\\' && p.pos+1 < len(p.text) && strings.IndexByte(`'\`, p.text[p.pos+1]) >= 0:
			p.pos++
		}
		w = append(w, p.text[p.pos])
	}
}

// quoted parses a quoted string, preserving its backslash escapes.
func (p *parser) quoted() []byte {
	quote := p.text[p.pos]
	var text []byte
	for p.pos++; ; p.pos++ {
		switch {
		case p.pos >= len(p.text):
			p.fail("")
		case p.text[p.pos] == quote:
			p.pos++
			return text
		case p.text[p.pos] == '\\' && p.pos+1 < len(p.text):
			text = append(text, '\\')
			p.pos++
		}
		text = append(text, p.text[p.pos])
	}
}

// phrase parses a quoted exact phrase.
func (p *parser) phrase(fields []int) *node {
	at := p.pos
	text := p.quoted()
	if len(text) > 1 && text[0] == '$' && p.o.Params[string(text[1:])] != nil {
		text = p.substitute(p.o.Params[string(text[1:])])
	}
	if len(text) == 0 {
		return p.emptyText(at, fields)
	}
	n := p.newNode(node{op: opPhrase, at: at, fields: fields, inOrder: true})
	for {
		var w []byte
		if w, text = nextWord(nil, text); len(w) == 0 {
			break
		}
		if p.o.KeepStop || !p.ix.StopWords[string(w)] {
			n.children = append(n.children, p.newNode(node{op: opWord, at: at, fields: fields, verbatim: true, text: string(truncateTerm(w))}))
		}
	}
	switch len(n.children) {
	case 0:
		return nil
	case 1:
		return n.children[0]
	}
	return n
}

// emptyText returns a node that matches empty TEXT values, which requires INDEXEMPTY.
func (p *parser) emptyText(at int, fields []int) *node {
	var children []*node
	if fields == nil {
		fields = p.q.fields
	}
	for i, f := range p.ix.Fields {
		if f.Type == Text && f.IndexEmpty && (fields == nil || slices.Contains(fields, i)) {
			children = append(children, p.newNode(node{op: opMarker, at: at, text: string(markerEmpty), fields: []int{i}}))
		}
	}
	if children == nil {
		p.pos = at
		p.fail("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	}
	return p.newNode(node{op: opOr, at: at, children: children})
}

// tags parses a tag union such as { a | b }.
func (p *parser) tags(field int) *node {
	f := &p.ix.Fields[field]
	all := p.newNode(node{op: opOr, at: p.pos})
	p.expect("{")
	for {
		all.children = append(all.children, p.tag(f, field))
		if p.accept("}") {
			break
		}
		p.expect("|")
	}
	if len(all.children) == 1 {
		return all.children[0]
	}
	return all
}

func (p *parser) tag(f *Field, field int) *node {
	for p.pos < len(p.text) && p.text[p.pos] <= ' ' {
		p.pos++
	}
	n := p.newNode(node{op: opTag, at: p.pos, fields: []int{field}})
	fold := func(w []byte) string {
		if !f.CaseSensitive {
			w = lower(w)
		}
		return string(truncateTerm(bytes.TrimSpace(w)))
	}
	var w []byte
	var leadingStar, trailingStar bool
	switch {
	case p.pos == len(p.text) || p.text[p.pos] == '|' || p.text[p.pos] == '}':
		p.fail("")
	case p.text[p.pos] == '"' || p.text[p.pos] == '\'':
		w = unescape(p.quoted())
	case p.patternFollows():
		n.op, n.text = opPattern, fold(p.pattern())
		return n
	default:
		leadingStar = p.acceptStar()
		w, trailingStar = p.tagText(), p.acceptStar()
	}
	switch n.text = fold(w); {
	case n.text == "" && (leadingStar || trailingStar):
		p.fail("")
	case leadingStar || trailingStar:
		p.affix(n, n.text, leadingStar, trailingStar)
	case n.text == "" && !f.IndexEmpty:
		p.fail("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	case n.text == "":
		n.op, n.text = opMarker, string(markerEmpty)
	}
	return n
}

// tagText consumes input up to the next unescaped |, } or *.
func (p *parser) tagText() (w []byte) {
	for ; p.pos < len(p.text); p.pos++ {
		switch c := p.text[p.pos]; {
		case c == '|' || c == '}' || c == '*':
			return w
		case c == '$' && len(w) == 0 && p.o.Dialect >= 2:
			w = append(w, p.param()...)
			p.pos--
		case c == '\\' && p.pos+1 < len(p.text):
			p.pos++
			w = append(w, p.text[p.pos])
		default:
			w = append(w, c)
		}
	}
	return w
}

// unescape removes backslash escapes in place.
func unescape(text []byte) []byte {
	out := text[:0]
	for i := 0; i < len(text); i++ {
		if text[i] == '\\' && i+1 < len(text) {
			i++
		}
		out = append(out, text[i])
	}
	return out
}
