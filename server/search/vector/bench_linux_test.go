package vector

import (
	"flag"
	"fmt"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

var size = flag.Int("vectors", 20000, "number of vectors in BenchmarkGraph")

// cpuTime returns this thread's CPU time, which is mostly unaffected by other processes.
func cpuTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic(err)
	}
	return time.Duration(t.Nano())
}

// BenchmarkGraph measures insertion and search CPU time, recall and memory for 384-dimensional vectors
// with 24 latent dimensions.
func BenchmarkGraph(b *testing.B) {
	c := newEmbeddingGenerator(7, 384, 24, 0)
	all := make([][]byte, *size+100)
	for i := range all {
		all[i] = Append(nil, Float32, c.next()...)
	}
	truth := fill(b, Options{Dim: 384, Metric: Cosine, Flat: true}, all[:*size])
	for _, s := range []Storage{Exact, Q8, Binary} {
		b.Run([...]string{"Exact", "Q8", "Binary"}[s], func(b *testing.B) {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			start := cpuTime()
			x := fill(b, Options{Dim: 384, Metric: Cosine, Storage: s}, all[:*size])
			spent := cpuTime() - start
			for b.Loop() {
				x.Nearest(all[*size], 10, 100, nil)
			}
			b.ReportMetric(float64(spent.Microseconds())/float64(*size), "µs/insert")
			b.ReportMetric(float64(x.Memory())/float64(*size), "B/vector")
			for _, ef := range []int{10, 50, 100, 200} {
				hits := 0
				spent = 0
				for _, q := range all[*size:] {
					start := cpuTime()
					found := x.Nearest(q, 10, ef, nil)
					spent += cpuTime() - start
					for _, m := range truth.Nearest(q, 10, 0, nil) {
						for _, f := range found {
							if f.ID == m.ID {
								hits++
							}
						}
					}
				}
				b.ReportMetric(float64(spent.Microseconds())/100, fmt.Sprintf("µs/ef%d", ef))
				b.ReportMetric(float64(hits)/1000, fmt.Sprintf("recall/ef%d", ef))
			}
		})
	}
}

func fill(b *testing.B, o Options, all [][]byte) *Index {
	b.Helper()
	x, err := New(o)
	if err != nil {
		b.Fatal(err)
	}
	for i, v := range all {
		x.Set(uint32(i), v)
	}
	return x
}
