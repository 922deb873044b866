package search

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var modelSeeds = flag.Uint64("twin", 4, "number of seeds for TestQueriesMatchModel")

// model is a reference implementation that evaluates queries by scanning every document.
type model struct {
	ix    *Index
	docs  map[string][]string
	stems map[string]string
}

func (w *model) stem(word string) string {
	if _, ok := w.stems[word]; !ok {
		w.stems[word] = stemOf("english", []byte(word))
	}
	return w.stems[word]
}

func (w *model) has(n *node, doc []string) bool {
	anyField := func(f func(field int, words []string) bool) bool {
		for i, d := range w.ix.Fields {
			if d.Type == Text && (n.fields == nil || slices.Contains(n.fields, i)) && f(i, w.words(doc[i])) {
				return true
			}
		}
		return false
	}
	anyWord := func(wanted func(word string) bool) bool {
		return anyField(func(_ int, words []string) bool { return slices.ContainsFunc(words, wanted) })
	}
	switch n.op {
	case opAll, opOptional:
		return true
	case opWord:
		queryStem := w.stem(n.text)
		return anyWord(func(word string) bool {
			return word == n.text || !n.verbatim && (word == queryStem || w.stem(word) == queryStem && queryStem != "" || w.stem(word) == n.text)
		})
	case opPrefix:
		return anyWord(func(word string) bool { return strings.HasPrefix(word, n.text) })
	case opInfix:
		return anyWord(func(word string) bool { return strings.Contains(word, n.text) })
	case opSuffix:
		return anyWord(func(word string) bool { return strings.HasSuffix(word, n.text) })
	case opPhrase:
		return anyField(func(_ int, words []string) bool {
			return strings.Contains(" "+strings.Join(words, " ")+" ", " "+n.phrase()+" ")
		})
	case opAnd:
		return !slices.ContainsFunc(n.children, func(k *node) bool { return !w.has(k, doc) })
	case opOr:
		return slices.ContainsFunc(n.children, func(k *node) bool { return w.has(k, doc) })
	case opNot:
		return !w.has(n.children[0], doc)
	case opTag:
		return slices.Contains(strings.Split(doc[n.fields[0]], ","), n.text)
	case opRange:
		v, err := strconv.ParseFloat(doc[n.fields[0]], 64)
		return err == nil && v >= n.low && v <= n.high
	}
	return false
}

func (n *node) phrase() string {
	var all []string
	for _, k := range n.children {
		all = append(all, k.text)
	}
	return strings.Join(all, " ")
}

func (w *model) words(text string) (all []string) {
	for word := range strings.FieldsSeq(text) {
		if !w.ix.StopWords[word] {
			all = append(all, word)
		}
	}
	return all
}

// randomQuery generates a query over the model's schema.
func randomQuery(rnd *rand.Rand, depth int) string {
	word := func() string { return vocabulary[rnd.IntN(len(vocabulary))] }
	part := func() string { return randomQuery(rnd, depth-1) }
	if depth > 0 {
		switch rnd.IntN(6) {
		case 0:
			return "(" + part() + " " + part() + ")"
		case 1:
			return "(" + part() + "|" + part() + ")"
		case 2:
			return "-" + part()
		case 3:
			return "(~" + part() + " " + part() + ")"
		}
	}
	switch rnd.IntN(10) {
	case 0:
		return "*"
	case 1:
		return word()
	case 2:
		return "@title:" + word()
	case 3:
		return word()[:2] + "*"
	case 4:
		return `"` + word() + " " + word() + `"`
	case 5:
		tags := make([]string, 1+rnd.IntN(25))
		for i := range tags {
			tags[i] = fmt.Sprint("t", rnd.IntN(60))
		}
		return "@tags:{" + strings.Join(tags, " | ") + "}"
	case 6:
		return fmt.Sprintf("@tags:{t%d}", rnd.IntN(60))
	case 7:
		return fmt.Sprintf("@price:[%d +inf]", rnd.IntN(400))
	case 8:
		return "*" + word()[1:3] + "*"
	}
	low := rnd.IntN(400)
	return fmt.Sprintf("@price:[(%d %d]", low, low+rnd.IntN(30))
}

var vocabulary = strings.Fields("run running runs house houses the cat cats dog catalog hopping hop hopes night knight nightly connection connected relate")

// Random queries match a full scan after updates and deletions, however often the search yields.
func TestQueriesMatchModel(t *testing.T) {
	for seed := range *modelSeeds {
		rnd := rand.New(rand.NewPCG(seed, 1))
		w := &model{NewIndex(definition(t, "SCHEMA title TEXT body TEXT tags TAG price NUMERIC")), map[string][]string{}, map[string]string{}}
		text := func() string {
			words := make([]string, rnd.IntN(8))
			for i := range words {
				words[i] = vocabulary[rnd.IntN(len(vocabulary))]
			}
			return strings.Join(words, " ")
		}
		for range 6000 {
			key := fmt.Sprint("d", rnd.IntN(4000))
			doc := []string{text(), text(), fmt.Sprintf("t%d,t%d", rnd.IntN(60), rnd.IntN(60)), fmt.Sprint(int(math.Abs(rnd.NormFloat64() * 100)))}
			if err := w.ix.Put([]byte(key), hashDoc(doc...)); err != nil {
				t.Fatal(err)
			}
			w.docs[key] = doc
			if rnd.IntN(20) == 0 {
				w.ix.Delete([]byte(key))
				delete(w.docs, key)
			}
		}
		for w.ix.Clean(neverYield) {
		}
		for range 60 {
			w.compare(t, seed, rnd, randomQuery(rnd, 3))
		}
	}
}

func (w *model) compare(t *testing.T, seed uint64, rnd *rand.Rand, text string) {
	t.Helper()
	q, err := ParseQuery([]byte(text), w.ix, &QueryOptions{Dialect: 2, Slop: -1})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var want []string
	for key, doc := range w.docs {
		if w.has(q.root, doc) {
			want = append(want, key)
		}
	}
	s := w.ix.Search(q, Order{Count: 1e6, By: -1})
	for !s.Step(func() bool { return rnd.IntN(3) > 0 }) {
	}
	var got []string
	last := math.Inf(1)
	s.Hits(func(key []byte, h *Hit) {
		if got = append(got, string(key)); h.Score > last {
			t.Errorf("seed %d, %s: the scores are not in order", seed, text)
		}
		last = h.Score
	})
	slices.Sort(got)
	slices.Sort(want)
	// Sorting by a field needs no scores, which exercises the bitmap path.
	sorted := w.ix.Search(q, Order{Count: rnd.IntN(2) * 5000, By: 3})
	for !sorted.Step(func() bool { return rnd.IntN(3) > 0 }) {
	}
	if found := sorted.hits.n; sorted.Total != len(want) || found != min(len(want), sorted.hits.limit) {
		t.Errorf("seed %d, %s: sorted %d documents (total %d), want %d", seed, text, found, sorted.Total, len(want))
	}
	if !slices.Equal(got, want) || s.Total != len(want) {
		t.Errorf("seed %d, %s: %d documents (total %d), want %d\n%s", seed, text, len(got), s.Total, len(want), q)
	}
}
