package search

import (
	"strings"
	"unicode/utf8"
)

// defaultMaxExpansions is the default limit on the terms a pattern expands to.
const defaultMaxExpansions = 200

// expansion is the resumable state of expanding a pattern into matching terms.
type expansion struct {
	field    int    // current index into the pattern's fields
	from     string // term at which to resume
	seen     map[string]bool
	wildcard wildcard // progress of the wildcard match against the term in from
	text     []rune   // the query term, for fuzzy matching
	rows     []int
}

// compareCost returns the cost of matching word against a pattern, in the units of [plan.spend].
func compareCost(word string) int { return 1 + len(word)/8 }

// expand collects the words or tags that match n's pattern, skipping terms found only in dead
// documents.
func (p *plan) expand(n *node) (done bool) {
	if n.expansion == nil {
		n.expansion = &expansion{seen: map[string]bool{}}
	}
	x := n.expansion
	for fields := p.textFields(n); x.field < len(fields); x.field, x.from = x.field+1, "" {
		i, k := fields[x.field], kindWord
		if p.ix.Fields[i].Type == Tag {
			k = kindTag
		}
		if x.from == "" && n.op == opPrefix {
			x.from = n.text
		}
		done = true
		p.ix.terms.ascend(fieldKindOf(i, k), []byte(x.from), func(ref uint32) bool {
			name, ok := string(p.ix.terms.name(ref)), false
			if ok, done = p.matches(n, name); !done {
				x.from = name
				return false
			}
			if ok && !x.seen[name] && p.ix.inUse(ref) {
				if len(n.names) == p.q.expansions {
					p.truncated = true
					return false
				}
				n.names, x.seen[name] = append(n.names, name), true
			}
			if done = p.spend(compareCost(name)); !done {
				x.from = name + "\x00"
			}
			return done && (ok || n.op != opPrefix)
		})
		if !done {
			return false
		}
	}
	x.seen = nil
	return true
}

// matches tests a term against n's pattern. If done is false, the time slice ended and matches must be
// called again.
func (p *plan) matches(n *node, name string) (ok, done bool) {
	x := n.expansion
	switch n.op {
	case opPrefix:
		return strings.HasPrefix(name, n.text), true
	case opSuffix:
		return strings.HasSuffix(name, n.text), true
	case opInfix:
		return strings.Contains(name, n.text), true
	case opPattern:
		return x.wildcard.match(n.text, name, p.more)
	}
	if x.text == nil {
		x.text = []rune(n.text[:min(len(n.text), maxTermBytes)])
		x.rows = make([]int, len(x.text)+1)
	}
	return withinEditDistance(x.rows, x.text, name, n.maxEdits), true
}

// wildcard is the state of a suspended wildcard match. Matching must be able to yield because
// backtracking is O(len(pattern) * len(name)).
type wildcard struct {
	name string
	i, j int // positions in the pattern and the name
	star int // pattern position after the last *, or 0 if none
	mark int // position in the name where the last *'s match ends
}

// wildcardSteps is the number of matching steps between checks of the time budget.
const wildcardSteps = 1 << 12

// match reports whether name matches a pattern with ? and * wildcards. If it yields, the next call with
// the same name resumes the match.
func (w *wildcard) match(pattern, name string, more func() bool) (ok, done bool) {
	if w.name != name {
		*w = wildcard{}
	}
	i, j, star, mark := w.i, w.j, w.star, w.mark
	for steps := 1; ; steps++ {
		switch {
		case steps%wildcardSteps == 0 && !more():
			*w = wildcard{name, i, j, star, mark}
			return false, false
		case i < len(pattern) && pattern[i] == '*':
			i++
			star, mark = i, j
		case j == len(name):
			return i == len(pattern), true
		case i < len(pattern) && pattern[i] == '?':
			_, n := utf8.DecodeRuneInString(name[j:])
			i, j = i+1, j+n
		case i < len(pattern) && pattern[i] == name[j]:
			i, j = i+1, j+1
		case star > 0:
			mark++
			i, j = star, mark
		default:
			return false, true
		}
	}
}

// withinEditDistance reports whether the Levenshtein distance between name and text is at most limit.
// It computes only a band around the diagonal, so it runs in linear time. rows is scratch space of
// length len(text)+1.
func withinEditDistance(rows []int, text []rune, name string, limit int) bool {
	if d := utf8.RuneCountInString(name) - len(text); d > limit || -d > limit {
		return false
	}
	for i := range min(limit+1, len(rows)) {
		rows[i] = i
	}
	row := 0
	for _, c := range name {
		row++
		first, end := max(row-limit-1, 0), min(row+limit, len(text))
		if row+limit <= len(text) {
			// The previous row did not compute this cell, so treat it as over the limit.
			rows[end] = limit + 1
		}
		diagonal := rows[first]
		rows[first] = min(row, limit+1)
		best := rows[first]
		for i := first; i < end; i++ {
			cost := diagonal
			if text[i] != c {
				cost = 1 + min(diagonal, rows[i], rows[i+1])
			}
			diagonal, rows[i+1] = rows[i+1], cost
			best = min(best, cost)
		}
		if best > limit {
			return false
		}
	}
	return rows[len(text)] <= limit
}
