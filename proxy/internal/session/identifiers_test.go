package session

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
)

func (d *driver) do(commands string) (last resp.Value) {
	d.t.Helper()
	d.FromClient(encode(commands))
	for range strings.SplitSeq(commands, ";") {
		last = d.receive()
	}
	return last
}

// sibling returns another session of the same port.
func (d *driver) sibling(n *node) *driver {
	other := drive(d.t, n, d.cfg)
	other.shared = d.shared
	return other
}

// takeID returns the session's client ID, obtained in one of four ways.
func (d *driver) takeID(way int) string {
	switch way {
	case 0:
		return d.do("CLIENT ID").Text()
	case 1:
		id, _ := d.do("HELLO").Lookup("id")
		return id.Text()
	case 2:
		return d.do("MULTI; PING; CLIENT ID; EXEC").Array[1].Text()
	}
	return strings.TrimPrefix(strings.Fields(d.do("CLIENT INFO").Text())[0], "id=")
}

// Two servers issue the same numbers. An ID selects its own connection on its issuer, and none on the other server,
// even after that connection has closed.
func TestClientIDSelectsOnlyItsConnection(t *testing.T) {
	eachServer(t, func(t *testing.T, a, b *node) {
		r, port := rand.New(rand.NewPCG(1, 0)), drive(t, a, Config{})
		type client struct {
			*driver
			id, name string
		}
		var clients []client
		for i := range 40 {
			c := client{driver: port.sibling([]*node{a, b}[r.IntN(2)]), name: fmt.Sprint("c", i)}
			c.want("CLIENT SETNAME "+c.name, "OK")
			c.id = c.takeID(r.IntN(4))
			if r.IntN(4) == 0 {
				c.Close(ClientClosed)
				c.conn.Close()
			}
			clients = append(clients, c)
		}
		for _, n := range []*node{a, b} {
			for _, c := range clients {
				user := port.sibling(n)
				line := user.do("CLIENT LIST ID " + c.id).Text()
				redirected := user.do("CLIENT TRACKING ON REDIRECT "+c.id).Err() == nil
				switch {
				case c.target != n && (line != "" || redirected):
					t.Errorf("the ID %s of %s selects a client of the other server: %s", c.id, c.name, line)
				case c.target == n && c.Phase() != Closed && (!redirected || !strings.Contains(line, " name="+c.name+" ")):
					t.Errorf("the ID %s of %s selects %q", c.id, c.name, line)
				}
			}
		}
	})
}

// restartAs makes the sessions of d's port find the process of next at the address of n. No connection is refused.
func (d *driver) restartAs(n, next *node) *driver {
	other := d.sibling(next)
	other.conn = next.dial()
	other.Connect(Upstream{Server: d.shared.ProcessAt(n.addr)})
	return other
}

func TestIdentifiersEndWithTheirProcess(t *testing.T) {
	for _, readOnly := range []bool{false, true} {
		eachServer(t, func(t *testing.T, a, b *node) {
			a.want("DEBUG POPULATE 1000", "OK")
			b.want("DEBUG POPULATE 1000", "OK")
			before := drive(t, a, Config{ReadOnly: readOnly})
			cursor, id := before.do("SCAN 0 COUNT 400").Array[0].Text(), before.takeID(0)
			after := before.restartAs(a, b)
			if keys := after.do("SCAN " + cursor + " COUNT 5000").Array[1].Array; len(keys) != 1000 {
				t.Errorf("the scan continued on another process, and returned %d keys", len(keys))
			}
			after.want("CLIENT TRACKING ON REDIRECT "+id, "does not exist")
		})
	}
}

// A scan pauses during a failover, while an identical one gets the same cursor from the new master.
func TestEqualCursorsOfTwoServers(t *testing.T) {
	eachServer(t, func(t *testing.T, a, b *node) {
		a.want("DEBUG POPULATE 1000", "OK")
		b.want("DEBUG POPULATE 1000", "OK")
		port := drive(t, a, Config{})
		step := func(n *node, cursor string, count int) (next string, keys int) {
			v := port.sibling(n).do(fmt.Sprint("SCAN ", cursor, " COUNT ", count))
			return v.Array[0].Text(), len(v.Array[1].Array)
		}
		var paused []string
		for count := 1; count <= 60; count++ {
			cursor, _ := step(a, "0", count)
			paused = append(paused, cursor)
		}
		step(b, "0", 5000)
		port.shared.Now += 2 * foreignCursorTime
		cursor, first := step(b, "0", 20)
		for _, old := range paused {
			if _, keys := step(b, old, 5000); keys != 1000 {
				t.Fatalf("the scan at %s continued on another server, and returned %d keys", old, keys)
			}
		}
		if _, rest := step(b, cursor, 5000); first+rest != 1000 {
			t.Errorf("the new scan at %s returned %d keys", cursor, first+rest)
		}
	})
}

func TestRunIDIsRequestedOnceWithoutPermission(t *testing.T) {
	a := startRedis(t)
	a.want("ACL SETUSER ann on >pw ~* +scan", "OK")
	port := drive(t, a, Config{})
	for range 3 {
		port.sibling(a).want("AUTH ann pw; SCAN 0", `OK; "0"`)
	}
	if log := a.do("ACL LOG"); !strings.Contains(log, `"count" 1 "reason" "command" "context" "toplevel" "object" "info"`) {
		t.Errorf("ACL LOG: %s", log)
	}
}

func TestIdentifiersSurviveAHandover(t *testing.T) {
	a, b := startVedette(t), startVedette(t)
	d := drive(t, a, Config{})
	closed := d.sibling(a)
	closed.do("CLIENT ID; CLIENT LIST")
	closed.Close(ClientClosed)
	d.do("CLIENT LIST")
	d.moveTo(b)
	d.do("CLIENT ID")
	before, cursors := d.shared.port, d.cursors
	if !d.handOver() {
		t.Fatal("the session was not saved")
	}
	after := d.shared.port
	if !maps.Equal(after.clients.past.all(), before.clients.past.all()) || !maps.Equal(after.clients.held, before.clients.held) ||
		after.clients.listed != before.clients.listed || !maps.Equal(after.processes.runIDs, before.processes.runIDs) {
		t.Errorf("the port has %+v, want %+v", after, before)
	}
	if d.cursors.received != cursors.received || d.cursors.listed != cursors.listed {
		t.Errorf("the session has %+v, want %+v", d.cursors, cursors)
	}
}

// An operator lists the clients of the old master on one connection of a pool, and kills one after the failover.
func TestListedIDsEndWithTheirServer(t *testing.T) {
	eachServer(t, func(t *testing.T, a, b *node) {
		lister := drive(t, a, Config{})
		lister.do("CLIENT LIST")
		victim := lister.sibling(b)
		victim.want("PING", "PONG")
		id := fmt.Sprint(victim.link.clientID)
		for lister.cursors.listed.maxID < victim.link.clientID {
			newNode(t, a.addr)
			lister.do("CLIENT LIST")
		}
		lister.moveTo(b)
		lister.shared.Now += 2 * foreignCursorTime
		lister.want("CLIENT KILL ID "+id, "0")
		lister.sibling(b).want("CLIENT KILL ID "+id, "0")
		lister.do("CLIENT LIST")
		lister.want("CLIENT KILL ID "+id, "1")
	})
}
