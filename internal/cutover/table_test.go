package cutover

import (
	"slices"
	"testing"
)

func TestTable(t *testing.T) {
	for _, r := range table {
		if r.Deadline <= 0 || !slices.Contains(r.Goals, r.WayOut) {
			t.Errorf("%s lacks a deadline, or does not accept its way out", r.Phase)
		}
		for _, to := range table {
			if r.Phase.Allows(to.Phase) && r.Writable != to.Writable && !r.Phase.Pauses() && !to.Phase.Pauses() {
				t.Errorf("%s to %s opens a side without closing the other", r.Phase, to.Phase)
			}
		}
		ahead, back := r, r
		for range table {
			if ahead.Phase.Pauses() {
				ahead = ahead.Next.Rule()
			}
			if back.Phase.Pauses() {
				back = back.Back.Rule()
			}
		}
		if ends := []Side{ahead.Writable, back.Writable}; r.Phase.Pauses() && !(slices.Contains(ends, Source) && slices.Contains(ends, Target)) {
			t.Errorf("completing and undoing %s lead to %q", r.Phase, ends)
		}
	}
}
