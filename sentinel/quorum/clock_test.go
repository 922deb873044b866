package quorum

import "testing"

// Sentinels of an earlier version do not say what time it is. Once they are upgraded and greet us, their
// clocks are not taken to show 1970.
func TestClockOfAnUpgradedSentinel(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *bench) {
		b.formThree()
		q := b.nodes[0].q
		for _, n := range b.nodes[1:] {
			upgraded := n.q.greeting()
			earlier := upgraded
			earlier.Clock = 0
			q.hears(earlier, true)
			q.hears(upgraded, false)
		}
		if s := q.Status(); s.ClockAhead != 0 || len(s.Clocks) > 0 {
			t.Errorf("our clock is %v ahead, and these differ: %v", s.ClockAhead, s.Clocks)
		}
	})
}
