package sentinel

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/sentinel/link"
)

// A master monitored by host name is reported by IP address, unless announce-hostnames is on.
func TestMasterByHostName(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, x := range w.sentinels {
			x.s.resolver.Lookup = func(_ context.Context, host string) ([]string, error) {
				if host == "redis-1" {
					return []string{"10.0.1.1"}, nil
				}
				return nil, errors.New("no such host")
			}
			c := w.dial(x)
			c.roundTrip("SENTINEL MONITOR n redis-1 6379 2\r\n", "-ERR Invalid IP address or hostname specified\r\n")
			c.roundTrip("SENTINEL CONFIG SET resolve-hostnames yes\r\n", "+OK\r\n")
		}
		c := w.dial(w.sentinels[0])
		c.roundTrip("SENTINEL MONITOR n redis-2 6379 2\r\n", "-ERR Invalid IP address or hostname specified\r\n")
		c.roundTrip("SENTINEL MONITOR n redis-1 6379 2\r\n", "+OK\r\n")
		for _, x := range w.sentinels {
			w.await(5*time.Second, "the address", func() bool {
				got, _ := x.do("SENTINEL GET-MASTER-ADDR-BY-NAME n")
				return got == `[$"10.0.1.1" $"6379"]`
			})
		}
		w.await(5*time.Second, "the replicas", func() bool {
			n := 0
			_ = w.sentinels[0].s.do(w.t.Context(), func(lp *loop) { n = len(lp.m.Replicas(time.Now(), "n")) })
			return n == 2
		})
		if got, err := w.sentinels[0].do("SENTINEL IS-MASTER-DOWN-BY-ADDR 10.0.1.1 6379 0 *"); err != nil || got != `[:0 $"*" :0]` {
			t.Error(got, err)
		}
		c.roundTrip("SENTINEL CONFIG SET announce-hostnames yes\r\n", "+OK\r\n")
		c.roundTrip("SENTINEL GET-MASTER-ADDR-BY-NAME n\r\n", bulks("redis-1", "6379"))
		w.set.nodes[0].kill()
		w.await(40*time.Second, "a failover", func() bool {
			return w.count("+switch-master n redis-1 6379 10.0.1.") == 1 && w.count("+switch-master n 10.0.1.1 6379 10.0.1.") == 2
		})
	})
}

// fakeDNS resolves "redis-N" to 10.0.1.N.
type fakeDNS struct {
	down      atomic.Bool
	overrides sync.Map // host name to IP address
}

func (h *fakeDNS) lookup(_ context.Context, host string) ([]string, error) {
	if ip, ok := h.overrides.Load(host); ok {
		return []string{ip.(string)}, nil
	}
	if n, ok := strings.CutPrefix(host, "redis-"); ok && !h.down.Load() {
		return []string{"10.0.1." + n}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host}
}

// monitorByHostname replaces master "m" with "n", the same replica set monitored by host name.
func (w *testEnv) monitorByHostname() {
	for _, x := range w.sentinels {
		w.dial(x).roundTrip("SENTINEL CONFIG SET resolve-hostnames yes\r\n", "+OK\r\n")
	}
	c := w.dial(w.sentinels[0])
	c.roundTrip("SENTINEL REMOVE m\r\n", "+OK\r\n")
	c.roundTrip("SENTINEL MONITOR n redis-1 6379 2\r\n", "+OK\r\n")
	c.roundTrip("SENTINEL SET n down-after-milliseconds 1000\r\n", "+OK\r\n")
	for _, x := range w.sentinels {
		w.await(15*time.Second, "discovery of replica set n", func() bool {
			m := x.masterNamed("n")
			return m["num-slaves"] == "2" && m["num-other-sentinels"] == "2" && m["flags"] == "master"
		})
	}
}

// A DNS outage causes no failover, whether connections stay up, are reset, or the sentinels restart.
// Only after a restart is the master unreachable, and the sentinels then report the cause.
func TestDNSOutage(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		w.monitorByHostname()
		w.dns.down.Store(true)
		time.Sleep(10 * time.Second)
		w.set.nodes[0].host.Reset()
		time.Sleep(10 * time.Second)
		if n := w.count("trouble") + w.count("+sdown"); n > 0 {
			t.Errorf("events:\n%s", strings.Join(w.events(), "\n"))
		}
		for _, x := range w.sentinels {
			x.kill()
		}
		for _, x := range w.sentinels {
			x.start()
		}
		for _, x := range w.sentinels {
			w.await(10*time.Second, "diagnosis of the DNS failure", func() bool {
				m := x.masterNamed("n")
				reason, err := x.do("SENTINEL WHY n")
				return m["flags"] == "s_down,master,disconnected" && m["trouble"] == "unresolved" &&
					err == nil && strings.Contains(reason, "its host name does not resolve") && strings.Contains(reason, "This sentinel starts no failover")
			})
		}
		time.Sleep(time.Minute)
		if n := w.count("+trouble master n redis-1 6379 #unresolved"); n != 3 {
			t.Errorf("%d times +trouble #unresolved, want 3", n)
		}
		w.dns.down.Store(false)
		for _, x := range w.sentinels {
			w.await(5*time.Second, "a healthy master", func() bool { return x.masterNamed("n")["flags"] == "master" })
		}
		if n := w.count("-trouble master n 10.0.1.1 6379 #unresolved"); n != 3 {
			t.Errorf("%d times -trouble #unresolved, want 3", n)
		}
		if n := w.count("+odown") + w.count("+try-failover") + w.count("+switch-master"); n > 0 {
			t.Errorf("events:\n%s", strings.Join(w.events(), "\n"))
		}
	})
}

// If a master's DNS record disappears when it crashes, it is failed over and the fault is reported as
// "unresolved".
func TestDNSRecordRemovedWithHost(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		w.monitorByHostname()
		time.Sleep(2 * link.FreshName)
		w.dns.down.Store(true)
		w.set.nodes[0].kill()
		w.await(5*time.Second, "a failover", func() bool { return w.count("+switch-master n 10.0.1.1 6379 10.0.1.") == 3 })
		if n := w.count("+trouble master n 10.0.1.1 6379 #unresolved"); n != 3 {
			t.Errorf("%d times +trouble #unresolved, want 3\n%s", n, strings.Join(w.events(), "\n"))
		}
	})
}

// If the old master's container is recreated with a new IP after a failover, it is demoted to replica
// within seconds.
func TestHostnameResolvesToNewIP(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		w.monitorByHostname()
		w.set.nodes[0].kill()
		w.await(5*time.Second, "a failover", func() bool { return w.count("+switch-master n 10.0.1.1 6379 10.0.1.") == 3 })
		time.Sleep(time.Minute)
		back := &fakeNode{set: w.set, host: w.net.Host("10.0.1.9"), ip: "10.0.1.9", clients: map[*fakeClient]bool{}}
		w.set.mu.Lock()
		w.set.nodes = append(w.set.nodes, back)
		w.set.mu.Unlock()
		back.start(t)
		w.dns.overrides.Store("redis-1", back.ip)
		w.await(10*time.Second, "a replica at the new address", func() bool {
			w.set.mu.Lock()
			defer w.set.mu.Unlock()
			return back.master != ""
		})
	})
}
