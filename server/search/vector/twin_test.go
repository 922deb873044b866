package vector

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// check fails if a link is not mutual, or leads to a place or a layer that is not there.
func (d *Dense) check(t *testing.T) {
	t.Helper()
	if d.Flat || d.linked == 0 {
		return
	}
	if d.Layer(d.entry) != d.top {
		t.Fatalf("entry %d is in layer %d, not %d", d.entry, d.Layer(d.entry), d.top)
	}
	for p := range uint32(d.linked) {
		for layer := range d.Layer(p) + 1 {
			all := d.links(p, layer)
			links := linked(all)
			for i, l := range links {
				if l-1 == p || int(l) > d.linked || slices.Contains(links[:i], l) {
					t.Fatalf("place %d of %d is linked to %v in layer %d", p, d.n, links, layer)
				}
				if d.Layer(l-1) < layer || !slices.Contains(linked(d.links(l-1, layer)), p+1) {
					t.Fatalf("place %d has a link to %d in layer %d, which has none to it", p, l-1, layer)
				}
			}
			if slices.IndexFunc(all[len(links):], func(l uint32) bool { return l != 0 }) >= 0 {
				t.Fatalf("place %d has a gap in %v", p, all)
			}
		}
	}
}

// Random operations on an index and on a map, for each kind of vectors; some indexes are frozen on the way and
// must stay what they were.
func TestIndexEqualsItsTwin(t *testing.T) {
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
		draw := func() []byte {
			numbers := make([]float64, o.Dim)
			for i := range numbers {
				numbers[i] = math.Round(r.NormFloat64() * 20)
			}
			return Append(nil, o.Type, numbers...)
		}
		twin := map[uint32][]byte{}
		for step := range 1500 {
			id := r.Uint32N(300)
			switch {
			case step < 1000 && r.IntN(3) > 0 || r.IntN(5) == 0:
				v := draw()
				x.Set(id, v)
				twin[id] = v
			default:
				_, there := twin[id]
				if x.Delete(id) != there {
					t.Fatalf("%+v: Delete(%d) is not %v", o, id, there)
				}
				delete(twin, id)
			}
			if step%50 == 0 {
				x.d.check(t)
				compare(t, x, twin, draw())
			}
		}
	}
}

// compare looks for the nearest by both, with and without a filter.
func compare(t *testing.T, x *Index, twin map[uint32][]byte, query []byte) {
	t.Helper()
	if x.Len() != len(twin) {
		t.Fatalf("%d vectors, not %d", x.Len(), len(twin))
	}
	all := x.Within(query, math.Inf(1), nil)
	if len(all) != len(twin) {
		t.Fatalf("%d are within reach, not %d", len(all), len(twin))
	}
	for _, m := range all {
		far := slowDistance(x.d.rows, query, twin[m.ID])
		scale := max(1, math.Abs(far))
		if o := x.Options(); o.Storage == Q8 && o.Metric == InnerProduct {
			scale = max(scale, 20*20*float64(o.Dim)) // a small product of large vectors is less exact
		}
		if math.Abs(far-m.Distance) > 1e-2*scale {
			t.Fatalf("%+v: distance of %d is %v, not %v", x.Options(), m.ID, m.Distance, far)
		}
	}
	odd := func(id uint32) bool { return id%2 == 1 }
	want := slices.DeleteFunc(slices.Clone(all), func(m Match) bool { return !odd(m.ID) })
	for i, m := range x.Nearest(query, 5, 300, odd) {
		if m.Distance > want[min(i+2, len(want)-1)].Distance {
			t.Errorf("%+v: number %d of %d is at %v, not %v", x.Options(), i, len(all), m.Distance, want[i].Distance)
		}
	}
}

func slowDistance(r *rows, a, b []byte) float64 {
	var dot, l2, na, nb, differ float64
	for i := range r.Dim {
		x, y := r.Type.number(a, i), r.Type.number(b, i)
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

// A change does its share of work and little more, whatever it is asked for.
func TestChangesAreBounded(t *testing.T) {
	for _, o := range []Options{{Dim: 4, Links: LinksMax}, {Dim: DimMax, Metric: Cosine, Storage: Q8}} {
		d, err := NewDense(o)
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(6, 6))
		numbers := make([]float64, o.Dim)
		for step := range 700 {
			numbers[r.IntN(o.Dim)], numbers[r.IntN(o.Dim)] = r.NormFloat64(), r.NormFloat64()
			if d.Append(Append(nil, Float32, numbers...), LayerOf(uint64(step)), 1_000_000); step%7 == 6 {
				d.Remove(r.Uint32N(uint32(d.Len())))
			}
			if d.work.left < -changeMax/10 {
				t.Fatalf("%+v: change %d cost %d MB", o, step, (changeMax-d.work.left)>>20)
			}
		}
		d.check(t)
	}
}
