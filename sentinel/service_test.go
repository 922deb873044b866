package sentinel

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// failDials makes a sentinel's new connections to addresses with the prefix fail with err, or time out if
// err is nil. Its existing links keep working. The returned function ends the fault.
func (x *testSentinel) failDials(prefix string, err error) (heal func()) {
	var healed atomic.Bool
	synctest.Wait()
	_ = x.s.do(x.w.t.Context(), func(*loop) {
		dial := x.s.opts.Dial
		x.s.opts.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			switch {
			case healed.Load() || !strings.HasPrefix(addr, prefix):
				return dial(ctx, network, addr)
			case err != nil:
				return nil, err
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
	})
	return func() { healed.Store(true) }
}

// awaitWhy waits until the first line of SENTINEL WHY contains text on every sentinel.
func (w *testEnv) awaitWhy(name, text string) {
	w.t.Helper()
	for _, x := range w.sentinels {
		var got string
		for end := time.Now().Add(30 * time.Second); !strings.Contains(got, text); time.Sleep(250 * time.Millisecond) {
			if time.Now().After(end) {
				w.t.Fatalf("sentinel %d: want %q, got %s", x.n, text, got)
			}
			got, _ = x.do("SENTINEL WHY " + name)
			got, _, _ = strings.Cut(got, `" $"`)
		}
	}
}

func (w *testEnv) wantNoFailover() {
	w.t.Helper()
	if time.Sleep(15 * time.Second); w.count("+odown") > 0 {
		w.t.Errorf("false failover:\n%s", w.state())
	}
}

func TestMasterWithoutNewConnectionsFailsOver(t *testing.T) {
	for name, err := range map[string]error{"refused": syscall.ECONNREFUSED, "SYN dropped": nil} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, func(w *testEnv) {
				for _, x := range w.sentinels {
					x.failDials("10.0.1.1:", err)
				}
				w.await(20*time.Second, "a failover", func() bool { return w.count("+switch-master m 10.0.1.1") == 3 })
				w.awaitWhy("m", "The replica 10.0.1.1:6379 accepts no new connections")
			})
		})
	}
}

func TestFailedChecksThatMustNotFailOver(t *testing.T) {
	for _, c := range []struct {
		name, prefix string
		sentinels    int
		err          error
		why          string
	}{
		{"only one sentinel", "10.0.1.1:", 1, nil, "The master 10.0.1.1:6379 accepts no new connections"},
		{"no server accepts connections", "10.0.1.", 3, syscall.ECONNREFUSED, "The master 10.0.1.1:6379 accepts no new connections"},
		{"closed without a reply", "10.0.1.1:", 3, syscall.ECONNRESET, "accepts no new connections"},
		{"sentinels lack descriptors", "10.0.1.1:", 3, syscall.EMFILE, "cannot open new connections: too many open files"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withEnv(t, func(w *testEnv) {
				var heal []func()
				for _, x := range w.sentinels[:c.sentinels] {
					heal = append(heal, x.failDials(c.prefix, c.err))
				}
				w.awaitWhy("m", c.why)
				w.wantNoFailover()
				for _, h := range heal {
					h()
				}
				w.awaitWhy("m", "m is healthy")
			})
		})
	}
}

func TestChangedPasswordIsReportedWithoutFailover(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(time.Second)
		w.set.mu.Lock()
		w.set.nodes[0].pass = "new"
		for c := range w.set.nodes[0].clients {
			c.authenticated = true
		}
		w.set.mu.Unlock()
		w.awaitWhy("m", "requires a password")
		w.wantNoFailover()
	})
}

// A server that is too slow to complete a check is degraded, but not down before down-after.
func TestSlowMasterIsDegradedOnEverySentinel(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		_, _ = w.sentinels[0].do("SENTINEL SET m down-after-milliseconds 10000")
		for _, x := range w.sentinels[:2] {
			w.net.Delay("10.0.1.1", x.host.IP(), 1500*time.Millisecond, 0)
		}
		time.Sleep(15 * time.Second)
		w.awaitWhy("m", "The master 10.0.1.1:6379 is slow")
		w.wantNoFailover()
		for _, x := range w.sentinels {
			w.net.Delay("10.0.1.1", x.host.IP(), 0, 0)
		}
		w.awaitWhy("m", "m is healthy")
	})
}

// A server that only one sentinel cannot reach may be unable to follow the next master.
func TestPartialPartitionIsDegradedOnEverySentinel(t *testing.T) {
	for _, server := range []string{"10.0.1.1", "10.0.1.2"} {
		withEnv(t, func(w *testEnv) {
			w.net.Cut(server, w.sentinels[1].host.IP())
			time.Sleep(20 * time.Second)
			for _, x := range w.sentinels {
				if why, _ := x.do("SENTINEL WHY m"); strings.Contains(why, "m is healthy") || !strings.Contains(why, server+":6379") {
					t.Errorf("sentinel %d, with %s partitioned from one: %s", x.n, server, why)
				}
			}
			w.net.HealAll()
			w.awaitWhy("m", "m is healthy")
		})
	}
}

// A sentinel cannot time its own replies, so it learns from its peers that they are slow.
func TestSlowSentinelKnowsIt(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, x := range w.sentinels[:2] {
			w.net.Delay(w.sentinels[2].host.IP(), x.host.IP(), 260*time.Millisecond, 0)
		}
		time.Sleep(10 * time.Second)
		if got, _ := w.sentinels[2].do("SENTINEL WHY m"); !strings.Contains(got, "The sentinel 10.0.2.3:26379 is slow") {
			t.Error(got)
		}
	})
}

func TestNameThatLeadsElsewhere(t *testing.T) {
	for ip, why := range map[string]string{
		"10.0.1.2": "resolves to 10.0.1.2, which is the replica 10.0.1.2:6379",
		"10.0.1.9": "now resolves to 10.0.1.9, where connections fail",
	} {
		withEnv(t, func(w *testEnv) {
			for _, x := range w.sentinels {
				_, _ = x.do("SENTINEL CONFIG SET resolve-hostnames yes")
			}
			for _, command := range []string{"REMOVE m", "MONITOR n redis-1 6379 2", "SET n down-after-milliseconds 1000"} {
				if _, err := w.sentinels[0].do("SENTINEL " + command); err != nil {
					t.Fatal(err)
				}
			}
			w.awaitWhy("n", "n is healthy")
			w.dns.overrides.Store("redis-1", ip)
			w.awaitWhy("n", why)
			w.wantNoFailover()
			if got, _ := w.sentinels[0].do("SENTINEL GET-MASTER-ADDR-BY-NAME n"); !strings.Contains(got, "10.0.1.1") {
				t.Errorf("the wrong address reached clients: %s", got)
			}
			w.dns.overrides.Clear()
			w.awaitWhy("n", "n is healthy")
		})
	}
}
