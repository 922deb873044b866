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
	"github.com/vedette-ha/vedette/server/config"
)

// hall is a server without a loop, for any number of clients.
type hall struct {
	*Server
	t *testing.T
}

func newHall(t *testing.T, databases int) hall {
	cfg := config.New()
	cfg.Dir, cfg.SlowlogLogSlowerThan, cfg.Databases = t.TempDir(), -1, databases
	cfg.SavePoints = nil // FLUSHALL would begin to write a file, and nobody waits for that
	cfg.ACLFile = filepath.Join(cfg.Dir, "users.acl")
	if err := os.WriteFile(cfg.ACLFile, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Virtual: true})
	if err != nil {
		t.Fatal(err)
	}
	return hall{s, t}
}

// enters is n clients that come and send the same.
func (h hall) enter(n int, argv ...string) []*session {
	all := make([]*session, n)
	for i := range all {
		c := h.newSession()
		c.conn = nowhere{}
		h.addSession(c)
		all[i] = c
		if len(argv) > 0 {
			h.say(c, argv...)
		}
	}
	return all
}

// say is one turn of the loop with a client's command.
func (h hall) say(c *session, argv ...string) {
	h.startIteration()
	c.consume(request(argv...))
	h.resumeSessions()
	h.loop.RunTimers()
	h.serveReady()
	h.sendBroadcasts()
	h.flushOutputs()
	h.evictSessions()
}

// leave is the end of many connections, in no order.
func (h hall) leave(all []*session) {
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(all)) {
		all[i].close(closePeerHangup)
	}
}

// names are a command, and n different words after it.
func names(n int, command ...string) []string {
	for i := range n {
		command = append(command, fmt.Sprint("name:", i))
	}
	return command
}

// pairs is names with a value for each.
func pairs(n int, command ...string) []string {
	for i := range n {
		command = append(command, fmt.Sprint("name:", i), "value")
	}
	return command
}

