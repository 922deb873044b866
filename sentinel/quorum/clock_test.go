package quorum

import "testing"

// Older versions do not send their time. After such a peer is upgraded, the missing value must not be
// interpreted as 1970.
func TestClockOfAnUpgradedSentinel(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		q := b.nodes[0].q
		for _, n := range b.nodes[1:] {
			upgraded := n.q.localHandshake()
			earlier := upgraded
			earlier.Clock = 0
			q.applyHandshake(earlier, true)
			q.applyHandshake(upgraded, false)
		}
		if s := q.Status(); s.ClockAhead != 0 || len(s.Clocks) > 0 {
			t.Errorf("local clock is %v ahead, skewed peers: %v; want no skew", s.ClockAhead, s.Clocks)
		}
	})
}
