package vector

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func neverYield() bool  { return true }
func alwaysYield() bool { return false }

func newIndex(t *testing.T, o Options) *Index {
	t.Helper()
	x, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func randomVectors(seed uint64, n, dim int) (all [][]byte) {
	c := newEmbeddingGenerator(seed, dim, 8, 0)
	for range n {
		all = append(all, Append(nil, Float32, c.next()...))
	}
	return all
}

// Batched distances match pairwise distances for all dimensions and batch sizes.
func TestBatchesEqualSingleComparisons(t *testing.T) {
	for dim := 1; dim < 100; dim++ {
		for _, o := range []Options{{Metric: L2}, {Metric: Cosine}, {Metric: Cosine, Storage: Q8}, {Metric: L2, Storage: Q8}} {
			o.Dim, o.Flat = dim, true
			x, slots := newIndex(t, o), []uint32(nil)
			for i, v := range randomVectors(1, 1+dim%11, dim) {
				x.Add(uint32(i), v)
				slots = append(slots, uint32(i))
			}
			d, row := x.d, x.d.query(randomVectors(2, 1, dim)[0])
			for i, got := range d.distances(d.scratch, row, slots) {
				if want := d.distance(row, d.bytes.at(uint32(i))); math.Abs(float64(got-want)) > 1e-4*max(1, float64(want)) {
					t.Fatalf("%+v: row %d has distance %v, want %v", o, i, got, want)
				}
			}
		}
	}
}

// A search that yields still finds unmodified vectors while others are added, linked and deleted.
func TestSuspendedSearchSurvivesChanges(t *testing.T) {
	const n, dim, k = 2400, 256, 40
	all := randomVectors(3, 2*n, dim)
	for _, flat := range []bool{true, false} {
		x, r := newIndex(t, Options{Dim: dim, Flat: flat, BuildEF: 40}), rand.New(rand.NewPCG(1, 1))
		for i, v := range all[:n] {
			if x.Add(uint32(i), v); i == n-200 {
				x.Link(neverYield)
			}
		}
		stable := func(id uint32) bool { return id%2 == 0 && id < n }
		missed := 0
		for _, query := range all[n : n+10] {
			want := x.Within(query, math.Inf(1), stable)[:k]
			var got []Match
			q := x.Search(query, Request{K: k, EF: 100, Owner: ownerIf(stable), Found: func(id uint32, dist float64) { got = append(got, Match{id, dist}) }})
			steps := 0
			for ; !q.Step(alwaysYield); steps++ {
				for range 20 {
					x.Delete(r.Uint32N(n) | 1)
					x.Add(r.Uint32N(n)|1, all[r.IntN(len(all))])
					x.Link(alwaysYield)
				}
			}
			if sortMatches(got); steps == 0 || len(slices.Compact(got)) != k {
				t.Fatalf("flat %v: %d results after %d suspensions", flat, len(got), steps)
			}
			missed += len(slices.DeleteFunc(want, func(m Match) bool { return slices.Contains(got, m) }))
		}
		if x.d.checkInvariants(t); flat && missed > 0 || missed > 8 {
			t.Errorf("flat %v: %d of %d are missing", flat, missed, 10*k)
		}
	}
}

// A search for a small radius follows the graph instead of comparing with every vector.
func TestRangeUsesTheGraph(t *testing.T) {
	const n = 3000
	all, x := randomVectors(4, n+1, 16), newIndex(t, Options{Dim: 16, BuildEF: 40})
	for i, v := range all[:n] {
		x.Set(uint32(i), v)
	}
	exact := x.Within(all[n], math.Inf(1), nil)
	for _, count := range []int{1, 10, 200, n} {
		found := map[uint32]bool{}
		q := x.Search(all[n], Request{Radius: exact[count-1].Distance, EF: 40, Found: func(id uint32, _ float64) { found[id] = true }})
		if q.Step(neverYield); len(found) < count-count/50 || len(found) > count || (q.cursor == 0) != (count == n) {
			t.Errorf("%d of %d found, %d scanned", len(found), count, n-q.cursor)
		}
	}
}

// Duplicate vectors can disconnect the graph. A search must still return K results.
func TestEqualVectorsAreFound(t *testing.T) {
	x, v := newIndex(t, Options{Dim: 2, Links: 2, BuildEF: 4}), Append(nil, Float32, 1, 2)
	for i := range uint32(2000) {
		x.Set(i, v)
	}
	if got := x.Nearest(v, 100, 0, nil); len(got) != 100 {
		t.Errorf("got %d results, want 100", len(got))
	}
}

// neighbors returns the adjacency lists keyed by vector ID and layer.
func (x *Index) neighbors() map[[2]uint32][]uint32 {
	all := map[[2]uint32][]uint32{}
	for id, p := range x.slots {
		for layer := range x.d.Layer(p) + 1 {
			ids := x.d.Linked(p, layer)
			for i, q := range ids {
				ids[i] = *x.ids.first(q)
			}
			slices.Sort(ids)
			all[[2]uint32{id, uint32(layer)}] = ids
		}
	}
	return all
}

// A saved graph is restored exactly if the same vectors are added in any order. With different vectors
// or corrupt chunks, the result is still a consistent graph with normal recall.
func TestSavedGraph(t *testing.T) {
	const n = 1500
	o, all := Options{Dim: 16, Metric: Cosine, BuildEF: 40}, randomVectors(5, 2*n+20, 16)
	x, r := newIndex(t, o), rand.New(rand.NewPCG(2, 2))
	for i, v := range all[:n] {
		x.Set(uint32(i), v)
	}
	graph, want := x.SaveGraph(), x.neighbors()
	x.Delete(0) // must not affect the snapshot
	for name, c := range map[string]struct {
		from   int // add the vectors all[from:from+n]
		damage func(chunk []byte) []byte
	}{
		"same": {}, "stale": {from: n / 10}, "mostly different": {from: n * 9 / 10},
		"truncated": {damage: func(b []byte) []byte { return b[:len(b)/2] }},
		"empty":     {damage: func([]byte) []byte { return nil }},
		"wrong links": {damage: func(b []byte) []byte { // with a valid checksum
			for range 200 {
				b[r.IntN(len(b))] ^= 64
			}
			return le.AppendUint32(b[:len(b)-4], checksum(b[:len(b)-4]))
		}},
	} {
		y := newIndex(t, o)
		for chunk := range graph {
			if chunk = slices.Clone(chunk); c.damage != nil {
				chunk = c.damage(chunk)
			}
			y.LoadGraph(chunk)
		}
		for _, i := range r.Perm(n) {
			y.Add(uint32(c.from+i), all[c.from+i])
		}
		steps := 0
		for ; !y.Link(alwaysYield); steps++ {
			if id := c.from + steps%n; steps < 30 && y.Nearest(all[id], 1, 200, nil)[0].ID != uint32(id) {
				t.Fatalf("%s: vector %d is not found during the restore", name, id)
			}
		}
		if y.d.checkInvariants(t); recall(y, all[2*n:], 10, 50) < 0.97 || y.Restoring() {
			t.Errorf("%s: recall %.3f", name, recall(y, all[2*n:], 10, 50))
		}
		if name == "stale" && steps > n/4 {
			t.Errorf("%s: restore took too many steps: %d", name, steps)
		}
		for at, links := range y.neighbors() {
			if name == "same" && !slices.Equal(links, want[at]) {
				t.Fatalf("%v has neighbors %v, want %v", at, links, want[at])
			}
		}
	}
}

// Rounding never puts a cosine distance outside its range.
func TestCosineDistanceIsInRange(t *testing.T) {
	for _, storage := range []Storage{Exact, Q8} {
		x := newIndex(t, Options{Dim: 37, Metric: Cosine, Storage: storage, Flat: true})
		for _, v := range randomVectors(6, 200, 37) {
			opposite := slices.Clone(v)
			for i := 3; i < len(v); i += 4 {
				opposite[i] ^= 0x80
			}
			x.Set(0, v)
			x.Set(1, opposite)
			for _, got := range [][]Match{x.Nearest(v, 2, 0, nil), x.Within(v, 2, nil), {{0, x.d.Distance(0, 0)}, {1, x.d.Distance(0, 1)}}} {
				if len(got) != 2 || got[0].Distance < 0 || got[1].Distance > 2 {
					t.Fatalf("storage %d: %v", storage, got)
				}
			}
		}
	}
}
