package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/growth"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// looplessServer is a server whose event loop is driven manually by the test.
type looplessServer struct {
	*Server
	t *testing.T
}

func newLooplessServer(t *testing.T, databases int) looplessServer {
	cfg := config.New()
	cfg.Dir, cfg.SlowlogLogSlowerThan, cfg.Databases = t.TempDir(), -1, databases
	cfg.SavePoints = nil // FLUSHALL would otherwise write an RDB file
	cfg.ACLFile = filepath.Join(cfg.Dir, "users.acl")
	if err := os.WriteFile(cfg.ACLFile, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Virtual: true})
	if err != nil {
		t.Fatal(err)
	}
	return looplessServer{s, t}
}

// addClients connects n clients, each of which sends argv if it is given.
func (h looplessServer) addClients(n int, argv ...string) []*session {
	all := make([]*session, n)
	for i := range all {
		c := h.newSession()
		c.conn = discardConn{}
		h.addSession(c)
		all[i] = c
		if len(argv) > 0 {
			h.exec(c, argv...)
		}
	}
	return all
}

// exec runs one command in a simulated event-loop iteration.
func (h looplessServer) exec(c *session, argv ...string) {
	h.startIteration()
	c.consume(request(argv...))
	h.resumeSessions()
	h.loop.RunTimers()
	h.keyWaits.Serve()
	h.tracker.SendBroadcasts()
	h.flushOutputs()
	h.evictSessions()
}

// closeAll disconnects the clients in random order.
func (h looplessServer) closeAll(all []*session) {
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(all)) {
		all[i].close(disconnect.PeerHangup)
	}
}

// names returns command followed by n distinct arguments.
func names(n int, command ...string) []string {
	for i := range n {
		command = append(command, fmt.Sprint("name:", i))
	}
	return command
}

// pairs is like names, with a value after each name.
func pairs(n int, command ...string) []string {
	for i := range n {
		command = append(command, fmt.Sprint("name:", i), "value")
	}
	return command
}

