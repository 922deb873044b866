package server

import "testing"

// expired_stale_perc is a moving average in which the latest cycle has a weight of 5%.
func TestExpiredStalePercent(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		n := startServer(t, nil)
		n.want("SET k v PX 1", "OK")
		eventually(t, "the key expires", func() bool { return n.info("expired_keys") == "1" })
		if got := n.info("expired_stale_perc"); got != "5.00" {
			t.Errorf("expired_stale_perc = %s, want 5.00", got)
		}
	})
}
