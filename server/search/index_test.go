package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func always() bool { return true }

func definition(t testing.TB, schema string) *Definition {
	t.Helper()
	var args [][]byte
	for _, w := range strings.Fields(schema) {
		args = append(args, []byte(w))
	}
	d, err := ParseDefinition(args)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// hashOf is a document of a hash: its values in the order of the fields; "-" is none.
func hashOf(values ...string) *Document {
	d := &Document{Score: 1}
	for _, v := range values {
		one := Value{There: v != "-"}
		if one.There {
			one.Texts = [][]byte{[]byte(v)}
		}
		d.Values = append(d.Values, one)
	}
	return d
}

// eachIn visits the keys of a list that are alive.
func (ix *Index) eachIn(l *list, isWord bool, visit func(key string)) {
	walk := func(doc uint32, seek func(uint32) uint32) {
		for ; doc != none; doc = seek(doc + 1) {
			if ix.docs.alive(doc) {
				visit(string(ix.docs.key(doc)))
			}
		}
	}
	if isWord {
		r := ix.mem.mentions(l, placed)
		walk(r.doc, r.seek)
	} else {
		r := ix.mem.read(l)
		walk(r.doc, r.seek)
	}
}

// Lists that are changed, cleaned and walked in any order have what a sorted slice has.
func TestListsAreSortedSlices(t *testing.T) {
	for seed := range uint64(5) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		ix := NewIndex(definition(t, "SCHEMA tags TAG price NUMERIC text TEXT"))
		type doc struct {
			tag, text string
			price     int
		}
		docs := map[string]doc{}
		for step := range 20000 {
			key := fmt.Sprint("doc:", rnd.IntN(3000))
			if rnd.IntN(10) == 0 {
				ix.Delete([]byte(key))
				delete(docs, key)
				continue
			}
			d := doc{fmt.Sprint("t", rnd.IntN(5)), fmt.Sprint("w", rnd.IntN(4), " x w", rnd.IntN(4)), int(rnd.ExpFloat64() * 20)}
			if err := ix.Put([]byte(key), hashOf(d.tag, fmt.Sprint(d.price), d.text)); err != nil {
				t.Fatal(err)
			}
			docs[key] = d
			if step%5000 == 4000 {
				for ix.Clean(func() bool { return rnd.IntN(3) > 0 }) {
					ix.Delete([]byte("doc:1"))
					delete(docs, "doc:1")
				}
			}
		}
		check := func(name string, l *list, isWord bool, wanted func(doc) bool) {
			t.Helper()
			var got, want []string
			ix.eachIn(l, isWord, func(key string) { got = append(got, key) })
			for key, d := range docs {
				if wanted(d) {
					want = append(want, key)
				}
			}
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, %s: %d documents, want %d", seed, name, len(got), len(want))
			}
		}
		for i := range 5 {
			name := fmt.Sprint("t", i)
			check(name, &ix.terms.at(ix.terms.find(placeOf(0, tag), []byte(name))).list, false, func(d doc) bool { return d.tag == name })
		}
		for i := range 4 {
			name := fmt.Sprint("w", i)
			check(name, &ix.terms.at(ix.terms.find(placeOf(2, word), []byte(name))).list, true, func(d doc) bool { return strings.Contains(d.text, name) })
		}
		for i := range ix.numbers[1].ranges {
			low, high := ix.numbers[1].ranges[i].low, 1e9
			if i+1 < len(ix.numbers[1].ranges) {
				high = ix.numbers[1].ranges[i+1].low
			}
			check("range", &ix.numbers[1].ranges[i].list, false, func(d doc) bool { return float64(d.price) >= low && float64(d.price) < high })
		}
		if ix.Len() != len(docs) {
			t.Fatal(ix.Len(), len(docs))
		}
		if seed == 0 {
			t.Log("ranges", len(ix.numbers[1].ranges), "bytes", ix.mem.used)
		}
	}
}

// Cleaning comes to its end, also with several lists that take more than one go each.
func TestCleaningEnds(t *testing.T) {
	ix := NewIndex(definition(t, "SCHEMA tags TAG"))
	key := func(i int) []byte { return fmt.Append(nil, i) }
	for i := range 200000 {
		if err := ix.Put(key(i), hashOf("a,b,c")); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 100001 {
		ix.Delete(key(i))
	}
	goes := 1
	for ; ix.Clean(func() bool { return false }); goes++ {
		if goes > 1000 {
			t.Fatal("there is no end")
		}
	}
	if ix.mem.postings != 3*99999 {
		t.Errorf("%d postings are left after %d goes", ix.mem.postings, goes)
	}
}

func TestTooManySteps(t *testing.T) {
	args := [][]byte{[]byte("*")}
	for range stepsMax + 1 {
		args = append(args, []byte("FILTER"), []byte("1"))
	}
	if _, err := ParseAggregation(args[:len(args)-2], &Settings{}); err != nil {
		t.Error(err)
	}
	if _, err := ParseAggregation(args, &Settings{}); err == nil || !strings.Contains(err.Error(), "at most 256 steps") {
		t.Error(err)
	}
}
