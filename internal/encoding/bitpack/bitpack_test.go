package bitpack

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// Arbitrary runs round-trip, and Decode returns the trailing bytes unchanged.
func TestRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		from := rapid.Int64().Draw(t, "from")
		spread := rapid.Int64Range(0, math.MaxInt64).Draw(t, "spread")
		run := rapid.SliceOf(rapid.Custom(func(t *rapid.T) int64 {
			return from + rapid.Int64Range(0, spread).Draw(t, "n") // may wrap around
		})).Draw(t, "run")
		if rapid.Bool().Draw(t, "sorted") {
			slices.Sort(run)
		}
		checkRoundTrip(t, run)
	})
}

func FuzzRunsComeBack(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x80\xff\xff\xff\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, b []byte) {
		var run []int64
		for ; len(b) >= 8; b = b[8:] {
			run = append(run, int64(binary.LittleEndian.Uint64(b)))
		}
		checkRoundTrip(t, run)
	})
}

func checkRoundTrip(t interface{ Fatalf(string, ...any) }, run []int64) {
	prefix, suffix := []byte("before"), []byte("behind")
	out := append(Append(slices.Clone(prefix), run), suffix...)
	got := make([]int64, len(run))
	rest := Decode(got, bytes.TrimPrefix(out, prefix))
	if !slices.Equal(got, run) || !bytes.Equal(rest, suffix) {
		t.Fatalf("%v decoded as %v, with trailing bytes %q", run, got, rest)
	}
}

// Typical runs compress to the expected sizes.
func TestSizes(t *testing.T) {
	fill := func(f func(i int64) int64) []int64 {
		run := make([]int64, 100)
		for i := range run {
			run[i] = f(int64(i))
		}
		return run
	}
	for _, c := range []struct {
		name    string
		run     []int64
		maxSize int // bytes
	}{
		{"none", nil, 0},
		{"one", []int64{5}, 2},
		{"all the same", fill(func(int64) int64 { return -7 }), 2},
		{"counting", fill(func(i int64) int64 { return 1e12 + i }), 10},
		{"every 10 to 17 ms", fill(func(i int64) int64 { return 1.7e12 + 10*i + i*i%8 }), 70},
		{"up to 1000", fill(func(i int64) int64 { return i * 37 % 1000 }), 3 + 125},
		{"the widest", fill(func(i int64) int64 { return math.MinInt64 + i*i%2*math.MaxInt64 }), 11 + 800},
	} {
		if n := len(Append(nil, c.run)); n > c.maxSize {
			t.Errorf("%s: %d bytes, more than %d", c.name, n, c.maxSize)
		}
	}
}

func BenchmarkAppend(b *testing.B) {
	run := make([]int64, 100)
	for i := range run {
		run[i] = int64(i * 37 % 1000)
	}
	var out []byte
	for b.Loop() {
		out = Append(out[:0], run)
	}
}

func BenchmarkDecode(b *testing.B) {
	run := make([]int64, 100)
	for i := range run {
		run[i] = int64(i * 37 % 1000)
	}
	out := Append(nil, run)
	for b.Loop() {
		Decode(run, out)
	}
}
