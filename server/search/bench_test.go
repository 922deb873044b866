package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/growth"
)

// zipf returns a generator of texts with Zipf-distributed word frequencies, as in natural language.
func zipf(rnd *rand.Rand, words int) func() string {
	z := rand.NewZipf(rnd, 1.1, 4, 49999)
	return func() string {
		var b strings.Builder
		for range words {
			n := z.Uint64()
			for b.WriteByte(' '); ; n /= 20 {
				b.WriteString([]string{"ka", "lo", "mi", "ne", "ru", "sa", "to", "wi", "be", "du", "ga", "hi", "jo", "ke", "la", "mo", "na", "pe", "ri", "su"}[n%20])
				if n < 20 {
					break
				}
			}
		}
		return b.String()[1:]
	}
}

func BenchmarkPut(b *testing.B) {
	for _, words := range []int{8, 46} {
		b.Run(fmt.Sprint(words), func(b *testing.B) {
			rnd := rand.New(rand.NewPCG(1, 1))
			text := zipf(rnd, words)
			ix := NewIndex(definition(b, "SCHEMA title TEXT city TAG tags TAG price NUMERIC year NUMERIC"))
			docs, size := make([]*Document, 1<<14), 0
			for i := range docs {
				docs[i] = hashDoc(text(), fmt.Sprint("city", rnd.IntN(500)), fmt.Sprint("a", rnd.IntN(50), ",b", rnd.IntN(50)), fmt.Sprint(rnd.IntN(100000)), fmt.Sprint(1950+rnd.IntN(70)))
				for _, v := range docs[i].Values {
					size += len(v.Texts[0])
				}
			}
			b.ResetTimer()
			began := growth.ProcessTime()
			for i := range b.N {
				if err := ix.Put(fmt.Appendf(nil, "doc:%d", i), docs[i&(1<<14-1)]); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((growth.ProcessTime()-began).Nanoseconds())/float64(b.N), "cpu-ns/op")
			b.ReportMetric(float64(ix.Memory())/float64(b.N), "bytes/doc")
			b.ReportMetric(float64(size)/float64(len(docs)), "text/doc")
		})
	}
}

// BenchmarkSearch queries a million documents by numeric range and by tags with 10%, 1% and 0.01%
// selectivity. best-ns/op is the fastest run, which excludes noise from other processes.
func BenchmarkSearch(b *testing.B) {
	rnd := rand.New(rand.NewPCG(1, 1))
	ix := NewIndex(definition(b, "SCHEMA kind TAG city TAG street TAG price NUMERIC weight NUMERIC"))
	for i := range 1000000 {
		if err := ix.Put(fmt.Appendf(nil, "doc:%d", i), hashDoc(fmt.Sprint("k", rnd.IntN(10)), fmt.Sprint("c", rnd.IntN(100)), fmt.Sprint("s", rnd.IntN(10000)),
			fmt.Sprint(rnd.IntN(1000)), fmt.Sprint(rnd.Float64()))); err != nil {
			b.Fatal(err)
		}
	}
	texts := []string{"@kind:{k7}", "@city:{c7}", "@kind:{k7} @city:{c7}", "@city:{c7|c8}", "@city:{c7} -@kind:{k7}", "@city:{c7} @weight:[0.2 0.7]"}
	for _, tag := range []string{"", "@kind:{k7} ", "@city:{c7} ", "@street:{s7} "} {
		for _, span := range []string{"@price:[200 200]", "@price:[200 209]", "@price:[200 299]", "@price:[200 699]"} {
			texts = append(texts, tag+span)
		}
	}
	for _, text := range texts {
		b.Run(text, func(b *testing.B) {
			best := time.Duration(math.MaxInt64)
			for range b.N {
				began := time.Now()
				find(b, ix, text, Order{Count: 10, By: -1}, func([]byte, *Hit) {})
				best = min(best, time.Since(began))
			}
			b.ReportMetric(float64(best.Nanoseconds()), "best-ns/op")
		})
	}
}
