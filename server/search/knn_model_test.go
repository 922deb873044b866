package search

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// pointDoc is a document with a numeric field and zero or more 2-D vectors.
type pointDoc struct {
	number float64
	points [][2]float64
}

func (d pointDoc) distance(q [2]float64) float64 {
	best := math.Inf(1)
	for _, p := range d.points {
		best = min(best, (p[0]-q[0])*(p[0]-q[0])+(p[1]-q[1])*(p[1]-q[1]))
	}
	return best
}

// KNN and VECTOR_RANGE agree with brute force for multi-vector documents, after updates and deletions,
// with filters, and with vectors not yet inserted into the graph.
func TestVectorQueriesEqualBruteForce(t *testing.T) {
	for _, kind := range []string{"FLAT 6 TYPE FLOAT32", "HNSW 8 EF_CONSTRUCTION 30 TYPE FLOAT32", "HNSW 8 EF_CONSTRUCTION 30 TYPE FLOAT64"} {
		ix := NewIndex(definition(t, "SCHEMA v VECTOR "+kind+" DIM 2 DISTANCE_METRIC L2 n NUMERIC"))
		rnd, docs := rand.New(rand.NewPCG(3, 4)), map[string]pointDoc{}
		for step := range 3000 {
			key := fmt.Sprint(rnd.IntN(2500))
			d, ok := docs[key]
			if ok && rnd.IntN(3) == 0 {
				ix.Delete([]byte(key))
				delete(docs, key)
				continue
			}
			d.number, d.points = float64(rnd.IntN(100)), d.points[:rnd.IntN(len(d.points)+1)]
			x, y := rnd.IntN(1000), rnd.IntN(1000)
			for range rnd.IntN(5) { // clustered, so that one document's vectors compete for the top k
				d.points = append(d.points, [2]float64{float64(x + rnd.IntN(3)), float64(y + rnd.IntN(3))})
			}
			doc := &Document{Score: 1, Values: []Value{{There: true}, {There: true, Numbers: []float64{d.number}}}}
			for _, p := range d.points {
				doc.Values[0].Vectors = append(doc.Values[0].Vectors, pointBytes(ix, p))
			}
			if err := ix.Put([]byte(key), doc); err != nil {
				t.Fatal(err)
			}
			if docs[key] = d; step%100 == 70 {
				ix.Link(neverYield)
			}
			if step%50 == 0 {
				compareVectorQuery(t, ix, docs, rnd)
			}
		}
	}
}

func pointBytes(ix *Index, p [2]float64) []byte {
	return ix.Fields[0].AppendNumber(ix.Fields[0].AppendNumber(nil, p[0]), p[1])
}

func compareVectorQuery(t *testing.T, ix *Index, docs map[string]pointDoc, rnd *rand.Rand) {
	t.Helper()
	at, k := [2]float64{float64(rnd.IntN(1000)), float64(rnd.IntN(1000))}, 1+rnd.IntN(20)
	for filter, below := range map[string]float64{"*": 100, "@n:[0 (5]": 5, "@n:[0 (50]": 50, "@n:[0 (90]": 90} {
		var all []float64
		for _, d := range docs {
			if d.number < below && len(d.points) > 0 {
				all = append(all, d.distance(at))
			}
		}
		slices.Sort(all)
		within, _ := slices.BinarySearch(all, 5000.5)
		for text, want := range map[string][]float64{
			fmt.Sprintf("%s=>[KNN %d @v $v AS d]", filter, k):                all[:min(k, len(all))],
			filter + " @v:[VECTOR_RANGE 5000.5 $v]=>{$yield_distance_as: d}": all[:within],
		} {
			q, err := ParseQuery([]byte(text), ix, &QueryOptions{Dialect: 2, Slop: -1, Params: map[string][]byte{"v": pointBytes(ix, at)}})
			if err != nil {
				t.Fatal(err)
			}
			s := ix.Search(q, Order{Count: len(docs), By: -1, near: cmp.Or(q.yields...)})
			for !s.Step(func() bool { return false }) {
			}
			var got []float64
			s.Hits(func(key []byte, h *Hit) {
				got = append(got, s.Distances(h)[0].Far)
				if d := docs[string(key)]; d.number >= below || d.distance(at) != got[len(got)-1] {
					t.Errorf("%s: unexpected hit %s, %v, at distance %v", text, key, d, got[len(got)-1])
				}
			})
			if !slices.Equal(got, want) || s.Total != len(want) {
				t.Fatalf("%s, %s over %d documents: got\n%v, want\n%v", ix.Fields[0].Vector.algorithm, text, len(docs), got, want)
			}
		}
	}
}
