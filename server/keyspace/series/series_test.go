package series

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func all(s *Series) (samples []Sample) {
	s.Each(0, math.MaxInt64, func(x Sample) bool {
		samples = append(samples, x)
		return true
	})
	return samples
}

// Under random appends, out-of-order inserts and deletions, a series matches a sorted slice and its
// snapshot does not change.
func TestRandomSamples(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 1))
		s := New(Options{ChunkSize: 48 + 8*r.IntN(60), Uncompressed: seed%3 == 0, Policy: Last}, nil)
		var model []Sample
		var frozen *Series
		var frozenWant []Sample
		clock := int64(1_700_000_000_000)
		for range 2000 {
			x := Sample{clock, value(r)}
			switch n := r.IntN(100); {
			case n == 0:
				from := clock - int64(r.IntN(300_000))
				to := from + int64(r.IntN(20_000))
				before := len(model)
				model = slices.DeleteFunc(model, func(x Sample) bool { return from <= x.Time && x.Time <= to })
				if got := s.Delete(from, to); got != before-len(model) {
					t.Fatalf("seed %d: %d deleted, want %d", seed, got, before-len(model))
				}
				continue
			case n == 1:
				frozen, frozenWant = s.Freeze().(*Series), slices.Clone(model)
			case n < 10:
				x.Time = clock - int64(r.IntN(300_000))
			default:
				clock += []int64{0, 1, 1000, 1000, 1000, 1000, 1007, 100_000, 1 << 33}[r.IntN(9)]
			}
			if _, err := s.Add(x, Last); err != nil {
				t.Fatal(err)
			}
			i, exists := slices.BinarySearchFunc(model, x.Time, func(a Sample, t int64) int { return int(min(max(a.Time-t, -1), 1)) })
			if exists {
				model[i] = x
			} else {
				model = slices.Insert(model, i, x)
			}
		}
		if got := all(s); !slices.Equal(got, model) || s.Len() != len(model) {
			t.Fatalf("seed %d: %d samples, Len %d, want %d", seed, len(got), s.Len(), len(model))
		}
		if frozen != nil && !slices.Equal(all(frozen), frozenWant) {
			t.Fatalf("seed %d: the frozen series changed", seed)
		}
	}
}

func value(r *rand.Rand) float64 {
	switch r.IntN(5) {
	case 0:
		return r.NormFloat64()
	case 1:
		return math.Float64frombits(r.Uint64() &^ (1 << 62)) // any but NaN
	}
	return float64(r.IntN(100)) / 10
}

// Typical data compresses to within the expected bytes per sample.
func TestBytesPerSample(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	count := 0.0
	for _, c := range []struct {
		name     string
		next     func() float64
		maxBytes float64
	}{
		{"constant", func() float64 { return 21.5 }, 0.6},
		{"counter", func() float64 { count += float64(r.IntN(20)); return count }, 2.5},
		{"gauge", func() float64 { return math.Round(200+10*r.NormFloat64()) / 10 }, 7},
		{"random", func() float64 { return r.NormFloat64() }, 10},
	} {
		s := New(Options{ChunkSize: ChunkSizeDefault}, nil)
		if empty := s.MemoryUsage(0); empty > 300 {
			t.Errorf("an empty series takes %d bytes", empty)
		}
		const n = 20_000
		for i := range int64(n) {
			if _, err := s.Add(Sample{1_700_000_000_000 + i*10_000, c.next()}, Block); err != nil {
				t.Fatal(err)
			}
		}
		per := float64(s.MemoryUsage(0)) / n
		t.Logf("%s: %.2f bytes a sample", c.name, per)
		if per > c.maxBytes {
			t.Errorf("%s: %.2f bytes a sample", c.name, per)
		}
	}
}

func TestAggregators(t *testing.T) {
	s := New(Options{ChunkSize: ChunkSizeDefault}, nil)
	for _, x := range []Sample{{15, 1}, {17, 4}, {51, 3}, {73, 5}, {75, 3}} {
		s.Add(x, Block)
	}
	for _, c := range []struct {
		q    Query
		want string
	}{
		{Query{Aggregators: []Aggregator{AggMax}, Bucket: 10, Empty: true}, "10:4 20:NaN 30:NaN 40:NaN 50:3 60:NaN 70:5 "},
		{Query{Aggregators: []Aggregator{AggLast}, Bucket: 10, Empty: true}, "10:4 20:4 30:4 40:4 50:3 60:3 70:3 "},
		{Query{Aggregators: []Aggregator{AggSum}, Bucket: 10, Empty: true}, "10:5 20:0 30:0 40:0 50:3 60:0 70:8 "},
		{Query{Aggregators: []Aggregator{AggTWA}, Bucket: 10}, "10:3.373529411764706 50:3.3696524064171123 70:4.518181818181818 "},
		{Query{Aggregators: []Aggregator{AggStdS}, Bucket: 10}, "10:2.1213203435596424 50:0 70:1.4142135623730951 "},
		{Query{Aggregators: []Aggregator{AggVarP}, Bucket: 10}, "10:2.25 50:0 70:1 "},
		{Query{From: 16, Align: 16, Aggregators: []Aggregator{AggCount}, Bucket: 10}, "16:1 46:1 66:2 "},
		{Query{From: 16, Align: 3, Stamp: StampEnd, Aggregators: []Aggregator{AggCount}, Bucket: 10}, "23:1 53:1 83:2 "},
		{Query{ByValue: true, Low: 3, High: 4, Aggregators: []Aggregator{AggSum}, Bucket: 100}, "0:10 "},
	} {
		c.q.To = 100
		got := ""
		s.Range(&c.q, func(p Point) bool { got += fmt.Sprintf("%d:%v ", p.Time, p.Values[0]); return true })
		if got != c.want {
			t.Errorf("%+v:\n%s\n%s", c.q, got, c.want)
		}
	}
	s = New(Options{ChunkSize: ChunkSizeDefault}, nil)
	s.Add(Sample{10, 100}, Block)
	s.Add(Sample{20, 110}, Block)
	got := ""
	s.Range(&Query{From: 11, To: 16, Aggregators: []Aggregator{AggTWA}, Bucket: 1, Empty: true}, func(p Point) bool {
		got += fmt.Sprintf("%d:%v ", p.Time, p.Values[0])
		return true
	})
	if want := "11:101.5 12:102.5 13:103.5 14:104.5 15:105.5 16:106 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
