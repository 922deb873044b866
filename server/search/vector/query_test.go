package vector

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func always() bool { return true }
func never() bool  { return false }

func newIndex(t *testing.T, o Options) *Index {
	t.Helper()
	x, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func drawVectors(seed uint64, n, dim int) (all [][]byte) {
	c := newCloud(seed, dim, 8, 0)
	for range n {
		all = append(all, Append(nil, Float32, c.next()...))
	}
	return all
}

// A batch gives the distances of single comparisons, for any dimension and number of rows.
func TestBatchesEqualSingleComparisons(t *testing.T) {
	for dim := 1; dim < 100; dim++ {
		for _, o := range []Options{{Metric: L2}, {Metric: Cosine}, {Metric: Cosine, Storage: Q8}, {Metric: L2, Storage: Q8}} {
			o.Dim, o.Flat = dim, true
			x, places := newIndex(t, o), []uint32(nil)
			for i, v := range drawVectors(1, 1+dim%11, dim) {
				x.Add(uint32(i), v)
				places = append(places, uint32(i))
			}
			d, row := x.d, x.d.query(drawVectors(2, 1, dim)[0])
			for i, got := range d.distances(d.work, row, places) {
				if want := d.distance(row, d.bytes.at(uint32(i))); math.Abs(float64(got-want)) > 1e-4*max(1, float64(want)) {
					t.Fatalf("%+v: row %d is at %v, not %v", o, i, got, want)
				}
			}
		}
	}
}

// A search yields, and finds the vectors that stay while others are added, linked and deleted.
func TestSuspendedSearchSurvivesChanges(t *testing.T) {
	const n, dim, k = 2400, 256, 40
	all := drawVectors(3, 2*n, dim)
	for _, flat := range []bool{true, false} {
		x, r := newIndex(t, Options{Dim: dim, Flat: flat, BuildEF: 40}), rand.New(rand.NewPCG(1, 1))
		for i, v := range all[:n] {
			if x.Add(uint32(i), v); i == n-200 {
				x.Link(always)
			}
		}
		stays := func(id uint32) bool { return id%2 == 0 && id < n }
		missed := 0
		for _, query := range all[n : n+10] {
			want := x.Within(query, math.Inf(1), stays)[:k]
			var got []Match
			q := x.Search(query, Request{K: k, EF: 100, Owner: ownerIf(stays), Found: func(id uint32, far float64) { got = append(got, Match{id, far}) }})
			steps := 0
			for ; !q.Step(never); steps++ {
				for range 20 {
					x.Delete(r.Uint32N(n) | 1)
					x.Add(r.Uint32N(n)|1, all[r.IntN(len(all))])
					x.Link(never)
				}
			}
			if sortMatches(got); steps == 0 || len(slices.Compact(got)) != k {
				t.Fatalf("flat %v: %d results after %d suspensions", flat, len(got), steps)
			}
			missed += len(slices.DeleteFunc(want, func(m Match) bool { return slices.Contains(got, m) }))
		}
		if x.d.check(t); flat && missed > 0 || missed > 8 {
			t.Errorf("flat %v: %d of %d are missing", flat, missed, 10*k)
		}
	}
}

// A search for a small radius follows the graph instead of comparing with every vector.
func TestRangeUsesTheGraph(t *testing.T) {
	const n = 3000
	all, x := drawVectors(4, n+1, 16), newIndex(t, Options{Dim: 16, BuildEF: 40})
	for i, v := range all[:n] {
		x.Set(uint32(i), v)
	}
	exact := x.Within(all[n], math.Inf(1), nil)
	for _, count := range []int{1, 10, 200, n} {
		found := map[uint32]bool{}
		q := x.Search(all[n], Request{Radius: exact[count-1].Distance, EF: 40, Found: func(id uint32, _ float64) { found[id] = true }})
		if q.Step(always); len(found) < count-count/50 || len(found) > count || (q.cursor == 0) != (count == n) {
			t.Errorf("%d of %d found, %d scanned", len(found), count, n-q.cursor)
		}
	}
}

// Equal vectors can split a graph. A search returns K results all the same.
func TestEqualVectorsAreFound(t *testing.T) {
	x, v := newIndex(t, Options{Dim: 2, Links: 2, BuildEF: 4}), Append(nil, Float32, 1, 2)
	for i := range uint32(2000) {
		x.Set(i, v)
	}
	if got := x.Nearest(v, 100, 0, nil); len(got) != 100 {
		t.Errorf("%d of 100", len(got))
	}
}

// neighbours returns the links of each vector by id, layer by layer.
func (x *Index) neighbours() map[[2]uint32][]uint32 {
	all := map[[2]uint32][]uint32{}
	for id, p := range x.places {
		for layer := range x.d.Layer(p) + 1 {
			ids := x.d.Linked(p, layer)
			for i, q := range ids {
				ids[i] = *x.numbers.first(q)
			}
			slices.Sort(ids)
			all[[2]uint32{id, uint32(layer)}] = ids
		}
	}
	return all
}

// A saved graph returns unchanged for the same vectors in any order. For other vectors, or after damage,
// the result is a consistent graph with the usual recall.
func TestSavedGraph(t *testing.T) {
	const n = 1500
	o, all := Options{Dim: 16, Metric: Cosine, BuildEF: 40}, drawVectors(5, 2*n+20, 16)
	x, r := newIndex(t, o), rand.New(rand.NewPCG(2, 2))
	for i, v := range all[:n] {
		x.Set(uint32(i), v)
	}
	graph, want := x.SaveGraph(), x.neighbours()
	x.Delete(0) // not in the saved graph
	for name, c := range map[string]struct {
		from   int // the vectors are n from here on
		damage func(chunk []byte) []byte
	}{
		"same": {}, "stale": {from: n / 10}, "mostly other": {from: n * 9 / 10},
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
		for ; !y.Link(never); steps++ {
			if id := c.from + steps%n; steps < 30 && y.Nearest(all[id], 1, 200, nil)[0].ID != uint32(id) {
				t.Fatalf("%s: vector %d is not found during the restore", name, id)
			}
		}
		if y.d.check(t); recall(y, all[2*n:], 10, 50) < 0.97 || y.Restoring() {
			t.Errorf("%s: recall %.3f", name, recall(y, all[2*n:], 10, 50))
		}
		if name == "stale" && steps > n/4 {
			t.Errorf("%s: %d steps", name, steps)
		}
		for at, links := range y.neighbours() {
			if name == "same" && !slices.Equal(links, want[at]) {
				t.Fatalf("%v is linked with %v, not %v", at, links, want[at])
			}
		}
	}
}

// Rounding never puts a cosine distance outside its range.
func TestCosineDistanceIsInRange(t *testing.T) {
	for _, storage := range []Storage{Exact, Q8} {
		x := newIndex(t, Options{Dim: 37, Metric: Cosine, Storage: storage, Flat: true})
		for _, v := range drawVectors(6, 200, 37) {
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