// Ten times as much of anything that clients can have many of costs about ten times as much:
// nothing that is done for one of them looks at all.
func TestCostGrowsWithTheWork(t *testing.T) {
	for _, test := range []struct {
		name    string
		n       int
		prepare func(h hall, n int) (work func())
	}{
		{"clients leave", 200, func(h hall, n int) func() {
			all := h.enter(n)
			return func() { h.leave(all) }
		}},
		{"CLIENT LIST", 100, func(h hall, n int) func() {
			c := h.enter(n)[0]
			return func() { h.say(c, "CLIENT", "LIST") }
		}},
		{"CLIENT KILL", 200, func(h hall, n int) func() {
			c := h.enter(n)[0]
			return func() { h.say(c, "CLIENT", "KILL", "TYPE", "normal") }
		}},
		{"clients leave with patterns of their own", 20, func(h hall, n int) func() {
			all := h.enter(n)
			for i, c := range all {
				h.say(c, names(20, "PSUBSCRIBE", fmt.Sprint(i))...)
				for j := range 20 {
					h.say(c, "PSUBSCRIBE", fmt.Sprint(i, ":", j))
				}
			}
			return func() { h.leave(all) }
		}},
		{"clients leave a channel", 200, func(h hall, n int) func() {
			all := h.enter(n, "SUBSCRIBE", "news")
			return func() { h.leave(all) }
		}},
		{"a message for many", 100, func(h hall, n int) func() {
			h.enter(n, "SUBSCRIBE", "news")
			c := h.enter(1)[0]
			return func() { h.say(c, "PUBLISH", "news", "hello") }
		}},
		{"subscribe and unsubscribe", 100, func(h hall, n int) func() {
			c := h.enter(1)[0]
			return func() {
				for _, k := range []string{"", "P", "S"} {
					h.say(c, names(n, k+"SUBSCRIBE")...)
					h.say(c, k+"UNSUBSCRIBE")
				}
			}
		}},
		{"watched keys change", 100, func(h hall, n int) func() {
			c := h.enter(1)[0]
			h.say(h.enter(1)[0], names(n, "WATCH")...)
			set := pairs(n, "MSET")
			return func() { h.say(c, set...) }
		}},
		{"watch and unwatch", 100, func(h hall, n int) func() {
			c, watch := h.enter(1)[0], names(n, "WATCH")
			return func() {
				h.say(c, watch...)
				h.say(c, "UNWATCH")
			}
		}},
		{"many watch one key", 100, func(h hall, n int) func() {
			all := h.enter(n)
			return func() {
				for _, c := range all {
					h.say(c, "WATCH", "key")
				}
				h.say(all[0], "SET", "key", "1")
				h.leave(all)
			}
		}},
		{"a transaction", 100, func(h hall, n int) func() {
			c := h.enter(1)[0]
			return func() {
				h.say(c, "MULTI")
				for range n {
					h.say(c, "INCR", "key")
				}
				h.say(c, "EXEC")
			}
		}},
		{"clients leave in a pause", 200, func(h hall, n int) func() {
			h.enter(1, "CLIENT", "PAUSE", "100000")
			all := h.enter(n, "GET", "key")
			return func() { h.leave(all) }
		}},
		{"clients wait for a key", 100, func(h hall, n int) func() {
			all := h.enter(n)
			return func() {
				for _, c := range all {
					h.say(c, "BLPOP", "list", "0")
				}
				h.say(h.enter(1)[0], names(n/2, "RPUSH", "list")...)
				h.leave(all)
			}
		}},
		{"a client waits for keys", 100, func(h hall, n int) func() {
			all, wait := h.enter(2), append(names(n, "BLPOP"), "0")
			return func() {
				h.say(all[0], wait...)
				h.say(all[1], "RPUSH", "name:5", "x")
			}
		}},
		{"clients wait for replicas", 100, func(h hall, n int) func() {
			all := h.enter(n)
			return func() {
				for _, c := range all {
					h.say(c, "WAIT", "1", "0")
				}
				h.leave(all)
			}
		}},
		{"users are loaded again", 50, func(h hall, n int) func() {
			var before, after strings.Builder
			for i := range n {
				fmt.Fprintf(&before, "user u%d on nopass +@all ~a*\n", i)
				fmt.Fprintf(&after, "user u%d on nopass +@all ~b*\n", i)
			}
			admin, all := h.enter(1)[0], h.enter(n)
			h.writeUsers(before.String())
			h.say(admin, "ACL", "LOAD")
			for i, c := range all {
				h.say(c, "AUTH", fmt.Sprint("u", i), "")
			}
			h.writeUsers(after.String())
			return func() {
				h.say(admin, "ACL", "LOAD")
				if h.sessions.Len() != 1 {
					h.t.Errorf("%d sessions are left", h.sessions.Len())
				}
			}
		}},
		{"users are deleted", 50, func(h hall, n int) func() {
			admin, all := h.enter(1)[0], h.enter(n)
			for i, c := range all {
				h.say(admin, "ACL", "SETUSER", fmt.Sprint("name:", i), "on", "nopass", "+@all")
				h.say(c, "AUTH", fmt.Sprint("name:", i), "")
			}
			return func() { h.say(admin, names(n, "ACL", "DELUSER")...) }
		}},
		{"a user with many rules", 100, func(h hall, n int) func() {
			set := []string{"ACL", "SETUSER", "u"}
			for i := range n {
				set = append(set, fmt.Sprint("~", i), fmt.Sprint("&", i), fmt.Sprint(">", i))
			}
			c := h.enter(1)[0]
			return func() { h.say(c, set...) }
		}},
		{"many cache one key", 100, func(h hall, n int) func() {
			h.enter(1, "SET", "key", "1")
			all := h.enter(n, "CLIENT", "TRACKING", "on")
			for _, c := range all {
				c.out.RESP3 = true
			}
			return func() {
				for range 2 {
					for _, c := range all {
						h.say(c, "GET", "key")
					}
					h.say(all[0], "SET", "key", "2")
				}
			}
		}},
		{"many hear of a prefix, and leave", 100, func(h hall, n int) func() {
			all := h.enter(n, "CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "user:")
			return func() { h.leave(all) }
		}},
		{"prefixes of many clients", 100, func(h hall, n int) func() {
			all := h.enter(n)
			for i, c := range all {
				h.say(c, "CLIENT", "TRACKING", "on", "BCAST", "PREFIX", fmt.Sprintf("%06d", i))
			}
			return func() {
				for i, c := range all {
					h.say(c, "SET", fmt.Sprintf("%06d", i), "1")
				}
				h.leave(all)
			}
		}},
		{"prefixes of one client", 50, func(h hall, n int) func() {
			c, on := h.enter(1)[0], []string{"CLIENT", "TRACKING", "on", "BCAST"}
			for i := range min(n, 1000) {
				on = append(on, "PREFIX", fmt.Sprintf("%06d", i))
			}
			return func() { h.say(c, on...) }
		}},
		{"clients hold too much", 100, func(h hall, n int) func() {
			h.cfg.MaxMemoryClients = int64(n) * 1500
			all := h.enter(n)
			return func() {
				for _, c := range all {
					h.say(c, "MULTI")
					h.say(c, "SET", "key", strings.Repeat("x", 1000))
				}
			}
		}},
		{"keys expire", 100, func(h hall, n int) func() {
			c := h.enter(1)[0]
			for i := range n {
				h.say(c, "SET", fmt.Sprint("name:", i), "x", "PX", "1")
			}
			return func() {
				h.space.SetNow(h.loop.TurnWall + 1000)
				for h.space.DB(0).Len() > 0 {
					h.expireCycle()
				}
			}
		}},
		{"quantiles of a digest", 100, func(h hall, n int) func() {
			c, add, ask := h.enter(1)[0], []string{"TDIGEST.ADD", "d"}, []string{"TDIGEST.QUANTILE", "d"}
			for i := range n {
				add, ask = append(add, fmt.Sprint(i)), append(ask, "0.7")
			}
			h.say(c, "TDIGEST.CREATE", "d", "COMPRESSION", "1000000")
			h.say(c, add...)
			return func() { h.say(c, ask...) }
		}},
		{"labels of a series", 100, func(h hall, n int) func() {
			c := h.enter(1)[0]
			h.say(c, pairs(n, "TS.CREATE", "s", "LABELS")...)
			return func() { h.say(c, "TS.INFO", "s") }
		}},
		{"a patch for an object", 100, func(h hall, n int) func() {
			c, members := h.enter(1)[0], make([]string, n)
			for i := range n {
				members[i] = fmt.Sprintf(`"name%d":%d`, i, i)
			}
			document := "{" + strings.Join(members, ",") + "}"
			h.say(c, "JSON.SET", "d", "$", document)
			return func() { h.say(c, "JSON.MERGE", "d", "$", document) }
		}},
		{"databases", 100, func(h hall, n int) func() {
			c := h.enter(1)[0]
			return func() {
				for i := range n {
					h.say(c, "SELECT", fmt.Sprint(i))
					h.say(c, "SET", "key", "x")
				}
				h.say(c, "INFO", "keyspace")
				h.say(c, "FLUSHALL")
			}
		}},
		{"libraries", 20, func(h hall, n int) func() {
			c := h.enter(1)[0]
			for i := range n { // not measured: each change of a library counts the memory of all
				h.say(c, "FUNCTION", "LOAD", fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%d', function() return 1 end)", i, i))
			}
			return func() {
				h.say(c, "FUNCTION", "LIST")
				for i := range n {
					h.say(c, "FCALL", fmt.Sprint("f", i), "0")
				}
			}
		}},
		{"scripts", 20, func(h hall, n int) func() {
			c := h.enter(1)[0]
			return func() {
				for i := range n {
					h.say(c, "EVAL", fmt.Sprint("return ", i), "0")
				}
			}
		}},
		{"keys", 100, func(h hall, n int) func() {
			c, set, del := h.enter(1)[0], pairs(n, "MSET"), names(n, "DEL")
			return func() {
				h.say(c, set...)
				h.say(c, "KEYS", "*")
				h.say(c, del...)
			}
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			growth.Linear(t, test.n, func(n int) func() {
				databases := 16
				if test.name == "databases" {
					databases = n
				}
				return test.prepare(newHall(t, databases), n)
			})
		})
	}
}

func (h hall) writeUsers(text string) {
	if err := os.WriteFile(h.cfg.ACLFile, []byte(text), 0o600); err != nil {
		h.t.Fatal(err)
	}
}
