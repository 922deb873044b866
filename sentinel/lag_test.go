package sentinel

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

// A master lists a new link as online at offset 0 until the replica's first ACK, which is no lag.
func TestLagOfAReplica(t *testing.T) {
	for _, c := range []struct {
		name     string
		ackBelow int64
		lags     bool
	}{
		{"before the first ACK", math.MaxInt64, false},
		{"with an old ACK", 100 << 20, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withEnv(t, func(w *testEnv) {
				for second := range 30 {
					w.set.mu.Lock()
					w.set.nodes[0].offset += 10 << 20
					if second == 15 {
						w.set.nodes[1].ackBelow = c.ackBelow
					}
					w.set.mu.Unlock()
					time.Sleep(time.Second)
				}
				x := w.sentinels[0]
				if why, _ := x.do("SENTINEL WHY m"); strings.Contains(why, "behind its master") != c.lags {
					t.Errorf("SENTINEL WHY: %s", why)
				}
				source := &dashboardSource{x.s}
				m, err := source.Master(w.t.Context(), "m")
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range m.Replicas {
					if want := c.lags && r.Addr == "10.0.1.2:6379"; (r.LagBytes > 0) != want || (r.LagSeconds > 0) != want {
						t.Errorf("%s lags by %d bytes and %g s", r.Addr, r.LagBytes, r.LagSeconds)
					}
				}
				chart, err := source.Chart(w.t.Context(), "m", time.Minute)
				if err != nil {
					t.Fatal(err)
				}
				if lags := chart.Series["lag_seconds"]; (slices.Max(lags) > 0) != c.lags {
					t.Errorf("the chart has the lags %v", lags)
				}
			})
		})
	}
}
