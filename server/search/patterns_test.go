package search

import (
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"
)

func editDistance(a, b []rune) int {
	if len(a) == 0 || len(b) == 0 {
		return len(a) + len(b)
	}
	if a[0] == b[0] {
		return editDistance(a[1:], b[1:])
	}
	return 1 + min(editDistance(a[1:], b), editDistance(a, b[1:]), editDistance(a[1:], b[1:]))
}

func TestPatternsMatchReference(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	word := func(letters string) (w []rune) {
		for range rnd.IntN(8) {
			w = append(w, []rune(letters)[rnd.IntN(len([]rune(letters)))])
		}
		return w
	}
	rows := make([]int, 9) // scratch space, deliberately not cleared between calls
	for range 20000 {
		a, b, limit := word("abé"), word("abé"), 1+rnd.IntN(maxSpellDistance)
		if got := withinEditDistance(rows[:len(a)+1], a, string(b), limit); got != (editDistance(a, b) <= limit) {
			t.Fatalf("withinEditDistance(%q, %q, %d) = %v", string(a), string(b), limit, got)
		}
		pattern, name := string(word("ab*?")), string(word("ab"))
		want, _ := path.Match(pattern, name)
		if got, _ := new(wildcard).match(pattern, name, neverYield); got != want {
			t.Fatalf("match(%q, %q) = %v", pattern, name, got)
		}
	}
}

// An expensive query has yield points in proportion to its work, and its result is correct when it
// yields at every one.
func TestExpensiveQueriesYield(t *testing.T) {
	ix := NewIndex(definition(t, "SCHEMA t TEXT"))
	many := make([]string, 500)
	for i := range many {
		many[i] = fmt.Sprint("-w", i)
	}
	for i := range 1000 {
		mustPut(t, ix, fmt.Sprint(i), fmt.Sprint("w", i, strings.Repeat(" x y", 50*min(i%10, 1))))
	}
	long := strings.Repeat("a", 2000)
	mustPut(t, ix, "long", long+long+"b")
	for _, test := range []struct {
		query        string
		total, steps int
	}{
		{"w'*" + long + "b'", 1, 500},
		{strings.Join(many, " "), 501, 10},
		{"(" + strings.Repeat("x|", 5000) + "w0) -w7", 900, 3},
		{`"x y y x"`, 0, 3},
	} {
		s, steps := mustSearch(t, ix, test.query, Order{By: -1}), 1
		for ; !s.Step(func() bool { return false }); steps++ {
		}
		if s.Total != test.total || steps < test.steps {
			t.Errorf("%.20s: %d documents in %d steps, want %d in at least %d", test.query, s.Total, steps, test.total, test.steps)
		}
	}
	s := mustSearch(t, ix, strings.Repeat("w1* ", maxLists/5+1), Order{By: -1})
	for !s.Step(neverYield) {
	}
	if s.Err() != errTooComplex {
		t.Errorf("query with too many posting lists: got %v, want errTooComplex", s.Err())
	}
}
