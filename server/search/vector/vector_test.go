package vector

import (
	"math/rand/v2"
	"testing"
)

// embeddingGenerator generates vectors from a few latent dimensions, like text and image embeddings,
// optionally clustered around centers.
type embeddingGenerator struct {
	r       *rand.Rand
	mix     [][]float64
	centers [][]float64
}

func newEmbeddingGenerator(seed uint64, dim, latent, centers int) *embeddingGenerator {
	c := &embeddingGenerator{r: rand.New(rand.NewPCG(seed, 1))}
	for range latent {
		c.mix = append(c.mix, c.normal(dim, 1))
	}
	for range centers {
		c.centers = append(c.centers, c.normal(latent, 3))
	}
	return c
}

func (c *embeddingGenerator) normal(n int, scale float64) []float64 {
	v := make([]float64, n)
	for i := range v {
		v[i] = c.r.NormFloat64() * scale
	}
	return v
}

func (c *embeddingGenerator) next() []float64 {
	latent := c.normal(len(c.mix), 1)
	if len(c.centers) > 0 {
		for i, x := range c.centers[c.r.IntN(len(c.centers))] {
			latent[i] += x
		}
	}
	v := c.normal(len(c.mix[0]), 0.1)
	for i, h := range latent {
		for j, x := range c.mix[i] {
			v[j] += h * x
		}
	}
	return v
}

// recall returns the fraction of the true k nearest neighbors that searches find.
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
	for _, centers := range []int{0, 30} {
		c := newEmbeddingGenerator(1, dim, 16, centers)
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
			t.Errorf("%d centers: recall %.3f", centers, got)
		}
	}
}
