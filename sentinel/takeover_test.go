package sentinel

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A partitioned sentinel cannot tell whether its peers are dead, so without FORCE it refuses TAKEOVER
// and explains the risk. FORCE is not needed if the peer processes are known to have exited.
func TestTakeoverWhilePartitioned(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		for _, y := range w.sentinels[1:] {
			w.net.Cut(x.host.IP(), y.host.IP())
		}
		time.Sleep(5 * time.Second)
		text, err := x.do("SENTINEL FAILOVER m TAKEOVER")
		if err == nil || !strings.Contains(err.Error(), "no reply from 10.0.2.2:26379, 10.0.2.3:26379") || !strings.Contains(err.Error(), "are lost when the partition heals") {
			t.Errorf("%s %v", text, err)
		}
		if n := w.count("+switch-master"); n > 0 {
			t.Errorf("%d switches", n)
		}
		if text, err := x.do("SENTINEL FAILOVER m TAKEOVER FORCE"); err != nil {
			t.Errorf("forced: %s %v", text, err)
		}
	})
	withEnv(t, func(w *testEnv) {
		w.sentinels[1].kill()
		w.sentinels[2].kill()
		time.Sleep(5 * time.Second)
		if text, err := w.sentinels[0].do("SENTINEL FAILOVER m TAKEOVER"); err != nil {
			t.Errorf("TAKEOVER after the peers exited: %s %v", text, err)
		}
	})
}

// One of two voters is partitioned while a third sentinel joins. TAKEOVER must be refused, because the
// other two may now form a majority.
func TestTakeoverWhileAThirdJoins(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, y := range w.sentinels {
			y.kill()
			y.disk = NewMemoryDisk()
		}
		x, second, third := w.sentinels[0], w.sentinels[1], w.sentinels[2]
		x.start()
		second.start()
		w.await(time.Minute, "cluster of two", func() bool { return x.voters() == 2 && second.voters() == 2 })
		for _, y := range w.sentinels[:2] {
			// Add latency so that the third sentinel takes a while to catch up with the Raft log.
			w.net.Delay(third.host.IP(), y.host.IP(), 50*time.Millisecond, 0)
		}
		third.start()
		w.await(time.Minute, "non-voting member", func() bool { return len(x.s.quorum.Status().Members) == 3 && x.voters() == 2 })
		for _, y := range w.sentinels[1:] {
			w.net.Cut(x.host.IP(), y.host.IP())
		}
		time.Sleep(5 * time.Second)
		if text, err := x.do("SENTINEL FAILOVER m TAKEOVER"); err == nil || !strings.Contains(err.Error(), "no reply from 10.0.2.2:26379, 10.0.2.3:26379") {
			t.Errorf("%s %v", text, err)
		}
	})
}

// SENTINEL FAILOVER sent right after a lone sentinel starts waits for peer discovery and bootstrap
// instead of failing.
func TestFailoverRightAfterALoneStart(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, x := range w.sentinels {
			x.kill()
		}
		x := w.sentinels[0]
		x.disk = NewMemoryDisk()
		x.tune = func(c *Config) { c.Initial.Masters[0].FirstQuorum, c.Initial.Masters[0].Settings.Quorum = 1, 1 }
		x.start()
		synctest.Wait()
		if text, err := x.do("SENTINEL FAILOVER m"); err != nil {
			t.Errorf("%s %v", text, err)
		}
	})
}

// SENTINEL FAILOVER … TAKEOVER replies with an error exactly if the sentinel has not taken over, that
// is, has not continued without its peers.
func TestTakeoverIsAllOrNothing(t *testing.T) {
	for _, tt := range []struct {
		options        string
		leaderOnly, ok bool
	}{
		{options: "FORCE", ok: true},
		{options: "FORCE TO 10.9.9.9 6379"},
		{leaderOnly: true}, // the other follower still has a leader
	} {
		withEnv(t, func(w *testEnv) {
			x := w.sentinels[0]
			if x.s.quorum.Status().Leading {
				x = w.sentinels[1]
			}
			for _, y := range w.sentinels {
				if y != x && (!tt.leaderOnly || y.s.quorum.Status().Leading) {
					w.net.Cut(x.host.IP(), y.host.IP())
				}
			}
			time.Sleep(5 * time.Second)
			before := x.s.quorum.Status().Cluster
			text, err := x.do("SENTINEL FAILOVER m TAKEOVER " + tt.options)
			if took := x.s.quorum.Status().Cluster != before; took != tt.ok || (err == nil) != tt.ok {
				t.Errorf("%+v: reply %q, %v; took over: %v", tt, text, err, took)
			}
		})
	}
}
