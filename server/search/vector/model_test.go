package vector

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// checkInvariants fails the test if a link is not bidirectional or points to a nonexistent slot or
// layer.
func (d *Dense) checkInvariants(t *testing.T) {
	t.Helper()
	if d.Flat || d.linked == 0 {
		return
	}
	if d.Layer(d.entry) != d.top {
		t.Fatalf("entry point %d is in layer %d, want %d", d.entry, d.Layer(d.entry), d.top)
	}
	for p := range uint32(d.linked) {
		for layer := range d.Layer(p) + 1 {
			all := d.links(p, layer)
			links := usedLinks(all)
			for i, l := range links {
				if l-1 == p || int(l) > d.linked || slices.Contains(links[:i], l) {
					t.Fatalf("slot %d of %d has invalid links %v in layer %d", p, d.n, links, layer)
				}
				if d.Layer(l-1) < layer || !slices.Contains(usedLinks(d.links(l-1, layer)), p+1) {
					t.Fatalf("slot %d links to %d in layer %d without a reverse link", p, l-1, layer)
				}
			}
			if slices.IndexFunc(all[len(links):], func(l uint32) bool { return l != 0 }) >= 0 {
				t.Fatalf("slot %d has a gap in its adjacency list %v", p, all)
			}
		}
	}
}

// Under random insertions and deletions, an index matches a map model for each element type, metric and
// quantization.
func TestIndexMatchesModel(t *testing.T) {
	options := []Options{
		{Metric: Cosine}, {Metric: L2}, {Metric: InnerProduct}, {Metric: L2, Flat: true}, {Metric: Cosine, Type: Float64},
		{Metric: L2, Type: Float64}, {Metric: L2, Type: Float16}, {Metric: Cosine, Type: BFloat16}, {Metric: L2, Type: Int8},
		{Metric: Cosine, Type: Uint8}, {Metric: Cosine, Storage: Q8}, {Metric: L2, Storage: Q8}, {Metric: InnerProduct, Type: Float16, Storage: Q8},
		{Metric: Cosine, Storage: Binary}, {Metric: Cosine, Links: 4},
	}
	for i, o := range options {
		o.Dim = 9 + i
		r := rand.New(rand.NewPCG(uint64(i), 2))
		x, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		randomVector := func() []byte {
			components := make([]float64, o.Dim)
			for i := range components {
				components[i] = math.Round(r.NormFloat64() * 20)
			}
			return Append(nil, o.Type, components...)
		}
		model := map[uint32][]byte{}
		for step := range 1500 {
			id := r.Uint32N(300)
			switch {
			case step < 1000 && r.IntN(3) > 0 || r.IntN(5) == 0:
				v := randomVector()
				x.Set(id, v)
				model[id] = v
			default:
				_, ok := model[id]
				if x.Delete(id) != ok {
					t.Fatalf("%+v: Delete(%d) is not %v", o, id, ok)
				}
				delete(model, id)
			}
			if step%50 == 0 {
				x.d.checkInvariants(t)
				compareWithModel(t, x, model, randomVector())
			}
		}
	}
}

// compareWithModel checks search results against the model, with and without a filter.
func compareWithModel(t *testing.T, x *Index, model map[uint32][]byte, query []byte) {
	t.Helper()
	if x.Len() != len(model) {
		t.Fatalf("got %d vectors, want %d", x.Len(), len(model))
	}
	all := x.Within(query, math.Inf(1), nil)
	if len(all) != len(model) {
		t.Fatalf("unbounded range search returned %d vectors, want %d", len(all), len(model))
	}
	for _, m := range all {
		dist := referenceDistance(x.d.rows, query, model[m.ID])
		scale := max(1, math.Abs(dist))
		if o := x.Options(); o.Storage == Q8 && o.Metric == InnerProduct {
			scale = max(scale, 20*20*float64(o.Dim)) // quantization error scales with the vectors, not with their product
		}
		if math.Abs(dist-m.Distance) > 1e-2*scale {
			t.Fatalf("%+v: distance of %d is %v, want %v", x.Options(), m.ID, m.Distance, dist)
		}
	}
	odd := func(id uint32) bool { return id%2 == 1 }
	want := slices.DeleteFunc(slices.Clone(all), func(m Match) bool { return !odd(m.ID) })
	for i, m := range x.Nearest(query, 5, 300, odd) {
		if m.Distance > want[min(i+2, len(want)-1)].Distance {
			t.Errorf("%+v: result %d of %d has distance %v, want %v", x.Options(), i, len(all), m.Distance, want[i].Distance)
		}
	}
}

func referenceDistance(r *rows, a, b []byte) float64 {
	var dot, l2, na, nb, differ float64
	for i := range r.Dim {
		x, y := r.Type.component(a, i), r.Type.component(b, i)
		dot, l2, na, nb = dot+x*y, l2+(x-y)*(x-y), na+x*x, nb+y*y
		if (x > 0) != (y > 0) {
			differ++
		}
	}
	switch {
	case r.Storage == Binary:
		return 2 * differ / float64(r.Dim)
	case r.Metric == L2:
		return l2
	case r.Metric == InnerProduct:
		return 1 - dot
	case na == 0 || nb == 0:
		return 1
	}
	return 1 - dot/math.Sqrt(na*nb)
}

// An update exceeds its work budget by at most 10%, even with extreme parameters.
func TestUpdateCostIsBounded(t *testing.T) {
	for _, o := range []Options{{Dim: 4, Links: LinksMax}, {Dim: DimMax, Metric: Cosine, Storage: Q8}} {
		d, err := NewDense(o)
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(6, 6))
		components := make([]float64, o.Dim)
		for step := range 700 {
			components[r.IntN(o.Dim)], components[r.IntN(o.Dim)] = r.NormFloat64(), r.NormFloat64()
			if d.Append(Append(nil, Float32, components...), LayerOf(uint64(step)), 1_000_000); step%7 == 6 {
				d.Remove(r.Uint32N(uint32(d.Len())))
			}
			if d.scratch.budget < -updateBudget/10 {
				t.Fatalf("%+v: update %d compared %d MB", o, step, (updateBudget-d.scratch.budget)>>20)
			}
		}
		d.checkInvariants(t)
	}
}
