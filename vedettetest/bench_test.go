package vedettetest_test

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/vedettetest"
)

func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		vedettetest.Start(b).Kill()
	}
}

// BenchmarkStartSet also reports the slowest startup time.
func BenchmarkStartSet(b *testing.B) {
	var slowest time.Duration
	for b.Loop() {
		began := time.Now()
		set := vedettetest.StartSet(b, vedettetest.SetOptions{})
		slowest = max(slowest, time.Since(began))
		b.StopTimer()
		for _, s := range set.Servers {
			s.Kill()
		}
		for _, s := range set.Sentinels {
			s.Kill()
		}
		b.StartTimer()
	}
	b.ReportMetric(float64(slowest.Microseconds())/1000, "ms-slowest")
}
