package search

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// BenchmarkWords searches 12-word texts for frequent and rare words. best-ns/op is the fastest run,
// which excludes noise from other processes.
func BenchmarkWords(b *testing.B) {
	text := zipf(rand.New(rand.NewPCG(1, 1)), 12)
	ix := NewIndex(definition(b, "SCHEMA title TEXT"))
	for i := range 300000 {
		if err := ix.Put(fmt.Appendf(nil, "doc:%d", i), hashDoc(text())); err != nil {
			b.Fatal(err)
		}
	}
	for _, q := range []string{"ka", "lola", "ka lola", "lola momi", "ka|lo|mi", `"lo mi"`, "running", "ka -lo", "mika*"} {
		b.Run(q, func(b *testing.B) {
			best := time.Duration(math.MaxInt64)
			for range b.N {
				began := time.Now()
				find(b, ix, q, Order{Count: 10, By: -1}, func([]byte, *Hit) {})
				best = min(best, time.Since(began))
			}
			b.ReportMetric(float64(best.Nanoseconds()), "best-ns/op")
		})
	}
}

// BenchmarkMemory reports index size relative to raw text size for distinct five-field hashes with
// titles of 8, 100 and 1000 words.
func BenchmarkMemory(b *testing.B) {
	for _, words := range []int{8, 100, 1000} {
		b.Run(fmt.Sprint(words), func(b *testing.B) {
			rnd := rand.New(rand.NewPCG(1, 1))
			text, number := zipf(rnd, words), func(n int) string { return fmt.Sprint(rnd.IntN(n)) }
			documents := min(1_000_000, 10_000_000/words)
			for range b.N {
				ix, size := NewIndex(definition(b, "SCHEMA title TEXT city TAG tags TAG price NUMERIC year NUMERIC")), 0
				for i := range documents {
					doc := hashDoc(text(), "city"+number(500), "a"+number(50)+",b"+number(50), number(100000), fmt.Sprint(1950+rnd.IntN(70)))
					for _, v := range doc.Values {
						size += len(v.Texts[0])
					}
					if err := ix.Put(fmt.Appendf(nil, "doc:%d", i), doc); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(ix.Memory())/float64(size), "index/text")
				b.ReportMetric(float64(ix.Memory())/float64(documents), "bytes/doc")
				ix.Close()
			}
		})
	}
}
