package sentinel

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
)

// stall blocks the event loop for d, starting now.
func (x *testSentinel) stall(d time.Duration) {
	stalled := make(chan struct{})
	x.s.calls <- func(*loop) {
		close(stalled)
		time.Sleep(d)
	}
	<-stalled
}

// keepBacklog keeps so many reports in the queue that the event loop needs the time d to handle them. Its ticks
// are slow too, as with many masters. It passes the state machine's events to observe.
func (x *testSentinel) keepBacklog(d time.Duration, observe func(failover.Event)) {
	const reports, tickTime = 100, 100 * time.Millisecond
	filler := resolved{host: "filler", ip: "10.0.9.9"}
	x.s.calls <- func(lp *loop) {
		lp.trace = func(ev failover.Event) {
			observe(ev)
			switch ev := ev.(type) {
			case failover.Tick:
				time.Sleep(tickTime)
			case failover.Resolved:
				if ev.Host == filler.host {
					time.Sleep(d / reports)
					x.s.reports <- filler
				}
			}
		}
		for range reports {
			x.s.reports <- filler
		}
	}
}

// Sentinels with many masters and too little CPU are always behind with the data nodes' reports. A failover leader
// can promote a replica only if the renewal of its lease arrives before that lease has expired.
func TestLeaseRenewalsOvertakeABacklogOfReports(t *testing.T) {
	const lease = 500 * time.Millisecond
	for _, backlog := range []time.Duration{600 * time.Millisecond, 700 * time.Millisecond, 800 * time.Millisecond} {
		t.Run(backlog.String(), func(t *testing.T) {
			withEnv(t, func(w *testEnv) {
				var timely, expired atomic.Int32
				count := func(ev failover.Event) {
					switch r, ok := ev.(failover.Renewed); {
					case !ok:
					case r.At.Sub(r.Sent) < lease:
						timely.Add(1)
					default:
						expired.Add(1)
					}
				}
				for _, x := range w.sentinels {
					x.keepBacklog(backlog, count)
				}
				time.Sleep(5 * time.Second)
				if w.count("+sdown") > 0 {
					t.Fatalf("the backlog caused a false verdict:\n%s", strings.Join(w.events(), "\n"))
				}
				w.set.nodes[0].kill()
				w.await(15*time.Second, "switch", func() bool { return w.count("+switch-master m 10.0.1.1") == 3 })
				if timely.Load() == 0 || expired.Load() > 0 {
					t.Errorf("%d renewals arrived in time, and %d had expired", timely.Load(), expired.Load())
				}
			})
		})
	}
}

// A failover leader that is a Raft follower also depends on the event loop of the Raft leader.
func TestRaftLeaderAnswersRenewalsBehindABacklogOfReports(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		leader := w.sentinels[slices.IndexFunc(w.sentinels, func(x *testSentinel) bool { return x.s.quorum.Status().Leader == x.s.id })]
		leader.keepBacklog(800*time.Millisecond, func(failover.Event) {})
		for i := range 50 {
			time.Sleep(130 * time.Millisecond)
			reply, err := leader.s.handleRenewals([]byte(`[{"from":"follower","master":"m","epoch":1}]`))
			if err != nil || string(reply) != "0" { // no failover is running
				t.Fatalf("request %d: got %q, %v", i, reply, err)
			}
		}
	})
}

func TestInfoOfAStalledSentinelListsItsMasters(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		c, _ := connectFakeProxy(w)
		defer c.Close()
		began := time.Now()
		w.sentinels[0].stall(1500 * time.Millisecond)
		if _, err := c.Do(w.t.Context(), "INFO", "server", "raft"); err != nil || time.Since(began) > time.Second {
			t.Errorf("the other sections took %v: %v", time.Since(began), err)
		}
		v, err := c.Do(w.t.Context(), "INFO")
		if !strings.Contains(v.Text(), "sentinel_masters:1\r\n") || !strings.Contains(v.Text(), "master0:name=m,") {
			t.Errorf("INFO = %q, %v", v.Text(), err)
		}
	})
}

// The clients of an embedded proxy wait for its tunnel, which needs the sentinel's login.
func TestEmbeddedProxyLogsInDuringAStall(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		login := x.s.proxyLogin(w.t.Context(), "m")
		for _, password := range []string{"first", "second"} {
			if _, err := x.do("SENTINEL SET m auth-pass " + password); err != nil {
				t.Fatal(err)
			}
			w.await(5*time.Second, "the password", func() bool { return login(client.Options{}).Password == password })
		}
		began := time.Now()
		x.stall(time.Second)
		if got := login(client.Options{}).Password; got != "second" || time.Since(began) > 100*time.Millisecond {
			t.Errorf("got %q after %v", got, time.Since(began))
		}
		time.Sleep(time.Second)
	})
}
