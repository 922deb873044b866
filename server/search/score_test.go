package search

import (
	"fmt"
	"testing"
)

// BM25STD scores match Redis's.
func TestScores(t *testing.T) {
	ix := NewIndex(definition(t, "SCHEMA title TEXT WEIGHT 10 body TEXT"))
	for i, doc := range [][2]string{{"red shoe", "one two three"}, {"red shoe now", "one two three four five"}, {"red shoe now here", "one two three four five"}} {
		if err := ix.Put(fmt.Append(nil, i), hashDoc(doc[0], doc[1])); err != nil {
			t.Fatal(err)
		}
	}
	got := ""
	find(t, ix, "red shoe", Order{Count: 10, By: -1}, func(key []byte, h *Hit) { got += fmt.Sprintf("%s %.4f, ", key, h.Score) })
	if want := "0 0.5389, 1 0.5238, 2 0.5118, "; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func find(t testing.TB, ix *Index, text string, o Order, visit func(key []byte, h *Hit)) *Search {
	t.Helper()
	q, err := ParseQuery([]byte(text), ix, &QueryOptions{Dialect: 2, Slop: -1})
	if err != nil {
		t.Fatal(err)
	}
	s := ix.Search(q, o)
	for !s.Step(neverYield) {
	}
	s.Hits(visit)
	return s
}

// Hits sorts the hits and visits them in order.
func (s *Search) Hits(visit func(key []byte, h *Hit)) {
	for !s.Sort(neverYield) {
	}
	for key, h, ok := s.Next(); ok; key, h, ok = s.Next() {
		visit(key, h)
	}
}
