package search

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// lettersLeast is how many letters a prefix, suffix or part of a word has at least, by default.
const lettersLeast = 2

// raw reads what reaches to the next separator that is not escaped, without its backslashes.
func (p *parser) raw() []byte {
	var w []byte
	for ; p.at < len(p.text); p.at++ {
		c := p.text[p.at]
		if separates(c) {
			if !escapes(p.text[p.at:]) {
				break
			}
			p.at++
			c = p.text[p.at]
		}
		w = append(w, c)
	}
	return w
}

// term reads a word or a pattern; nil for a stop word.
func (p *parser) term(fields []int) *node {
	at := p.at
	n := p.node(node{op: opWord, at: at, fields: fields, plain: p.o.Verbatim})
	switch c := p.peek(); {
	case c == '%':
		p.fuzzy(n)
		return n
	case p.quotedFollows():
		n.op, n.text = opPattern, string(lower(p.pattern()))
		return n
	case c == '$':
		from := p.at
		if len(p.param()) == 0 {
			return p.emptyText(at, fields)
		}
		p.at = from // a star may follow
	}
	front := p.takeStar()
	var w []byte
	if p.at < len(p.text) && p.text[p.at] == '$' {
		w = lower(p.param())
	} else {
		w = lower(p.raw())
	}
	if len(w) == 0 {
		p.fail("")
	}
	back := p.takeStar()
	if !front && !back {
		return p.filterStop(n, w)
	}
	p.affix(n, string(w), front, back)
	return n
}

// affix makes n one for the words that begin with w, end with it or have it inside.
func (p *parser) affix(n *node, w string, front, back bool) {
	n.text = w
	switch {
	case len([]rune(w)) < cmp.Or(p.o.MinPrefix, lettersLeast):
		n.op = opNone
	case front && back:
		n.op = opInfix
	case front:
		n.op = opSuffix
	default:
		n.op = opPrefix
	}
}

func (p *parser) takeStar() bool {
	if p.at < len(p.text) && p.text[p.at] == '*' {
		p.at++
		return true
	}
	return false
}

// filterStop gives n its word with its synonyms; it returns nil for a stop word.
func (p *parser) filterStop(n *node, w []byte) *node {
	n.text = string(clip(w))
	if !p.o.KeepStop && p.ix.StopWords[n.text] {
		return nil
	}
	if !n.plain {
		if p.nodes += p.ix.Synonyms.count(n.text); p.nodes > nodesMost {
			p.failf("The query has more than %d parts with all synonyms", nodesMost)
		}
		n.names = p.ix.Synonyms.others(n.text)
	}
	return n
}

// fuzzy reads a word between signs of %, up to three on each side.
func (p *parser) fuzzy(n *node) {
	count := func() (n int) {
		for p.at < len(p.text) && p.text[p.at] == '%' {
			p.at++
			n++
		}
		return n
	}
	n.op, n.changes = opFuzzy, count()
	if p.at < len(p.text) && p.text[p.at] == '$' {
		n.text = string(lower(p.param()))
	} else {
		n.text = string(lower(p.raw()))
	}
	if after := count(); n.changes > 3 || after != n.changes || n.text == "" {
		p.fail("")
	}
}

// quotedFollows reports whether a pattern such as w'a?b*' comes next.
func (p *parser) quotedFollows() bool {
	rest := p.text[p.at:]
	return len(rest) > 2 && rest[0] == 'w' && rest[1] == '\''
}