// Cost is linear in the number of clients, keys, subscriptions and so on: no per-item operation scans
// all items.
func TestCostGrowsWithTheWork(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, test := range []struct {
		name    string
		n       int
		prepare func(h looplessServer, n int) (work func())
	}{
		{"clients disconnect", 200, func(h looplessServer, n int) func() {
			all := h.addClients(n)
			return func() { h.closeAll(all) }
		}},
		{"CLIENT LIST", 100, func(h looplessServer, n int) func() {
			c := h.addClients(n)[0]
			return func() { h.exec(c, "CLIENT", "LIST") }
		}},
		{"CLIENT KILL", 200, func(h looplessServer, n int) func() {
			c := h.addClients(n)[0]
			return func() { h.exec(c, "CLIENT", "KILL", "TYPE", "normal") }
		}},
		{"pattern subscribers disconnect", 20, func(h looplessServer, n int) func() {
			all := h.addClients(n)
			for i, c := range all {
				h.exec(c, names(20, "PSUBSCRIBE", fmt.Sprint(i))...)
				for j := range 20 {
					h.exec(c, "PSUBSCRIBE", fmt.Sprint(i, ":", j))
				}
			}
			return func() { h.closeAll(all) }
		}},
		{"channel subscribers disconnect", 200, func(h looplessServer, n int) func() {
			all := h.addClients(n, "SUBSCRIBE", "news")
			return func() { h.closeAll(all) }
		}},
		{"publish to many subscribers", 100, func(h looplessServer, n int) func() {
			h.addClients(n, "SUBSCRIBE", "news")
			c := h.addClients(1)[0]
			return func() { h.exec(c, "PUBLISH", "news", "hello") }
		}},
		{"subscribe and unsubscribe", 100, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			return func() {
				for _, k := range []string{"", "P", "S"} {
					h.exec(c, names(n, k+"SUBSCRIBE")...)
					h.exec(c, k+"UNSUBSCRIBE")
				}
			}
		}},
		{"watched keys change", 100, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			h.exec(h.addClients(1)[0], names(n, "WATCH")...)
			set := pairs(n, "MSET")
			return func() { h.exec(c, set...) }
		}},
		{"watch and unwatch", 100, func(h looplessServer, n int) func() {
			c, watch := h.addClients(1)[0], names(n, "WATCH")
			return func() {
				h.exec(c, watch...)
				h.exec(c, "UNWATCH")
			}
		}},
		{"many clients watch one key", 100, func(h looplessServer, n int) func() {
			all := h.addClients(n)
			return func() {
				for _, c := range all {
					h.exec(c, "WATCH", "key")
				}
				h.exec(all[0], "SET", "key", "1")
				h.closeAll(all)
			}
		}},
		{"a transaction", 100, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			return func() {
				h.exec(c, "MULTI")
				for range n {
					h.exec(c, "INCR", "key")
				}
				h.exec(c, "EXEC")
			}
		}},
		{"paused clients disconnect", 200, func(h looplessServer, n int) func() {
			h.addClients(1, "CLIENT", "PAUSE", "100000")
			all := h.addClients(n, "GET", "key")
			return func() { h.closeAll(all) }
		}},
		{"clients wait for a key", 100, func(h looplessServer, n int) func() {
			all := h.addClients(n)
			return func() {
				for _, c := range all {
					h.exec(c, "BLPOP", "list", "0")
				}
				h.exec(h.addClients(1)[0], names(n/2, "RPUSH", "list")...)
				h.closeAll(all)
			}
		}},
		{"a client waits for keys", 100, func(h looplessServer, n int) func() {
			all, wait := h.addClients(2), append(names(n, "BLPOP"), "0")
			return func() {
				h.exec(all[0], wait...)
				h.exec(all[1], "RPUSH", "name:5", "x")
			}
		}},
		{"clients wait for replicas", 100, func(h looplessServer, n int) func() {
			all := h.addClients(n)
			return func() {
				for _, c := range all {
					h.exec(c, "WAIT", "1", "0")
				}
				h.closeAll(all)
			}
		}},
		{"ACL LOAD", 50, func(h looplessServer, n int) func() {
			var before, after strings.Builder
			for i := range n {
				fmt.Fprintf(&before, "user u%d on nopass +@all ~a*\n", i)
				fmt.Fprintf(&after, "user u%d on nopass +@all ~b*\n", i)
			}
			admin, all := h.addClients(1)[0], h.addClients(n)
			h.writeUsers(before.String())
			h.exec(admin, "ACL", "LOAD")
			for i, c := range all {
				h.exec(c, "AUTH", fmt.Sprint("u", i), "")
			}
			h.writeUsers(after.String())
			return func() {
				h.exec(admin, "ACL", "LOAD")
				if h.sessions.Len() != 1 {
					h.t.Errorf("%d sessions are left", h.sessions.Len())
				}
			}
		}},
		{"users are deleted", 50, func(h looplessServer, n int) func() {
			admin, all := h.addClients(1)[0], h.addClients(n)
			for i, c := range all {
				h.exec(admin, "ACL", "SETUSER", fmt.Sprint("name:", i), "on", "nopass", "+@all")
				h.exec(c, "AUTH", fmt.Sprint("name:", i), "")
			}
			return func() { h.exec(admin, names(n, "ACL", "DELUSER")...) }
		}},
		{"a user with many rules", 100, func(h looplessServer, n int) func() {
			set := []string{"ACL", "SETUSER", "u"}
			for i := range n {
				set = append(set, fmt.Sprint("~", i), fmt.Sprint("&", i), fmt.Sprint(">", i))
			}
			c := h.addClients(1)[0]
			return func() { h.exec(c, set...) }
		}},
		{"many clients track one key", 100, func(h looplessServer, n int) func() {
			h.addClients(1, "SET", "key", "1")
			all := h.addClients(n, "CLIENT", "TRACKING", "on")
			for _, c := range all {
				c.out.RESP3 = true
			}
			return func() {
				for range 2 {
					for _, c := range all {
						h.exec(c, "GET", "key")
					}
					h.exec(all[0], "SET", "key", "2")
				}
			}
		}},
		{"BCAST clients disconnect", 100, func(h looplessServer, n int) func() {
			all := h.addClients(n, "CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "user:")
			return func() { h.closeAll(all) }
		}},
		{"prefixes of many clients", 100, func(h looplessServer, n int) func() {
			all := h.addClients(n)
			for i, c := range all {
				h.exec(c, "CLIENT", "TRACKING", "on", "BCAST", "PREFIX", fmt.Sprintf("%06d", i))
			}
			return func() {
				for i, c := range all {
					h.exec(c, "SET", fmt.Sprintf("%06d", i), "1")
				}
				h.closeAll(all)
			}
		}},
		{"prefixes of one client", 50, func(h looplessServer, n int) func() {
			c, on := h.addClients(1)[0], []string{"CLIENT", "TRACKING", "on", "BCAST"}
			for i := range min(n, 1000) {
				on = append(on, "PREFIX", fmt.Sprintf("%06d", i))
			}
			return func() { h.exec(c, on...) }
		}},
		{"client eviction", 100, func(h looplessServer, n int) func() {
			h.cfg.MaxMemoryClients = int64(n) * 1500
			all := h.addClients(n)
			return func() {
				for _, c := range all {
					h.exec(c, "MULTI")
					h.exec(c, "SET", "key", strings.Repeat("x", 1000))
				}
			}
		}},
		{"keys expire", 100, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			for i := range n {
				h.exec(c, "SET", fmt.Sprint("name:", i), "x", "PX", "1")
			}
			return func() {
				h.space.SetNow(h.loop.TurnWall + 1000)
				for h.space.DB(0).Len() > 0 {
					h.expiry.Run(h.cronPeriod())
				}
			}
		}},
		{"quantiles of a digest", 100, func(h looplessServer, n int) func() {
			c, add, ask := h.addClients(1)[0], []string{"TDIGEST.ADD", "d"}, []string{"TDIGEST.QUANTILE", "d"}
			for i := range n {
				add, ask = append(add, fmt.Sprint(i)), append(ask, "0.7")
			}
			h.exec(c, "TDIGEST.CREATE", "d", "COMPRESSION", "1000000")
			h.exec(c, add...)
			return func() { h.exec(c, ask...) }
		}},
		{"labels of a series", 100, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			h.exec(c, pairs(n, "TS.CREATE", "s", "LABELS")...)
			return func() { h.exec(c, "TS.INFO", "s") }
		}},
		{"JSON.MERGE of a large object", 100, func(h looplessServer, n int) func() {
			c, members := h.addClients(1)[0], make([]string, n)
			for i := range n {
				members[i] = fmt.Sprintf(`"name%d":%d`, i, i)
			}
			document := "{" + strings.Join(members, ",") + "}"
			h.exec(c, "JSON.SET", "d", "$", document)
			return func() { h.exec(c, "JSON.MERGE", "d", "$", document) }
		}},
		{"databases", 100, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			return func() {
				for i := range n {
					h.exec(c, "SELECT", fmt.Sprint(i))
					h.exec(c, "SET", "key", "x")
				}
				h.exec(c, "INFO", "keyspace")
				h.exec(c, "FLUSHALL")
			}
		}},
		{"libraries", 20, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			for i := range n { // not measured: each load recounts the memory of all libraries
				h.exec(c, "FUNCTION", "LOAD", fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%d', function() return 1 end)", i, i))
			}
			return func() {
				h.exec(c, "FUNCTION", "LIST")
				for i := range n {
					h.exec(c, "FCALL", fmt.Sprint("f", i), "0")
				}
			}
		}},
		{"scripts", 20, func(h looplessServer, n int) func() {
			c := h.addClients(1)[0]
			return func() {
				for i := range n {
					h.exec(c, "EVAL", fmt.Sprint("return ", i), "0")
				}
			}
		}},
		{"keys", 100, func(h looplessServer, n int) func() {
			c, set, del := h.addClients(1)[0], pairs(n, "MSET"), names(n, "DEL")
			return func() {
				h.exec(c, set...)
				h.exec(c, "KEYS", "*")
				h.exec(c, del...)
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			growth.Linear(t, test.n, func(n int) func() {
				databases := 16
				if test.name == "databases" {
					databases = n
				}
				return test.prepare(newLooplessServer(t, databases), n)
			})
		})
	}
}

func (h looplessServer) writeUsers(text string) {
	if err := os.WriteFile(h.cfg.ACLFile, []byte(text), 0o600); err != nil {
		h.t.Fatal(err)
	}
}
