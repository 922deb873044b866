package pace

import (
	"testing"
	"time"
)

// load is a server that is asked for a number of commands a second, and can do with its loop
// alone, or with threads, at most as many.
type load struct{ asked, alone, helped float64 }

// run lets the rule live through a load, and returns how long it had threads.
func (l load) run(g *Threads, now *time.Duration, served *float64, cores int, d time.Duration) (helped time.Duration) {
	const turn = time.Millisecond
	for end := *now + d; *now < end; *now += turn {
		most := l.alone
		if g.threads > 0 {
			most = l.helped
			helped += turn
		}
		rate := min(l.asked, most)
		*served += rate * turn.Seconds()
		if g.Turned(time.Duration(rate/most*float64(turn)), *now) {
			g.Decide(*now, uint64(*served), cores)
		}
	}
	return helped
}

// Threads help a busy loop where they pay, and only there.
func TestThreads(t *testing.T) {
	for _, c := range []struct {
		name     string
		load     load
		cores    int
		min, max time.Duration // of the first minute
	}{
		{"saturated, and the processors are there", load{1e6, 2e5, 1e6}, 8, 59 * time.Second, time.Minute},
		{"saturated, with few processors", load{1e6, 2e5, 3e5}, 2, 0, 0},
		{"saturated, and others have the processors", load{1e6, 2e5, 1.9e5}, 8, time.Second, 4 * time.Second},
		{"busy, but no client waits", load{1.5e5, 2e5, 1e6}, 8, time.Second, 4 * time.Second},
		{"half busy", load{1e5, 2e5, 1e6}, 8, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			var (
				g      Threads
				now    time.Duration
				served float64
			)
			if helped := c.load.run(&g, &now, &served, c.cores, time.Minute); helped < c.min || helped > c.max {
				t.Errorf("threads helped for %v, want %v to %v", helped, c.min, c.max)
			}
		})
	}
}

// Ten quiet seconds end the help, a short break does not.
func TestThreadsEnd(t *testing.T) {
	var (
		g      Threads
		now    time.Duration
		served float64
	)
	busy, idle := load{1e6, 2e5, 1e6}, load{10, 2e5, 1e6}
	busy.run(&g, &now, &served, 16, 5*time.Second)
	if g.threads != 8 {
		t.Fatalf("%d threads help on 16 processors", g.threads)
	}
	if helped := idle.run(&g, &now, &served, 16, 9*time.Second); helped != 9*time.Second {
		t.Errorf("in a short break threads helped for %v", helped)
	}
	busy.run(&g, &now, &served, 16, time.Second)
	if helped := idle.run(&g, &now, &served, 16, time.Minute); helped < 10*time.Second || helped > 11*time.Second {
		t.Errorf("after the load threads helped for %v", helped)
	}
}
