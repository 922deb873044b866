package pace

import (
	"testing"
	"time"
)

// load models the offered load and the server's capacity without and with I/O threads, in commands per
// second.
type load struct{ offered, singleCapacity, threadedCapacity float64 }

// run simulates the load for d and returns how long I/O threads were enabled.
func (l load) run(g *Threads, now *time.Duration, served *float64, cores int, d time.Duration) (threaded time.Duration) {
	const iteration = time.Millisecond
	for end := *now + d; *now < end; *now += iteration {
		capacity := l.singleCapacity
		if g.threads > 0 {
			capacity = l.threadedCapacity
			threaded += iteration
		}
		rate := min(l.offered, capacity)
		*served += rate * iteration.Seconds()
		if g.Turned(time.Duration(rate/capacity*float64(iteration)), *now) {
			g.Decide(*now, uint64(*served), cores)
		}
	}
	return threaded
}

// I/O threads stay enabled only if they raise the throughput of a busy event loop.
func TestThreads(t *testing.T) {
	for _, c := range []struct {
		name     string
		load     load
		cores    int
		min, max time.Duration // expected time with threads in the first minute
	}{
		{"saturated with spare CPUs", load{1e6, 2e5, 1e6}, 8, 59 * time.Second, time.Minute},
		{"saturated with few CPUs", load{1e6, 2e5, 3e5}, 2, 0, 0},
		{"saturated with CPU contention", load{1e6, 2e5, 1.9e5}, 8, time.Second, 4 * time.Second},
		{"busy but not saturated", load{1.5e5, 2e5, 1e6}, 8, time.Second, 4 * time.Second},
		{"half busy", load{1e5, 2e5, 1e6}, 8, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			var (
				g      Threads
				now    time.Duration
				served float64
			)
			if threaded := c.load.run(&g, &now, &served, c.cores, time.Minute); threaded < c.min || threaded > c.max {
				t.Errorf("threads were enabled for %v, want %v to %v", threaded, c.min, c.max)
			}
		})
	}
}

// I/O threads are disabled after ten idle seconds, but not after a shorter pause.
func TestThreadsStopWhenIdle(t *testing.T) {
	var (
		g      Threads
		now    time.Duration
		served float64
	)
	busy, idle := load{1e6, 2e5, 1e6}, load{10, 2e5, 1e6}
	busy.run(&g, &now, &served, 16, 5*time.Second)
	if g.threads != 8 {
		t.Fatalf("%d threads on 16 CPUs, want 8", g.threads)
	}
	if threaded := idle.run(&g, &now, &served, 16, 9*time.Second); threaded != 9*time.Second {
		t.Errorf("during a short pause, threads were enabled for %v", threaded)
	}
	busy.run(&g, &now, &served, 16, time.Second)
	if threaded := idle.run(&g, &now, &served, 16, time.Minute); threaded < 10*time.Second || threaded > 11*time.Second {
		t.Errorf("after the load ended, threads were enabled for %v", threaded)
	}
}
