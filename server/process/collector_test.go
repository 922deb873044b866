package process

import "testing"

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
