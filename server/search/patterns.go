package search

import (
	"strings"
	"unicode/utf8"
)

// namesMost is how many words a pattern stands for at most, by default.
const namesMost = 200

// expansion is the state of the search for the words of a pattern.
type expansion struct {
	field    int    // among those that the pattern is about
	from     string // word at which the search continues
	seen     map[string]bool
	wildcard wildcard // how far that word has been compared
	text     []rune   // of a fuzzy word
	rows     []int
}

// effortOf is the work of comparing a word, in the units of [plan.spend].
func effortOf(word string) int { return 1 + len(word)/8 }

// expand finds the words or tags of a pattern. Those that only dead documents have do not count.
func (p *plan) expand(n *node) (done bool) {
	if n.expansion == nil {
		n.expansion = &expansion{seen: map[string]bool{}}
	}
	x := n.expansion
	for fields := p.textFields(n); x.field < len(fields); x.field, x.from = x.field+1, "" {
		i, k := fields[x.field], word
		if p.ix.Fields[i].Type == Tag {
			k = tag
		}
		if x.from == "" && n.op == opPrefix {
			x.from = n.text
		}
		done = true
		p.ix.terms.from(placeOf(i, k), []byte(x.from), func(ref uint32) bool {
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
			if done = p.spend(effortOf(name)); !done {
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

// matches compares a word with the pattern of n. It is to be repeated if it is not done.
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
		x.text = []rune(n.text[:min(len(n.text), nameMost)])
		x.rows = make([]int, len(x.text)+1)
	}
	return similar(x.rows, x.text, name, n.changes), true
}

// wildcard is an interrupted comparison with a pattern. Backtracking takes up to the product of both lengths.
type wildcard struct {
	name string
	i, j int // positions in the pattern and the name
	star int // position after the last star; 0: there was none
	mark int // position in the name at which that star ends
}

// wildcardSteps is how many steps a comparison takes between two calls of more.
const wildcardSteps = 1 << 12

// match reports whether a name fits a pattern with ? and *. If more interrupts it, the next call for the same
// name continues.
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

// similar reports whether the edit distance of name and text is at most limit. It computes only the cells within
// limit of the diagonal, so its time is linear. rows is memory for one more than the letters of text.
func similar(rows []int, text []rune, name string, limit int) bool {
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
			rows[end] = limit + 1 // enters the band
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
