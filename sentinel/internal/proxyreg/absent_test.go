package proxyreg

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/proxymsg"
)

func TestAbsentProxies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newRegistry()
		roster := desired.Roster{Processes: []desired.Process{{Role: "proxy", Addr: "app1:1", Hostname: "a"}, {Role: "proxy", Addr: "app2:1", Hostname: "b"}}}
		expect := func(want string) {
			t.Helper()
			got := ""
			for _, p := range reg.Absent("m", roster) {
				got += fmt.Sprint(p.Label(), " ", p.Stopped, p.Clients, ";")
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		beat := func(name string, clients int, leaving bool) {
			register(t, reg, 0, proxymsg.Heartbeat{ID: name, Host: "ip-" + name, Port: 1, Hostname: name, Local: true, Clients: clients, Leaving: leaving})
		}
		expect("") // the sentinel has just started
		time.Sleep(registerWithin)
		beat("a", 0, false)
		beat("unlisted", 7, false)
		beat("unlisted", 0, true)
		beat("idle", 0, true)
		expect("app2:1 false 0;")
		time.Sleep(GoneAfter - time.Second)
		beat("a", 0, true)
		expect("app2:1 false 0;")
		time.Sleep(GoneAfter - time.Second)
		beat("b", 2, false)
		expect("ip-unlisted:1 true 7;") // a may be restarting
		time.Sleep(time.Minute)
		expect("ip-unlisted:1 true 7;app1:1 true 0;app2:1 false 2;")
		roster.Processes = roster.Processes[:1]
		if expect("ip-unlisted:1 true 7;app1:1 true 0;"); reg.Gone("m") != nil {
			t.Error("a removed host is still gone")
		}
		time.Sleep(goneFor)
		expect("app1:1 true 0;")
	})
}

func TestRunningProxyIsNotMissing(t *testing.T) {
	for name, h := range map[string]proxymsg.Heartbeat{
		"it also listens for containers": {ID: "new", Host: "172.17.0.1", Port: 1, Hostname: "a"},
		"it uses another interface":      {ID: "new", Host: "10.1.0.8", Port: 1, Hostname: "a", Local: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			reg := newRegistry()
			register(t, reg, 0, proxymsg.Heartbeat{ID: "old", Host: "10.0.0.8", Port: 1, Hostname: "a", Local: true, Leaving: true})
			time.Sleep(registerWithin)
			register(t, reg, 0, h)
			if got := reg.Absent("m", desired.Roster{Processes: []desired.Process{{Role: "proxy", Addr: "10.0.0.8:1", Hostname: "a"}}}); got != nil {
				t.Errorf("%s: %+v", name, got)
			}
		})
	}
}

func TestManyProxiesMayRestartTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newRegistry()
		reg.ensureGroup("m")
		time.Sleep(registerWithin)
		var roster desired.Roster
		for i := range 3 * maxGoneProxies {
			host := fmt.Sprint("app", i)
			roster.Processes = append(roster.Processes, desired.Process{Role: "proxy", Addr: host + ":1", Hostname: "localhost"})
			register(t, reg, 0, proxymsg.Heartbeat{ID: host, Host: host, Port: 1, Hostname: "localhost", Local: true})
		}
		reg.Absent("m", roster)
		time.Sleep(GoneAfter - time.Second)
		if got := reg.Absent("m", roster); got != nil {
			t.Errorf("%d are missing", len(got))
		}
	})
}

// A rolling update starts each proxy's successor at another address, before or after it stops the old one.
func TestReplacedProxyIsNotAbsent(t *testing.T) {
	for name, tc := range map[string]struct {
		before, after string // the host of a proxy that starts before, or after, the two stops
		absent        int
	}{
		"no successor":             {absent: 2},
		"one successor":            {before: "new", absent: 1},
		"two successors":           {before: "new", after: "newer"},
		"another one is restarted": {before: "steady", absent: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			reg := newRegistry()
			running := map[string]string{"a": "a", "b": "b", "steady": "steady"} // ID by host
			pass := func(d time.Duration) {
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
					for host, id := range running {
						register(t, reg, 0, proxymsg.Heartbeat{ID: id, Host: host, Port: 1, Clients: 3})
					}
					reg.Live("m")
				}
			}
			start := func(host string) {
				if host != "" {
					running[host] = host + "-started"
				}
				pass(10 * time.Second)
			}
			pass(30 * time.Second)
			start(tc.before)
			for _, host := range []string{"a", "b"} {
				register(t, reg, 0, proxymsg.Heartbeat{ID: host, Host: host, Port: 1, Leaving: true})
				delete(running, host)
			}
			pass(10 * time.Second)
			start(tc.after)
			if got := reg.Absent("m", desired.Roster{}); len(got) != tc.absent {
				t.Errorf("%s: %d proxies are absent, want %d", name, len(got), tc.absent)
			}
		})
	}
}
