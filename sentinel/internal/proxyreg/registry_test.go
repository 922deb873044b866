package proxyreg

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
)

// newRegistry returns a registry with one peer, "peer", in which only the client 0 is connected.
func newRegistry() *Registry {
	return New(Config{
		Connected: func(session int64) bool { return session == 0 },
		Monitored: func(string) bool { return true },
		Peer: func(id string) Peer {
			return Peer{Addr: "10.0.0.2:26379", Known: id == "peer", Responsive: id == "peer"}
		},
		Wall: func(t time.Time) time.Time { return t },
	})
}

func register(t *testing.T, reg *Registry, session int64, h proxymsg.Heartbeat) {
	t.Helper()
	h.Probe = &proxymsg.Probe{}
	if _, err := reg.Register("m", &Registration{Heartbeat: h, Session: session}); err != nil {
		t.Fatal(err)
	}
}

func TestProxiesVanishAndAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newRegistry()
		expect := func(live, gone int) {
			t.Helper()
			if l, g := reg.List("m"), reg.Gone("m"); len(l) != live || len(g) != gone {
				t.Errorf("live: %+v; gone: %+v", l, g)
			}
		}
		register(t, reg, 0, proxymsg.Heartbeat{ID: "expires", Port: 1})
		register(t, reg, 1, proxymsg.Heartbeat{ID: "disconnects", Port: 2})
		register(t, reg, 0, proxymsg.Heartbeat{ID: "leaves", Port: 3, Leaving: true})
		expect(2, 0)
		time.Sleep(GoneAfter)
		expect(0, 2)
		register(t, reg, 0, proxymsg.Heartbeat{ID: "successor", Port: 1})
		expect(1, 1)
		time.Sleep(goneFor + time.Second)
		expect(0, 0)
	})
}

// A heartbeat cannot direct a check to a host of its choice, and only consecutive failures are reported.
func TestPortChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newRegistry()
		register(t, reg, 0, proxymsg.Heartbeat{ID: "a", Host: "10.0.0.9", Port: 1, Sentinel: "peer"})
		register(t, reg, 0, proxymsg.Heartbeat{ID: "b", Port: 2, Sentinel: "unknown"})
		for i, open := range []bool{false, true, false, false, true} {
			checks := reg.DuePortChecks()
			if len(checks) != 1 || checks[0].Addr != "10.0.0.2:1" {
				t.Fatalf("due: %+v", checks)
			}
			if open {
				checks[0].Succeeded()
			} else {
				checks[0].Failed("refused")
			}
			if faults := reg.PortFaults("m"); len(faults) > 0 != (i == 3) {
				t.Errorf("after check %d: %+v", i, faults)
			}
		}
	})
}
