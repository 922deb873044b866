package search

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// Compared with brute force, KNN recall is 100% for FLAT or a selective filter, and at least 95% for a
// graph search.
func TestKNNRecall(t *testing.T) {
	const docs, dim = 3000, 16
	for _, algorithm := range []string{"FLAT 6", "HNSW 6", "SVS-VAMANA 10 GRAPH_MAX_DEGREE 40 SEARCH_WINDOW_SIZE 100"} {
		ix := NewIndex(definition(t, "SCHEMA v VECTOR "+algorithm+" TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2 n NUMERIC"))
		rnd := rand.New(rand.NewPCG(1, 2))
		vectors := map[string][]byte{}
		random := func() (v []byte) {
			for range dim {
				v = ix.Fields[0].AppendNumber(v, rnd.NormFloat64())
			}
			return v
		}
		for i := range docs * 2 {
			key, v := fmt.Sprint(i%docs), random()
			if rnd.IntN(2) == 0 && vectors[key] != nil {
				v = vectors[key] // update the document without changing its vector
			}
			doc := &Document{Score: 1, Values: []Value{{There: true, Vectors: [][]byte{v}}, {There: true, Numbers: []float64{float64(i % docs)}}}}
			if err := ix.Put([]byte(key), doc); err != nil {
				t.Fatal(err)
			}
			vectors[key] = v
			ix.Link(neverYield)
		}
		exact, err := vector.New(vector.Options{Dim: dim, Metric: vector.L2, Flat: true})
		if err != nil {
			t.Fatal(err)
		}
		for i := range docs {
			exact.Set(uint32(i), vectors[fmt.Sprint(i)])
		}
		for _, filter := range []struct {
			text     string
			below    uint32
			minFound int // minimum true neighbors found, out of 20 queries × 10
		}{{"*", docs, 190}, {"@n:[0 (200]", 200, 200}, {"@n:[0 (2500]", 2500, 190}} {
			found := 0
			for range 20 {
				query := random()
				q, err := ParseQuery([]byte(filter.text+"=>[KNN 10 @v $v AS d]"), ix, &QueryOptions{Dialect: 2, Slop: -1, Params: map[string][]byte{"v": query}})
				if err != nil {
					t.Fatal(err)
				}
				s := ix.Search(q, Order{Count: 10, By: -1, near: q.nearest})
				for !s.Step(func() bool { return rnd.IntN(2) == 0 }) {
				}
				var got []string
				s.Hits(func(key []byte, h *Hit) { got = append(got, fmt.Sprintf("%s %.4f", key, s.Distances(h)[0].Far)) })
				for _, m := range exact.Nearest(query, 10, 0, func(id uint32) bool { return id < filter.below }) {
					if slices.Contains(got, fmt.Sprintf("%d %.4f", m.ID, m.Distance)) {
						found++
					}
				}
			}
			if minFound := filter.minFound; found < minFound || algorithm == "FLAT 6" && found < 200 {
				t.Errorf("%s, %s: found only %d of 200 true neighbors", algorithm, filter.text, found)
			}
		}
	}
}

// A KNN query with a very large k yields regularly and returns exact results.
func TestKNNLargeK(t *testing.T) {
	const docs, k = 8000, 5000
	ix := NewIndex(definition(t, "SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"))
	for i := range docs {
		v := ix.Fields[0].AppendNumber(nil, float64(i*7919%docs))
		if err := ix.Put(fmt.Append(nil, i*7919%docs), &Document{Score: 1, Values: []Value{{There: true, Vectors: [][]byte{v}}}}); err != nil {
			t.Fatal(err)
		}
	}
	q, err := ParseQuery(fmt.Appendf(nil, "*=>[KNN %d @v $v EF_RUNTIME 20000 AS d]", k), ix,
		&QueryOptions{Dialect: 2, Slop: -1, Params: map[string][]byte{"v": ix.Fields[0].AppendNumber(nil, -1)}})
	if err != nil {
		t.Fatal(err)
	}
	s, steps := ix.Search(q, Order{Count: k, By: -1, near: q.nearest}), 1
	for !s.Step(func() bool { return false }) {
		steps++
	}
	if s.Total != k || steps < k/64 {
		t.Errorf("found %d of %d neighbors in %d steps", s.Total, k, steps)
	}
	s.Hits(func(key []byte, h *Hit) {
		if i, _ := strconv.Atoi(string(key)); i >= k || float32(s.Distances(h)[0].Far) != float32((i+1)*(i+1)) {
			t.Fatalf("unexpected hit %s at distance %v", key, s.Distances(h)[0].Far)
		}
	})
}

// Valid SVS-VAMANA options take effect, and invalid ones are rejected.
func TestVamana(t *testing.T) {
	const given = "TYPE FLOAT16 DIM 8 DISTANCE_METRIC IP"
	d := definition(t, "SCHEMA v VECTOR SVS-VAMANA 12 "+given+" GRAPH_MAX_DEGREE 64 COMPRESSION LeanVec4x8 REDUCE 4")
	v := d.Fields[0].Vector
	if v.Links != 32 || v.Storage != vector.Q8 || fmt.Sprint(v.Describe()...) != fmt.Sprint("algorithm", "SVS-VAMANA", "data_type", "FLOAT16", "dim", 8,
		"distance_metric", "IP", "graph_max_degree", 64, "construction_window_size", 200, "compression", "GlobalSQ8") {
		t.Errorf("%+v: %v", v, v.Describe())
	}
	for _, bad := range []string{"8 " + given + " M 16", "8 " + given + " REDUCE 8", "8 " + given + " COMPRESSION ZIP", "6 TYPE INT8 DIM 8 DISTANCE_METRIC L2"} {
		var all [][]byte
		for word := range strings.FieldsSeq("SCHEMA v VECTOR SVS-VAMANA " + bad) {
			all = append(all, []byte(word))
		}
		if _, err := ParseDefinition(all); err == nil {
			t.Errorf("invalid options accepted: %s", bad)
		}
	}
}
