package process

import "testing"

// The collector is told when the data on the heap is gone, not when it has found out; and
// left alone when little has changed.
func TestCollectorDecides(t *testing.T) {
	const mb = 1 << 20
	const headroom = 64 * mb
	var g Collector
	for _, step := range []struct {
		data, live int64
		percent    int
		due        collection
	}{
		{0, 3 * mb, 400, later},
		{10 * mb, 14 * mb, 400, later},
		{60 * mb, 64 * mb, 100, later},
		{62 * mb, 66 * mb, 100, later}, // as good
		{99 * mb, 100 * mb, 64, later},
		{990 * mb, 1000 * mb, 25, later},
		{750 * mb, 800 * mb, 25, later}, // a quarter may go
		{700 * mb, 750 * mb, 25, release},
		{690 * mb, 750 * mb, 25, later}, // once
		{1 * mb, 17 * mb, 376, release},
		{1 * mb, 3 * mb, 376, later}, // as good
		{0, 1 * mb, 376, later},
	} {
		percent, due := g.decide(step.data, step.live, headroom)
		if percent != step.percent || due != step.due {
			t.Errorf("%+v: %d, %v", step, percent, due)
		}
		g.percent = percent
	}
	g.Drop(40 * mb)
	if _, due := g.decide(0, mb, headroom); due != reuse {
		t.Errorf("after 40 MB were replaced: %v", due)
	}
}
