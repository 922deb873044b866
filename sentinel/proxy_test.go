package sentinel

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/proxyreg"
)

// connectFakeProxy returns a function that sends a heartbeat to the first sentinel.
func connectFakeProxy(w *testEnv) (*client.Conn, func(proxymsg.Heartbeat) (proxymsg.DrainOrder, error)) {
	c, err := client.Dial(w.t.Context(), "tcp", "10.0.2.1:26379", client.Options{Dial: w.net.Host("10.0.3.9").Dial})
	if err != nil {
		w.t.Fatal(err)
	}
	return c, func(h proxymsg.Heartbeat) (o proxymsg.DrainOrder, err error) {
		text, _ := json.Marshal(h)
		v, err := c.Do(w.t.Context(), "SENTINEL", "PROXY", "m", text)
		if err == nil {
			err = json.Unmarshal(v.Bytes(), &o)
		}
		return o, err
	}
}

func TestProxyRegistryIsBounded(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		c, send := connectFakeProxy(w)
		empty := func() bool {
			text, _ := w.sentinels[0].do("SENTINEL PROXIES m")
			return !strings.Contains(text, "10.0.3.9")
		}
		for _, h := range []proxymsg.Heartbeat{{}, {ID: "x", Host: "\x1b"}, {ID: "x", Port: -1},
			{ID: "x", Markers: "\x1b"}, {ID: "x", MarkerFault: strings.Repeat("x", proxymsg.MaxText+1)},
			{ID: "x", LinkFault: proxymsg.LinkFault{Cause: "\x1b"}}, {ID: "x", Blocked: make([]int64, proxymsg.MaxBlocked+1)}} {
			if _, err := send(h); err == nil {
				t.Errorf("accepted %+v", h)
			}
		}
		for i := range proxyreg.MaxProxies + 1 {
			if _, err := send(proxymsg.Heartbeat{ID: strconv.Itoa(i)}); (err != nil) != (i == proxyreg.MaxProxies) {
				t.Fatalf("proxy %d: %v", i, err)
			}
		}
		if time.Sleep(proxyreg.TTL + 1); !empty() {
			t.Error("the registrations did not expire")
		}
		if _, err := send(proxymsg.Heartbeat{ID: "x"}); err != nil || empty() {
			t.Errorf("not registered: %v", err)
		}
		c.Close()
		w.await(0, "deregistration", empty)
	})
}

// A proxy whose requests never finish delays the failover by drainWait. A failover that is refused drains
// no proxy.
func TestProxyDrainIsBounded(t *testing.T) {
	for master, wantUnblock := range map[string]bool{"10.0.1.1:6379": true, "10.0.1.2:6379": false} {
		withEnv(t, func(w *testEnv) {
			_, send := connectFakeProxy(w)
			h := proxymsg.Heartbeat{ID: "x", Master: master, Busy: 1, Blocked: []int64{7}}
			send(h)
			began := time.Now()
			_, _ = w.sentinels[0].do("SENTINEL FAILOVER m TO 10.0.1.9 6379")
			order, _ := send(h)
			if order.ID != "" || time.Since(began) >= drainWait {
				t.Errorf("a refused failover drained the proxy: %+v", order)
			}
			_, _ = w.sentinels[0].do("SENTINEL FAILOVER m")
			took := w.await(drainWait+50*time.Millisecond, "the switch", func() bool {
				h.Drain = order.ID
				order, _ = send(h)
				v, _ := w.sentinels[0].do("SENTINEL GET-MASTER-ADDR-BY-NAME m")
				return strings.Contains(v, "10.0.1.") && !strings.Contains(v, "10.0.1.1")
			})
			if n := w.set.nodes[0].unblocks.Load(); took < drainWait || n > 0 != wantUnblock {
				t.Errorf("routed to %s: %+v after %v, %d CLIENT UNBLOCK", master, order, took, n)
			}
		})
	}
}

