package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func neverYield() bool { return true }

func definition(t testing.TB, schema string) *Definition {
	t.Helper()
	var args [][]byte
	for w := range strings.FieldsSeq(schema) {
		args = append(args, []byte(w))
	}
	d, err := ParseDefinition(args)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// hashDoc builds a hash document from values in schema order. "-" denotes a missing field.
func hashDoc(values ...string) *Document {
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

// eachLiveKey visits the keys of the live documents in a posting list.
func (ix *Index) eachLiveKey(l *postingList, isWord bool, visit func(key string)) {
	walk := func(doc uint32, seek func(uint32) uint32) {
		for ; doc != noDoc; doc = seek(doc + 1) {
			if ix.docs.alive(doc) {
				visit(string(ix.docs.key(doc)))
			}
		}
	}
	if isWord {
		r := ix.mem.readPostings(l, withPositions)
		walk(r.doc, r.seek)
	} else {
		r := ix.mem.readDocs(l)
		walk(r.doc, r.seek)
	}
}

// After random updates, deletions and GC, posting lists hold the same documents as a reference model.
func TestPostingListsMatchModel(t *testing.T) {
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
			if err := ix.Put([]byte(key), hashDoc(d.tag, fmt.Sprint(d.price), d.text)); err != nil {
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
		check := func(name string, l *postingList, isWord bool, wanted func(doc) bool) {
			t.Helper()
			var got, want []string
			ix.eachLiveKey(l, isWord, func(key string) { got = append(got, key) })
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
			check(name, &ix.terms.at(ix.terms.find(fieldKindOf(0, kindTag), []byte(name))).postingList, false, func(d doc) bool { return d.tag == name })
		}
		for i := range 4 {
			name := fmt.Sprint("w", i)
			check(name, &ix.terms.at(ix.terms.find(fieldKindOf(2, kindWord), []byte(name))).postingList, true, func(d doc) bool { return strings.Contains(d.text, name) })
		}
		for i := range ix.numbers[1].buckets {
			low, high := ix.numbers[1].buckets[i].low, 1e9
			if i+1 < len(ix.numbers[1].buckets) {
				high = ix.numbers[1].buckets[i+1].low
			}
			check("range", &ix.numbers[1].buckets[i].list, false, func(d doc) bool { return float64(d.price) >= low && float64(d.price) < high })
		}
		if ix.Len() != len(docs) {
			t.Fatal(ix.Len(), len(docs))
		}
		if seed == 0 {
			t.Log("ranges", len(ix.numbers[1].buckets), "bytes", ix.mem.used)
		}
	}
}

// Incremental GC terminates even when several lists each need more than one step.
func TestGCTerminates(t *testing.T) {
	ix := NewIndex(definition(t, "SCHEMA tags TAG"))
	key := func(i int) []byte { return fmt.Append(nil, i) }
	for i := range 200000 {
		if err := ix.Put(key(i), hashDoc("a,b,c")); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 100001 {
		ix.Delete(key(i))
	}
	steps := 1
	for ; ix.Clean(func() bool { return false }); steps++ {
		if steps > 1000 {
			t.Fatal("GC did not finish in 1000 steps")
		}
	}
	if ix.mem.postings != 3*99999 {
		t.Errorf("%d postings remain after %d GC steps", ix.mem.postings, steps)
	}
}

func TestTooManySteps(t *testing.T) {
	args := [][]byte{[]byte("*")}
	for range maxSteps + 1 {
		args = append(args, []byte("FILTER"), []byte("1"))
	}
	if _, err := ParseAggregation(args[:len(args)-2], &Settings{}); err != nil {
		t.Error(err)
	}
	if _, err := ParseAggregation(args, &Settings{}); err == nil || !strings.Contains(err.Error(), "at most 256 steps") {
		t.Error(err)
	}
}
