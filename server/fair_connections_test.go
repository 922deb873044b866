package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/server/config"
)

// connectMany opens n connections from host, and returns those that are admitted.
func (v *virtualServer) connectMany(host *memnet.Host, n int, first string) (admitted []*wireClient) {
	from := *v
	from.host = host
	for range n {
		w := from.newClient()
		if w.do("%s", first) == "+OK" {
			admitted = append(admitted, w)
		}
		time.Sleep(time.Millisecond)
	}
	return admitted
}

func hundredClients(fair bool) func(*config.Config) {
	return func(c *config.Config) { c.FairClientLimits, c.MaxClients = fair, 100 }
}

func TestHostsShareMaxClients(t *testing.T) {
	for name, c := range map[string]struct {
		fair                 bool
		leaked, other, third int
	}{
		"Redis's default": {false, 99, 0, 0},
		"fair":            {true, 90, 20, 26},
	} {
		t.Run(name, func(t *testing.T) {
			withVirtualServer(t, hundredClients(c.fair), func(t *testing.T, v *virtualServer) {
				admin := v.newClient()
				admin.do("ACL SETUSER app on nopass ~* +@all -@admin")
				leaked := v.connectMany(v.network.Host("10.0.1.1"), 120, "AUTH app x")
				leaked[0].do("PING") // it is no longer the one that has been idle longest
				other := v.connectMany(v.network.Host("10.0.1.2"), 20, "AUTH app x")
				third := v.connectMany(v.network.Host("10.0.1.3"), 120, "AUTH app x")
				if len(leaked) != c.leaked || len(other) != c.other || len(third) != c.third {
					t.Errorf("the hosts got %d, %d and %d connections", len(leaked), len(other), len(third))
				}
				for _, w := range append(other, leaked[0]) {
					w.send("PING\r\n")
					w.expect("+PONG\r\n")
				}
				admin.do("CONFIG SET maxclients 200")
			})
		})
	}
}

// A host at its share is named, can still run a replica, and gets the slots back that it frees.
func TestHostAtItsShare(t *testing.T) {
	withVirtualServer(t, hundredClients(true), func(t *testing.T, v *virtualServer) {
		admin, host := v.newClient(), v.network.Host("10.0.1.1")
		admin.do("ACL SETUSER app on nopass ~* +@all -@admin")
		admin.do("ACL SETUSER replication on nopass +psync +replconf +ping")
		leaked := v.connectMany(host, 90, "CLIENT SETNAME leaky")
		time.Sleep(2 * time.Second)
		admin.wantCulprit("client-connections", "leaky")
		if len(v.connectMany(host, 1, "AUTH app x")) != 0 || len(v.connectMany(host, 1, "AUTH replication x")) != 1 {
			t.Error("the reserve must admit the replica, and not the application")
		}
		for _, w := range leaked {
			w.conn.Close()
		}
		synctest.Wait()
		if n := len(v.connectMany(host, 100, "AUTH app x")); n != 89 {
			t.Errorf("the host got %d connections again", n)
		}
	})
}

// The clients of a proxy without tunnels count toward their own hosts, so one of them cannot lock the proxy out.
func TestAttachedClientsCountTowardTheirOwnHost(t *testing.T) {
	withVirtualServer(t, hundredClients(true), func(t *testing.T, v *virtualServer) {
		admin, proxy := v.newClient(), v.network.Host("10.0.1.1")
		v.connectMany(proxy, 95, "PROXY.ATTACH 10.0.2.1:1000")
		if n := len(v.connectMany(proxy, 20, "PROXY.ATTACH 10.0.2.2:1000")); n != 20 {
			t.Errorf("the other host got %d connections", n)
		}
		time.Sleep(2 * time.Second)
		if got := admin.info("vedette_signal_0"); !strings.Contains(got, "client=10.0.2.1:") {
			t.Errorf("the signal is %s", got)
		}
		admin.do("CONFIG SET maxclients 200")
	})
}
