package search

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// Under random updates a Dictionary matches a sorted slice, and an earlier snapshot stays unchanged.
func TestDictionaryIsASortedSet(t *testing.T) {
	for seed := range uint64(5) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var d Dictionary
		var model, before []string
		var snapshot []Part
		for step := range 300 {
			var words [][]byte
			for range 1 + rnd.IntN(100) {
				words = append(words, fmt.Appendf(nil, "%d%s", rnd.IntN(3000), strings.Repeat("x", rnd.IntN(2)*rnd.IntN(300))))
			}
			if step == 150 {
				snapshot, before = d.Parts(), slices.Clone(model)
			}
			size, change := len(model), d.Add
			if rnd.IntN(3) == 0 {
				change = d.Delete
				model = slices.DeleteFunc(model, func(w string) bool {
					return slices.ContainsFunc(words, func(o []byte) bool { return string(o) == w })
				})
			} else {
				for _, w := range words {
					model = append(model, string(w))
				}
				slices.Sort(model)
				model = slices.Compact(model)
			}
			if n, want := change(words), max(len(model)-size, size-len(model)); n != want || d.Len() != len(model) {
				t.Fatalf("seed %d: changed %d words, Len = %d; want %d and %d", seed, n, d.Len(), want, len(model))
			}
			if got := wordsOf(d.Parts()); !slices.Equal(got, model) {
				t.Fatalf("seed %d: got words %q, want %q", seed, got, model)
			}
			for _, w := range words {
				if _, ok := slices.BinarySearch(model, string(w)); d.Has(string(w)) != ok {
					t.Fatalf("seed %d: Has(%q) is not %v", seed, w, ok)
				}
			}
		}
		if !slices.Equal(wordsOf(snapshot), before) {
			t.Errorf("seed %d: the snapshot changed", seed)
		}
		if d.Delete(toByteSlices(model)); d.Len() != 0 || d.Memory() != 0 {
			t.Errorf("seed %d: an empty dictionary has %d words and takes %d bytes", seed, d.Len(), d.Memory())
		}
	}
}

func wordsOf(parts []Part) (all []string) {
	for _, p := range parts {
		all = slices.AppendSeq(all, p.Words())
	}
	return all
}

func toByteSlices(words []string) (all [][]byte) {
	for _, w := range words {
		all = append(all, []byte(w))
	}
	return all
}

// Suggestions match a brute-force scan of all documents, however often the check yields.
func TestSpellcheckMatchesBruteForce(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 0))
	randomWord := func() string {
		w := make([]byte, 3+rnd.IntN(3))
		for i := range w {
			w[i] = "klmno"[rnd.IntN(5)]
		}
		return string(w)
	}
	ix := NewIndex(definition(t, "SCHEMA a TEXT b TEXT"))
	docs := map[string][]string{}
	for range 400 {
		key := fmt.Sprint(rnd.IntN(200))
		docs[key] = []string{randomWord(), randomWord(), randomWord()}
		if err := ix.Put([]byte(key), hashDoc(docs[key][0]+" "+docs[key][1], docs[key][2])); err != nil {
			t.Fatal(err)
		}
	}
	var d Dictionary
	d.Add(toByteSlices([]string{"klm", "nnnnnnn"}))
	for range 50 {
		w := randomWord()
		sp := &Spelling{Text: []byte(w), Distance: 1 + rnd.IntN(2), Dialect: 2}
		have := map[string]int{}
		for _, words := range docs {
			slices.Sort(words)
			for _, o := range slices.Compact(slices.Clone(words)) {
				have[o]++
			}
		}
		want := map[string]float64{}
		for o, n := range have {
			if withinEditDistance(make([]int, len(w)+1), []rune(w), o, sp.Distance) {
				want[o] = float64(n) / float64(len(docs))
			}
		}
		if _, ok := want["klm"]; !ok && withinEditDistance(make([]int, len(w)+1), []rune(w), "klm", sp.Distance) {
			want["klm"] = 0
		}
		for _, more := range []func() bool{neverYield, func() bool { return false }, func() bool { return rnd.IntN(2) == 0 }} {
			s, err := sp.Check(ix, 0, []*Dictionary{&d}, nil)
			if err != nil {
				t.Fatal(err)
			}
			for !s.Step(more) {
			}
			if have[w] > 0 {
				if len(s.Unknown) != 0 {
					t.Errorf("%s is reported as misspelled, but %d documents contain it", w, have[w])
				}
				continue
			}
			got := map[string]float64{}
			for _, g := range s.Unknown[0].Suggestions {
				got[g.Word] = g.Score
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("suggestions for %s: got %v, want %v", w, got, want)
			}
		}
	}
}