func TestEmbeddedProxyFollowsTheSentinelsSettings(t *testing.T) {
	for want, tune := range map[string]func(*Config){
		"protected mode": func(c *Config) { c.ProtectedMode = true },
		"client certificate": func(c *Config) {
			c.TLSLinks, c.Users = true, []User{{Name: "default", Rules: []string{"off", "-@all"}}}
		},
	} {
		withEnv(t, func(w *testEnv) {
			x := w.sentinels[0]
			x.kill()
			x.tune = func(c *Config) { c.ProxyPorts = map[string]int{"m": 6380}; tune(c) }
			x.start()
			w.await(time.Second, "the proxy's heartbeat", func() (ok bool) {
				_ = x.s.do(w.t.Context(), func(lp *loop) {
					list := lp.proxies.List("m")
					ok = len(list) == 1 && list[0].Master == "10.0.1.1:6379"
				})
				return ok
			})
			nc, err := w.net.Host("10.0.3.1").Dial(w.t.Context(), "tcp", "10.0.2.1:6380")
			if err != nil {
				t.Fatal(err)
			}
			_ = nc.SetDeadline(time.Now().Add(time.Second))
			if got, _ := io.ReadAll(nc); !strings.Contains(string(got), want) {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestEmbeddedProxyWaitsForItsPort(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.kill()
		occupant, err := w.net.Host("10.0.2.1").Listen(":6380")
		if err != nil {
			t.Fatal(err)
		}
		x.tune = func(c *Config) { c.ProxyPorts = map[string]int{"m": 6380} }
		x.start()
		running := func() bool { _, ok := x.s.embeddedProxies.Load("m"); return ok }
		if time.Sleep(3 * proxyRetryDelay); running() {
			t.Fatal("the proxy runs on a port that is in use")
		}
		occupant.Close()
		w.await(2*proxyRetryDelay, "the proxy", running)
	})
}

func TestProxiesLeaveHalfOfTheFiles(t *testing.T) {
	c := &Config{MaxClients: 10000, ProxyPorts: map[string]int{"a": 1, "b": 2}}
	if sentinel, perProxy := clientLimits(c, 1200); sentinel != 600 || perProxy != 100 {
		t.Errorf("clientLimits = %d, %d", sentinel, perProxy)
	}
}

func TestStatusAndDashboardListProxies(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, x := range w.sentinels {
			x.kill()
			x.tune = func(c *Config) { c.ProxyPorts = map[string]int{"m": 6380} }
			x.start()
		}
		time.Sleep(5 * time.Second)
		o := client.Options{Dial: w.net.Host("10.0.3.1").Dial}
		d := admin.Open(admin.Access{Sentinels: []string{"10.0.2.1:26379"}, Sentinel: o, Node: o, Timeout: time.Second})
		defer d.Close()
		page := httptest.NewRecorder()
		w.sentinels[0].s.http.Handler().ServeHTTP(page, httptest.NewRequest("GET", "/masters/m", nil))
		for _, text := range []string{page.Body.String(), fmt.Sprint(d.Inspect(w.t.Context()).Masters[0].Proxies)} {
			if len(regexp.MustCompile(`10\.0\.2\.\d:6380`).FindAllString(text, -1)) != 3 {
				t.Errorf("want three proxies in:\n%s", text)
			}
		}
		metrics := httptest.NewRecorder()
		w.sentinels[0].s.http.Handler().ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
		if !strings.Contains(metrics.Body.String(), `reason="unknown_outcome"} 0`) {
			t.Errorf("the proxy's metrics are missing:\n%s", metrics.Body)
		}
	})
}

// The peers list a sentinel to its own proxy, which then also registers over the network.
func TestEmbeddedRegistrationIsNotReplaced(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.kill()
		x.tune = func(c *Config) { c.ProxyPorts = map[string]int{"m": 6380} }
		x.start()
		var list []topology.Proxy
		isRegistered := func() bool {
			_ = x.s.do(w.t.Context(), func(lp *loop) { list = lp.proxies.List("m") })
			return len(list) == 1
		}
		// The first heartbeat may arrive before the sentinel has learned its own address.
		w.await(time.Second, "the proxy's heartbeat", func() bool { return isRegistered() && list[0].Addr == "10.0.2.1:6380" })
		_, send := connectFakeProxy(w)
		if _, err := send(proxymsg.Heartbeat{ID: list[0].ID, Port: 1}); err != nil || !isRegistered() || !list[0].Embedded || list[0].Addr != "10.0.2.1:6380" {
			t.Errorf("got %+v, %v", list, err)
		}
	})
}

func TestVanishedProxyIsForgottenWithItsSentinel(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		c, send := connectFakeProxy(w)
		send(proxymsg.Heartbeat{ID: "standalone", Port: 1, Probe: &proxymsg.Probe{}})
		send(proxymsg.Heartbeat{ID: "embedded", Port: 2, Probe: &proxymsg.Probe{}, Sentinel: "removed"})
		c.Close()
		time.Sleep(proxyreg.GoneAfter)
		_ = w.sentinels[0].s.do(w.t.Context(), func(lp *loop) {
			if gone := lp.proxies.Gone("m"); len(gone) != 1 || gone[0].ID != "standalone" {
				t.Errorf("got %+v", gone)
			}
		})
	})
}
