package suggest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func always() bool { return true }

// Under random updates a Set matches a map, searches match a brute-force scan, and a snapshot does not
// change.
func TestSetMatchesModel(t *testing.T) {
	for seed := range uint64(5) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		randomText := func(limit int) string {
			w := make([]byte, 1+rnd.IntN(limit))
			for i := range w {
				w[i] = "abAB"[rnd.IntN(4)]
			}
			return string(w)
		}
		var s Set
		model, frozen, frozenWant := map[string]Entry{}, (*Set)(nil), []Entry(nil)
		for step := range 3000 {
			e := Entry{randomText(8), float64(1 + rnd.IntN(100)), strings.Repeat("p", rnd.IntN(2)*rnd.IntN(200))}
			if step == 2000 {
				frozen, frozenWant = s.Freeze().(*Set), sorted(model)
			}
			if old, ok := model[e.Text]; rnd.IntN(4) == 0 {
				s.Delete(e.Text)
				delete(model, e.Text)
			} else {
				add := rnd.IntN(2) == 0
				s.Put(e, add)
				if add && ok {
					e.Score += old.Score
				}
				e.Payload = cmp.Or(e.Payload, old.Payload)
				model[e.Text] = e
			}
			if _, ok := model[e.Text]; s.Has(e.Text) != ok || s.Len() != len(model) {
				t.Fatalf("seed %d: Has(%s) = %v; Len = %d, want %d", seed, e.Text, s.Has(e.Text), s.Len(), len(model))
			}
		}
		if got := slices.Collect(s.All()); !slices.Equal(got, sorted(model)) {
			t.Fatalf("seed %d: got\n%v, want\n%v", seed, got, sorted(model))
		}
		if got := slices.Collect(frozen.All()); !slices.Equal(got, frozenWant) {
			t.Errorf("seed %d: the frozen set has changed", seed)
		}
		var l Loader
		for _, e := range model {
			l.Add(e)
		}
		if got := slices.Collect(l.Set().All()); !slices.Equal(got, sorted(model)) || l.Set().bytes != s.bytes {
			t.Errorf("seed %d: loading in random order gave %v", seed, got)
		}
		for range 100 {
			checkSearch(t, &s, randomText(4), rnd.IntN(2) == 0, 1+rnd.IntN(20), func() bool { return rnd.IntN(2) == 0 })
		}
	}
}

func sorted(m map[string]Entry) (all []Entry) {
	for _, e := range m {
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b Entry) int { return compare(a.Text, b.Text) })
	return all
}

func checkSearch(t *testing.T, s *Set, prefix string, fuzzy bool, limit int, more func() bool) {
	t.Helper()
	f := s.Search(prefix, fuzzy, limit)
	for !f.Step(more) {
	}
	var want []Entry
	for e := range s.All() {
		text, p := strings.ToLower(e.Text), strings.ToLower(prefix)
		edits := 0
		if !strings.HasPrefix(text, p) {
			if edits = 1; !fuzzy || !slices.ContainsFunc(prefixes(text), func(b string) bool { return withinOneEdit(b, p) }) {
				continue
			}
		}
		e.Score = f.score(e.Score, text, edits)
		want = append(want, e)
	}
	slices.SortStableFunc(want, func(a, b Entry) int { return cmp.Compare(b.Score, a.Score) })
	if got := f.Found(); !slices.Equal(got, want[:min(limit, len(want))]) {
		t.Errorf("%s, fuzzy %v, limit %d:\n%v, want\n%v", prefix, fuzzy, limit, got, want)
	}
}

func prefixes(text string) (all []string) {
	for i := range len(text) + 1 {
		all = append(all, text[:i])
	}
	return all
}

// withinOneEdit reports whether one substitution, insertion or deletion turns a into b.
func withinOneEdit(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	for i := range b {
		if len(a) == len(b) && a[:i]+a[i+1:] == b[:i]+b[i+1:] || len(a) == len(b)-1 && a == b[:i]+b[i+1:] {
			return true
		}
	}
	return false
}

// Scores match those that Redis returns.
func TestScores(t *testing.T) {
	var s Set
	for _, text := range []string{"hello", "help", "hero", "other"} {
		s.Put(Entry{Text: text, Score: 1}, false)
	}
	f := s.Search("hel", true, 5)
	f.Step(always)
	got := ""
	for _, e := range f.Found() {
		got += fmt.Sprintf("%s %.4f ", e.Text, e.Score)
	}
	if want := "help 0.7071 hello 0.5774 hero 0.0957 "; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	f = s.Search("help", false, 5)
	if f.Step(always); f.Found()[0].Score != 2147483648 {
		t.Errorf("wrong score for an exact match: %v", f.Found())
	}
}
