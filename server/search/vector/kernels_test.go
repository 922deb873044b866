package vector

import (
	"math"
	"math/rand/v2"
	"testing"
)

// The assembly kernels agree with the portable Go kernels at every length and alignment.
func TestAssemblyKernelsMatchGeneric(t *testing.T) {
	fast, plain := fastKernels(), plainKernels()
	r := rand.New(rand.NewPCG(3, 4))
	for n := range 200 {
		compareKernels(t, r, n, Float32, fast.dotFloat32, plain.dotFloat32)
		compareKernels(t, r, n, Float32, fast.l2Float32, plain.l2Float32)
		compareKernels(t, r, n, Float64, fast.dotFloat64, plain.dotFloat64)
		compareKernels(t, r, n, Float64, fast.l2Float64, plain.l2Float64)
		compareKernels(t, r, n, Float16, fast.dotFloat16, plain.dotFloat16)
		compareKernels(t, r, n, Float16, fast.l2Float16, plain.l2Float16)
		compareKernels(t, r, n, BFloat16, fast.dotBFloat16, plain.dotBFloat16)
		compareKernels(t, r, n, BFloat16, fast.l2BFloat16, plain.l2BFloat16)
		compareKernels(t, r, n, Int8, fast.dotInt8, plain.dotInt8)
		compareKernels(t, r, n*8, Int8, fast.hamming, plain.hamming)
	}
}

func compareKernels[T int32 | float32 | float64](t *testing.T, r *rand.Rand, n int, kind Type, fast, plain func(a, b []byte) T) {
	t.Helper()
	a, b := make([]byte, n%7), make([]byte, n%5)
	for range n {
		a, b = Append(a, kind, r.NormFloat64()*40), Append(b, kind, r.NormFloat64()*40)
	}
	a, b = a[n%7:], b[n%5:]
	got, want := float64(fast(a, b)), float64(plain(a, b))
	// The tolerance is wide because each summed term is in the thousands.
	if math.Abs(got-want) > 1e-2*float64(n) {
		t.Errorf("%d components of type %d: got %v, want %v", n, kind, got, want)
	}
}

// The int8 dot product does not overflow at maximum dimension and magnitude.
func TestDotInt8DoesNotOverflow(t *testing.T) {
	a := make([]byte, DimMax)
	for i := range a {
		a[i] = 0x80
	}
	if got := fastKernels().dotInt8(a, a); got != DimMax*128*128 {
		t.Errorf("dot product %d", got)
	}
}

func TestFloat16Conversions(t *testing.T) {
	for h := range 1 << 16 {
		if x := fromFloat16(uint16(h)); x == x && toFloat16(x) != uint16(h) {
			t.Fatalf("%#x decodes to %v, which encodes to %#x", h, x, toFloat16(x))
		}
		if x := fromBFloat16(uint16(h)); x == x && toBFloat16(x) != uint16(h) {
			t.Fatalf("%#x decodes to %v, which encodes to %#x", h, x, toBFloat16(x))
		}
	}
	for x, want := range map[float32]uint16{1: 0x3c00, 65519: 0x7bff, 65520: 0x7c00, 0x1p-25: 0, 0x1.8p-25: 1, 1 + 0x1p-11: 0x3c00, 1 + 0x1.8p-10: 0x3c02} {
		if got := toFloat16(x); got != want {
			t.Errorf("toFloat16(%v) = %#x, want %#x", x, got, want)
		}
	}
}

func BenchmarkDistance(b *testing.B) {
	for _, c := range []struct {
		name string
		Options
	}{
		{"Float32", Options{Dim: 384}}, {"Cosine", Options{Dim: 384, Metric: Cosine}}, {"Q8", Options{Dim: 384, Metric: Cosine, Storage: Q8}},
		{"Binary", Options{Dim: 384, Metric: Cosine, Storage: Binary}}, {"Float16", Options{Dim: 384, Type: Float16}},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := newRows(c.Options, fastKernels())
			x, y := make([]byte, r.width), make([]byte, r.width)
			for b.Loop() {
				r.distance(x, y)
			}
		})
	}
}
