package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// Every column encoding round-trips its values and gives correct range query results.
func TestColumnEncodings(t *testing.T) {
	kinds := map[string]struct {
		value func(r *rand.Rand) float64
		width uint8
	}{
		"bytes":        {func(r *rand.Rand) float64 { return float64(r.IntN(255) - 100) }, 1},
		"one value":    {func(*rand.Rand) float64 { return 7 }, 1},
		"prices":       {func(r *rand.Rand) float64 { return float64(r.IntN(20000)) / 100 }, 2},
		"four digits":  {func(r *rand.Rand) float64 { return float64(r.IntN(2e8)-1e8) / 10000 }, 4},
		"large":        {func(r *rand.Rand) float64 { return 1<<50 + float64(r.IntN(1000)) }, 2},
		"too large":    {func(r *rand.Rand) float64 { return 1<<53 + 2*float64(r.IntN(1000)) }, rawWidth},
		"far apart":    {func(r *rand.Rand) float64 { return float64(r.IntN(1 << 40)) }, rawWidth},
		"fractions":    {func(r *rand.Rand) float64 { return r.NormFloat64() }, rawWidth},
		"infinite":     {func(r *rand.Rand) float64 { return []float64{math.Inf(-1), 3, math.Inf(1)}[r.IntN(3)] }, rawWidth},
		"signed zeros": {func(r *rand.Rand) float64 { return math.Copysign(0, float64(r.IntN(2))-0.5) }, rawWidth},
	}
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(5, 6))
			ix := NewIndex(definition(t, "SCHEMA n NUMERIC all TAG some TAG"))
			var all []float64
			for i := range 3 * pageDocs {
				v, text := kind.value(r), "-"
				if i < pageDocs && r.IntN(10) == 0 {
					v = math.NaN() // missing value
				} else {
					text = strconv.FormatFloat(v, 'g', -1, 64)
				}
				all = append(all, v)
				if err := ix.Put(fmt.Append(nil, i), hashDoc(text, "x", fmt.Sprint(r.IntN(50)))); err != nil {
					t.Fatal(err)
				}
			}
			if w := ix.numbers[0].pages[1].width; w != kind.width {
				t.Errorf("value width is %d bytes, want %d", w, kind.width)
			}
			for i, v := range all {
				if got := ix.numbers[0].get(uint32(i)); math.Float64bits(got) != math.Float64bits(v) && (got == got || v == v) {
					t.Fatalf("value %d is %v, want %v", i, got, v)
				}
			}
			discard := func([]byte, *Hit) {}
			for range 50 {
				bounds := []float64{all[pageDocs+r.IntN(pageDocs)], all[pageDocs+r.IntN(pageDocs)]}
				slices.Sort(bounds)
				low, high := bounds[0], bounds[1]
				if math.IsInf(low, 1) {
					continue // a query cannot express the empty range above +inf
				}
				want := 0
				for _, v := range all {
					if v > low && v <= high {
						want++
					}
				}
				number := func(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
				span := fmt.Sprintf("@n:[(%s %s]", number(low), number(high))
				for _, text := range []string{span, "@all:{x} " + span} {
					if got := find(t, ix, text, Order{Count: 1, By: -1}, discard).Total; got != want {
						t.Errorf("%s: %d documents, want %d", text, got, want)
					}
				}
				byTag := 0
				for i := range 50 {
					byTag += find(t, ix, fmt.Sprintf("@some:{%d} %s", i, span), Order{Count: 1, By: -1}, discard).Total
				}
				if byTag != want {
					t.Errorf("%s: %d documents by tag, want %d", span, byTag, want)
				}
			}
		})
	}
}
