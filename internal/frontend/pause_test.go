package frontend

import "testing"

// Extend merges with an active pause but replaces an expired one.
func TestPauseExtends(t *testing.T) {
	for _, c := range []struct {
		now  int64
		want Pause
	}{
		{19, Pause{PauseAll, 1000}},
		{20, Pause{PauseWrite, 1000}},
	} {
		p := Pause{PauseAll, 20}
		if p.Extend(Pause{PauseWrite, 1000}, c.now); p != c.want {
			t.Errorf("at %d: got %v, want %v", c.now, p, c.want)
		}
	}
}
