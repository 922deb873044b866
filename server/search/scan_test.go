package search

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The assembly scan kernels agree with the portable Go kernels on random ranges.
func TestAssemblyScansMatchGeneric(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	fast, generic := fastScans(), genericScans()
	for range 300 {
		compareScans(t, r, uint8(r.Uint32()), uint8(r.Uint32()), fast.codes1, generic.codes1)
		compareScans(t, r, uint16(r.Uint32()), uint16(r.Uint32()), fast.codes2, generic.codes2)
		compareScans(t, r, r.Uint32(), r.Uint32(), fast.codes4, generic.codes4)
		var values rawColumn
		for i := range values {
			values[i] = []float64{r.NormFloat64(), math.NaN(), math.Inf(1), math.Inf(-1), 0}[r.IntN(5)]
		}
		low, high := r.NormFloat64(), r.NormFloat64()
		for _, b := range [][2]float64{{low, high}, {math.Inf(-1), high}, {low, math.Inf(1)}, {0, 0}} {
			before := randomBits(r)
			got, want := before, before
			fast.raw(&got, &values, b[0], b[1])
			if generic.raw(&want, &values, b[0], b[1]); got != want {
				t.Fatalf("values from %v to %v: %x, want %x", b[0], b[1], got, want)
			}
			for i, v := range values {
				if matched := got[i/64]>>(i%64)&1 != 0; matched != (before[i/64]>>(i%64)&1 != 0 && v >= b[0] && v <= b[1]) {
					t.Fatalf("value %v, range [%v, %v]: matched = %v", v, b[0], b[1], matched)
				}
			}
		}
	}
}

func randomBits(r *rand.Rand) (w columnBits) {
	for i := range w {
		w[i] = r.Uint64() | r.Uint64()
	}
	return w
}

func compareScans[T uint8 | uint16 | uint32](t *testing.T, r *rand.Rand, low, span T, fast, generic func(*columnBits, *[pageDocs]T, T, T)) {
	t.Helper()
	var codes [pageDocs]T
	for i := range codes {
		codes[i] = []T{T(r.Uint32()), low, low + span, low - 1, low + span + 1}[r.IntN(5)]
	}
	before := randomBits(r)
	got, want := before, before
	fast(&got, &codes, low, span)
	if generic(&want, &codes, low, span); got != want {
		t.Fatalf("low %d, span %d: got %x, want %x", low, span, got, want)
	}
	for i, c := range codes {
		if matched := got[i/64]>>(i%64)&1 != 0; matched != (before[i/64]>>(i%64)&1 != 0 && c-low <= span) {
			t.Fatalf("code %d, low %d, span %d: matched = %v", c, low, span, matched)
		}
	}
}
