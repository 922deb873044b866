package frontend

import "testing"

// A pause that lasts is made longer and stricter; one that is over is not.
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
			t.Errorf("at %d: %v, not %v", c.now, p, c.want)
		}
	}
}