// pattern reads w'…', in which ? is any letter, and * any number of them.
func (p *parser) pattern() []byte {
	p.at += 2
	var w []byte
	for ; ; p.at++ {
		switch {
		case p.at >= len(p.text):
			p.fail("")
		case p.text[p.at] == '\'':
			p.at++
			if string(w) != "" && w[0] == '$' && p.o.Params[string(w[1:])] != nil {
				w = p.substitute(p.o.Params[string(w[1:])])
			}
			return w
		case p.text[p.at] == '\\' && p.at+1 < len(p.text) && strings.IndexByte(`'\`, p.text[p.at+1]) >= 0:
			p.at++
		}
		w = append(w, p.text[p.at])
	}
}

// quoted reads a text in quotes.
func (p *parser) quoted() []byte {
	quote := p.text[p.at]
	var text []byte
	for p.at++; ; p.at++ {
		switch {
		case p.at >= len(p.text):
			p.fail("")
		case p.text[p.at] == quote:
			p.at++
			return text
		case p.text[p.at] == '\\' && p.at+1 < len(p.text):
			text = append(text, '\\')
			p.at++
		}
		text = append(text, p.text[p.at])
	}
}

// phrase reads words in quotes, which follow each other.
func (p *parser) phrase(fields []int) *node {
	at := p.at
	text := p.quoted()
	if len(text) > 1 && text[0] == '$' && p.o.Params[string(text[1:])] != nil {
		text = p.substitute(p.o.Params[string(text[1:])])
	}
	if len(text) == 0 {
		return p.emptyText(at, fields)
	}
	n := p.node(node{op: opPhrase, at: at, fields: fields, inOrder: true})
	for {
		var w []byte
		if w, text = nextWord(nil, text); len(w) == 0 {
			break
		}
		if p.o.KeepStop || !p.ix.StopWords[string(w)] {
			n.kids = append(n.kids, p.node(node{op: opWord, at: at, fields: fields, plain: true, text: string(clip(w))}))
		}
	}
	switch len(n.kids) {
	case 0:
		return nil
	case 1:
		return n.kids[0]
	}
	return n
}

// emptyText is for texts without a word.
func (p *parser) emptyText(at int, fields []int) *node {
	var kids []*node
	if fields == nil {
		fields = p.q.fields
	}
	for i, f := range p.ix.Fields {
		if f.Type == Text && f.IndexEmpty && (fields == nil || slices.Contains(fields, i)) {
			kids = append(kids, p.node(node{op: opMark, at: at, text: string(empty), fields: []int{i}}))
		}
	}
	if kids == nil {
		p.at = at
		p.fail("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	}
	return p.node(node{op: opOr, at: at, kids: kids})
}

// tags reads { a | b }: documents with one of the tags.
func (p *parser) tags(field int) *node {
	f := &p.ix.Fields[field]
	all := p.node(node{op: opOr, at: p.at})
	p.expect("{")
	for {
		all.kids = append(all.kids, p.tag(f, field))
		if p.take("}") {
			break
		}
		p.expect("|")
	}
	if len(all.kids) == 1 {
		return all.kids[0]
	}
	return all
}

func (p *parser) tag(f *Field, field int) *node {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
	n := p.node(node{op: opTag, at: p.at, fields: []int{field}})
	fold := func(w []byte) string {
		if !f.CaseSensitive {
			w = lower(w)
		}
		return string(clip(bytes.TrimSpace(w)))
	}
	var w []byte
	var front, back bool
	switch {
	case p.at == len(p.text) || p.text[p.at] == '|' || p.text[p.at] == '}':
		p.fail("")
	case p.text[p.at] == '"' || p.text[p.at] == '\'':
		w = unescape(p.quoted())
	case p.quotedFollows():
		n.op, n.text = opPattern, fold(p.pattern())
		return n
	default:
		front = p.takeStar()
		w, back = p.tagText(), p.takeStar()
	}
	switch n.text = fold(w); {
	case n.text == "" && (front || back):
		p.fail("")
	case front || back:
		p.affix(n, n.text, front, back)
	case n.text == "" && !f.IndexEmpty:
		p.fail("Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	case n.text == "":
		n.op, n.text = opMark, string(empty)
	}
	return n
}

// tagText reads up to the next |, } or star that is not escaped.
func (p *parser) tagText() (w []byte) {
	for ; p.at < len(p.text); p.at++ {
		switch c := p.text[p.at]; {
		case c == '|' || c == '}' || c == '*':
			return w
		case c == '$' && len(w) == 0 && p.o.Dialect >= 2:
			w = append(w, p.param()...)
			p.at--
		case c == '\\' && p.at+1 < len(p.text):
			p.at++
			w = append(w, p.text[p.at])
		default:
			w = append(w, c)
		}
	}
	return w
}

// unescape takes backslashes away that protect something.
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
