package process

import (
	"testing"
	"testing/fstest"
	"time"
)

// A GC is forced as soon as the on-heap dataset shrinks substantially. Small changes leave the GC
// settings alone.
func TestCollectorDecides(t *testing.T) {
	const mb = 1 << 20
	const headroom = 64 * mb
	var g Collector
	for _, step := range []struct {
		data, live int64
		percent    int
		action     gcAction
	}{
		{0, 3 * mb, 400, gcNone},
		{10 * mb, 14 * mb, 400, gcNone},
		{60 * mb, 64 * mb, 100, gcNone},
		{62 * mb, 66 * mb, 100, gcNone}, // too small a change to adjust GOGC
		{99 * mb, 100 * mb, 64, gcNone},
		{990 * mb, 1000 * mb, 25, gcNone},
		{750 * mb, 800 * mb, 25, gcNone}, // shrank by less than 25%
		{700 * mb, 750 * mb, 25, gcRelease},
		{690 * mb, 750 * mb, 25, gcNone}, // not forced twice
		{1 * mb, 17 * mb, 376, gcRelease},
		{1 * mb, 3 * mb, 376, gcNone}, // too small a change to adjust GOGC
		{0, 1 * mb, 376, gcNone},
	} {
		percent, action := g.decide(step.data, step.live, headroom)
		if percent != step.percent || action != step.action {
			t.Errorf("%+v: %d, %v", step, percent, action)
		}
		g.percent = percent
	}
	g.Drop(40 * mb)
	if _, action := g.decide(0, mb, headroom); action != gcCollect {
		t.Errorf("after 40 MB were replaced: %v", action)
	}
}

// The heap limit is the memory left after the off-heap dataset, but never less than the live heap.
func TestHeapLimit(t *testing.T) {
	if got := heapLimit(1000<<20, 400<<20, 10<<20); got != 500<<20 {
		t.Errorf("%d MiB, want 500", got>>20)
	}
	if got := heapLimit(1000<<20, 900<<20, 80<<20); got != 90<<20 {
		t.Errorf("%d MiB, want 90", got>>20)
	}
}

func TestLimitFollowsTheCgroup(t *testing.T) {
	c := limitCache{}
	for i, step := range []struct {
		file string // "" if nothing can be read
		want int64
	}{{"900", 900}, {"500", 500}, {"", 500}, {"max", 0}} {
		if c.root = (fstest.MapFS{}); step.file != "" {
			c.root = fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/")}, "sys/fs/cgroup/memory.max": {Data: []byte(step.file)}}
		}
		c.refresh(time.Duration(i+1)*limitMaxAge, func(read func()) { read() })
		if got := c.value.Load().Bytes; got != step.want {
			t.Errorf("%+v: got %d", step, got)
		}
	}
}

// An idle server keeps little garbage, until commands or allocations show that it has work again.
func TestIdleServerCollectsEarly(t *testing.T) {
	const mb, monitoring = 1 << 20, 30 // commands per second
	g, commands, allocated := NewCollector(true, nil), uint64(0), int64(0)
	for _, step := range []struct {
		seconds   int
		commands  uint64
		allocated int64
		percent   int
	}{{idleSeconds - 1, monitoring, mb / 8, 400}, {1, monitoring, mb / 8, idlePercent}, {1, 1000, 0, 400},
		{idleSeconds + 1, 0, 0, idlePercent}, {idleSeconds + 1, monitoring, 20 * mb, 400}} {
		for range step.seconds {
			commands, allocated = commands+step.commands, allocated+step.allocated
			g.idle.noteAllocated(allocated)
			g.TidyWhenQuiet(commands)
		}
		if percent, _ := g.decide(0, 4*mb, maxHeadroom); percent != step.percent {
			t.Errorf("after %+v: %d percent", step, percent)
		}
	}
	if g.idle.seconds < idleSeconds {
		t.Error("allocations postpone the forced GC")
	}
}
