package vector

import (
	"math/rand/v2"
	"testing"
)

// cloud draws vectors whose numbers follow from few hidden ones, as those of texts and pictures
// do: around some centres, if there are any.
type cloud struct {
	r       *rand.Rand
	mix     [][]float64
	centres [][]float64
}

func newCloud(seed uint64, dim, hidden, centres int) *cloud {
	c := &cloud{r: rand.New(rand.NewPCG(seed, 1))}
	for range hidden {
		c.mix = append(c.mix, c.normal(dim, 1))
	}
	for range centres {
		c.centres = append(c.centres, c.normal(hidden, 3))
	}
	return c
}

func (c *cloud) normal(n int, scale float64) []float64 {
	v := make([]float64, n)
	for i := range v {
		v[i] = c.r.NormFloat64() * scale
	}
	return v
}

func (c *cloud) next() []float64 {
	hidden := c.normal(len(c.mix), 1)
	if len(c.centres) > 0 {
		for i, x := range c.centres[c.r.IntN(len(c.centres))] {
			hidden[i] += x
		}
	}
	v := c.normal(len(c.mix[0]), 0.1)
	for i, h := range hidden {
		for j, x := range c.mix[i] {
			v[j] += h * x
		}
	}
	return v
}

// recall returns which share of the true k nearest is found.
func recall(x *Index, queries [][]byte, k, ef int) float64 {
	hits := 0
	for _, q := range queries {
		truth := map[uint32]bool{}
		for _, m := range x.Search(q, Request{K: k, Exact: true}).matches() {
			truth[m.ID] = true
		}
		for _, m := range x.Nearest(q, k, ef, nil) {
			if truth[m.ID] {
				hits++
			}
		}
	}
	return float64(hits) / float64(k*len(queries))
}

func TestRecall(t *testing.T) {
	const n, dim = 3000, 32
	for _, centres := range []int{0, 30} {
		c := newCloud(1, dim, 16, centres)
		x, err := New(Options{Dim: dim, Metric: Cosine})
		if err != nil {
			t.Fatal(err)
		}
		for i := range uint32(n) {
			x.Set(i, Append(nil, Float32, c.next()...))
		}
		var queries [][]byte
		for range 50 {
			queries = append(queries, Append(nil, Float32, c.next()...))
		}
		if got := recall(x, queries, 10, 100); got < 0.97 {
			t.Errorf("%d centres: recall %.3f", centres, got)
		}
	}
}
