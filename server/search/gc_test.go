package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

func mustPut(t *testing.T, ix *Index, key string, values ...string) {
	t.Helper()
	if err := ix.Put([]byte(key), hashDoc(values...)); err != nil {
		t.Fatal(err)
	}
}

func mustSearch(t *testing.T, ix *Index, text string, o Order) *Search {
	t.Helper()
	q, err := ParseQuery([]byte(text), ix, &QueryOptions{Dialect: 2, Slop: -1, MaxExpansions: 5})
	if err != nil {
		t.Fatal(err)
	}
	return ix.Search(q, o)
}

func scoresOf(t *testing.T, ix *Index, text string) map[string]float64 {
	all := map[string]float64{}
	s := mustSearch(t, ix, text, Order{Count: 1, By: -1, Each: func(key []byte, h *Hit) { all[string(key)] = h.Score }})
	for !s.Step(neverYield) {
	}
	return all
}

// After updates, deletions and partial GC, matches and scores equal those of a freshly built index.
func TestScoresIgnoreDeadDocuments(t *testing.T) {
	const schema = "SCHEMA t TEXT NOSTEM u TEXT NOSTEM"
	rnd := rand.New(rand.NewPCG(1, 1))
	ix, docs := NewIndex(definition(t, schema)), map[string][]string{}
	text := func() string {
		return strings.Repeat("red ", rnd.IntN(3)) + []string{"shoe", "hat", "shoe hat"}[rnd.IntN(3)]
	}
	// Create terms that occur only in deleted documents and sort first in the expansion of sh*.
	for i := range 10 {
		mustPut(t, ix, "gone", fmt.Sprint("sha", i), "-")
	}
	ix.Delete([]byte("gone"))
	for round, changes := range []int{900, 30, 300, 1, maxRemovalLog + 500, 30, 30, 30, 30} {
		for range changes {
			if key := fmt.Sprint(rnd.IntN(600)); rnd.IntN(8) == 0 {
				ix.Delete([]byte(key))
				delete(docs, key)
			} else {
				docs[key] = []string{text(), text()}
				mustPut(t, ix, key, docs[key]...)
			}
		}
		if round > 5 {
			ix.Clean(func() bool { return false })
		}
		fresh := NewIndex(definition(t, schema))
		for key, values := range docs {
			mustPut(t, fresh, key, values...)
		}
		for _, query := range []string{"red|hat", `"red shoe"`, "sh*", "@u:hat -red"} {
			got, want := scoresOf(t, ix, query), scoresOf(t, fresh, query)
			for key := range docs {
				if math.Abs(got[key]-want[key]) > 1e-9 || len(got) != len(want) {
					t.Fatalf("round %d, %s: %s has score %v, want %v as in a fresh index", round, query, key, got[key], want[key])
				}
			}
		}
		fresh.Close()
	}
}

// GC frees all terms of dead documents, including stems, and updates the statistics.
func TestGCFreesDeadTerms(t *testing.T) {
	ix := NewIndex(definition(t, "SCHEMA t TEXT g TAG s GEOSHAPE FLAT"))
	mustPut(t, ix, "stays", "running runs", "a", "-")
	before := ix.Stats()
	for i := range 2000 {
		mustPut(t, ix, "changes", fmt.Sprintf("w%[1]dalking w%[1]dalks w%[1]dalks shoes", i), fmt.Sprint(i), "POINT (1 1)")
	}
	if st := ix.Stats(); st.Places != 3+2000*6 /* of words, and of all but the first word of a stem */ || st.PlaceBits == 0 || st.Blocks == 0 || st.Words <= before.Words || st.Tags <= before.Tags {
		t.Errorf("unexpected stats before GC: %+v", st)
	}
	ix.Delete([]byte("changes"))
	for ix.Clean(neverYield) {
	}
	after := ix.Stats()
	counts := func(s Stats) string {
		return fmt.Sprint(s.Terms, s.Postings, s.Blocks, s.Places, s.PlaceBits, s.Words, s.Tags)
	}
	if counts(after) != counts(before) || ix.Collected.Bytes == 0 || ix.Collected.Cycles != 1 {
		t.Errorf("before: %s, after: %s, collected: %+v", counts(before), counts(after), ix.Collected)
	}
}

// Superseded versions are retained exactly as long as a snapshot can see them.
func TestSnapshotsRetainAndRelease(t *testing.T) {
	ix := NewIndex(definition(t, "SCHEMA t TEXT"))
	var searches []*Search
	for version := range 3 {
		for i := range 10 {
			mustPut(t, ix, fmt.Sprint(i), fmt.Sprint("v", version))
		}
		s := mustSearch(t, ix, fmt.Sprint("v", version), Order{By: -1, Snapshot: ix.Snapshot()})
		s.o.Snapshot.limit(ix)
		searches = append(searches, s)
	}
	ix.Delete([]byte("0"))
	for i, s := range searches {
		for !s.Step(neverYield) {
		}
		if s.o.Snapshot.Close(); s.Total != 9 {
			t.Errorf("search %d finds %d documents, want 9", i, s.Total)
		}
		for ix.Dirty() {
			ix.Clean(neverYield)
		}
		if got, want := len(ix.versions.successor), 10*max(1-i, 0); got != want {
			t.Errorf("after search %d, %d versions are retained, want %d", i, got, want)
		}
	}
}

// Deleting most documents triggers compaction. Results stay complete while it runs interleaved with
// writes.
func TestCompaction(t *testing.T) {
	ix, docs := NewIndex(definition(t, "SCHEMA t TEXT NOSTEM")), map[string]string{}
	defer ix.Close()
	put := func(i int, word string) {
		key := fmt.Sprint(i)
		docs[key] = word + " " + strings.Repeat("x", 400) + key
		mustPut(t, ix, key, docs[key])
	}
	remove := func(i int) {
		ix.Delete([]byte(fmt.Sprint(i)))
		delete(docs, fmt.Sprint(i))
	}
	for i := range 10000 {
		put(i, "old")
	}
	for i := range 10000 {
		if i%20 != 0 {
			remove(i)
		}
	}
	for ix.Clean(neverYield) {
	}
	before, _ := ix.Footprint()
	steps := 0
	for ; ix.Compacting(); steps++ {
		ix.Compact(func() bool { return false }, func(key []byte) *Document { return hashDoc(docs[string(key)]) })
		if steps < 100 {
			put(steps*140%10000, "new")
			remove(steps * 60 % 10000)
		}
		if steps%50 == 0 && len(scoresOf(t, ix, "old|new")) != len(docs) {
			t.Fatalf("step %d: documents are missing", steps)
		}
	}
	old, updated := scoresOf(t, ix, "old"), scoresOf(t, ix, "new")
	for key, text := range docs {
		if (old[key] > 0) != strings.HasPrefix(text, "old") || (updated[key] > 0) != strings.HasPrefix(text, "new") {
			t.Fatalf("document %s should match only the query %.3s", key, text)
		}
	}
	if after, _ := ix.Footprint(); ix.Len() != len(docs) || after > before/2 {
		t.Errorf("got %d documents, want %d; %d bytes mapped before compaction, %d after", ix.Len(), len(docs), before, after)
	}
}
