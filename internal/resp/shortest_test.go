package resp

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"testing"
)

// The table holds the powers of ten, rounded, with the exponents that power computes.
func TestPowersOfTen(t *testing.T) {
	for i := range powers {
		k := firstPower + i*powerStep
		want, _ := new(big.Float).SetPrec(64).SetString("1e" + strconv.Itoa(k))
		p := power(i)
		got := new(big.Float).SetMantExp(new(big.Float).SetPrec(64).SetUint64(p.f), p.e)
		if p.f>>63 == 0 || got.Cmp(want) != 0 {
			t.Errorf("10^%d: %v, want %v", k, got, want)
		}
	}
}

// Grisu2 does not always break ties between equally close decimals as strconv does.
func TestTies(t *testing.T) {
	for text, want := range map[string]string{
		"83943292068484.12":  "83943292068484.13",
		"-747786071382789.8": "-747786071382789.7",
		"1000000000000.25":   "1000000000000.25",
	} {
		v, _ := strconv.ParseFloat(text, 64)
		if got := string(AppendDouble(nil, v)); got != want {
			t.Errorf("%s prints as %s, want %s", text, got, want)
		}
	}
}

// The digits round-trip and are almost always the shortest possible.
func TestShortest(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	longer := 0
	const n = 100_000
	for range n {
		v := math.Float64frombits(r.Uint64N(0x7ff << fractionBits))
		digits, exp := shortest(nil, v)
		text := string(digits) + "e" + strconv.Itoa(exp)
		if back, err := strconv.ParseFloat(text, 64); err != nil || back != v {
			t.Fatalf("%v has the digits %s, which read as %v, %v", v, text, back, err)
		}
		if best := strconv.FormatFloat(v, 'e', len(digits)-2, 64); len(digits) > 1 {
			if back, _ := strconv.ParseFloat(best, 64); back == v {
				longer++
			}
		}
	}
	if longer > n/500 {
		t.Errorf("%d of %d have more digits than they need", longer, n)
	}
}

func BenchmarkAppendDouble(b *testing.B) {
	var buf [32]byte
	b.ReportAllocs()
	for b.Loop() {
		AppendDouble(buf[:0], 0.30000000000000004)
	}
}
