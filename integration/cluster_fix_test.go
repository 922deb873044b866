package integration

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
)

// brokenMove is a move of a slot from the first master to the second one that broke off.
type brokenMove struct {
	tag   string // of its keys
	slot  int
	keys  int // how many it had
	steps int // how many were done: see breakOff
}

// breakOff begins a move as redis-cli does.
func (m brokenMove) breakOff(t *testing.T, c *loopback.Cluster, ids []string) {
	t.Helper()
	source, target, third := c.Nodes[0].Addr(), c.Nodes[1].Addr(), c.Nodes[2].Addr()
	number := strconv.Itoa(m.slot)
	var keys []string
	for i := range m.keys {
		keys = append(keys, fmt.Sprintf("{%s}%d", m.tag, i))
		mustAsk(t, source, "SET", keys[i], "v")
	}
	migrate := func(keys []string) {
		if len(keys) > 0 {
			mustAsk(t, source, slices.Concat([]string{"MIGRATE", "127.0.0.1", strconv.Itoa(c.Nodes[1].Port), "", "0", "60000", "KEYS"}, keys)...)
		}
	}
	for _, step := range []func(){
		func() { mustAsk(t, target, "CLUSTER", "SETSLOT", number, "IMPORTING", ids[0]) },
		func() { mustAsk(t, source, "CLUSTER", "SETSLOT", number, "MIGRATING", ids[1]) },
		func() { migrate(keys[:len(keys)/2]) },
		func() { migrate(keys[len(keys)/2:]) },
		func() { mustAsk(t, target, "CLUSTER", "SETSLOT", number, "NODE", ids[1]) },
		func() { mustAsk(t, source, "CLUSTER", "SETSLOT", number, "NODE", ids[1]) },
		func() { mustAsk(t, third, "CLUSTER", "SETSLOT", number, "NODE", ids[1]) },
	}[:m.steps] {
		step()
	}
}

// mustAsk asks again if a busy machine makes the cluster look down.
func mustAsk(t *testing.T, addr string, args ...string) {
	t.Helper()
	eventually(t, func() error {
		r, err := askAt(addr, args...)
		if err == nil && r.text != "OK" {
			err = fmt.Errorf("%q: %q", args, r.raw)
		}
		return err
	})
}

// fixed is what became of a brokenMove.
type fixed struct {
	brokenMove
	servers []int    // the nodes that serve the slot
	counts  []string // how many of its keys each node has
	// drawn: redis-cli has chosen its node at random. Nodes of Redis tell each other late of a new
	// epoch, so now and then a fix leaves an empty slot to nobody, and the next one covers it.
	drawn bool
}

func (f fixed) like(g fixed) bool {
	return slices.Equal(f.counts, g.counts) && len(f.servers) == len(g.servers) && (f.drawn || g.drawn || slices.Equal(f.servers, g.servers))
}

var drawnSlots = regexp.MustCompile(`uncovered slots have no keys across the cluster:\s+\[(.*)\]`)

func (m brokenMove) outcome(t *testing.T, c *loopback.Cluster) fixed {
	t.Helper()
	f := fixed{brokenMove: m}
	for i, n := range c.Nodes {
		eventually(t, func() error {
			r, err := askAt(n.Addr(), "EXISTS", "{"+m.tag+"}0")
			if strings.HasPrefix(r.text, "MOVED") {
				return nil
			}
			if err == nil {
				f.servers = append(f.servers, i)
			}
			return err
		})
		count, err := askAt(n.Addr(), "CLUSTER", "COUNTKEYSINSLOT", strconv.Itoa(m.slot))
		if err != nil {
			t.Fatal(err)
		}
		f.counts = append(f.counts, count.text)
	}
	return f
}

// fixMoves has moves break off after each step, and returns what redis-cli --cluster fix makes of them. Here
// restarted, a node that is killed in between, may be -1: only redis-cli is gone.
func fixMoves(t *testing.T, restarted int, programs ...string) (outcomes []fixed) {
	t.Helper()
	c, err := loopback.StartCluster(t.Context(), loopback.ClusterConfig{Dir: t.TempDir(), Ports: ports, Masters: 3,
		Timeout: 3 * time.Second, Nodes: programs, More: []string{"--appendonly", "yes", "--appendfsync", "always"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.End)
	var ids []string
	for i := range c.Nodes {
		id, err := c.ID(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, id)
	}
	var moves []brokenMove // three keys, of which one moves first: for redis-cli the slot belongs to who has most of them
	for i := 0; len(moves) < 2*8; i++ {
		tag := fmt.Sprint("tag", i)
		if s := slot.Of([]byte(tag)); s < 5000 { // the first master's
			moves = append(moves, brokenMove{tag: tag, slot: s, keys: len(moves) % 2 * 3, steps: len(moves) / 2})
			moves[len(moves)-1].breakOff(t, c, ids)
		}
	}
	if restarted >= 0 {
		c.Nodes[restarted].Kill()
		if err := c.Nodes[restarted].Start(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, func() error {
		for _, n := range c.Nodes {
			if r, err := askAt(n.Addr(), "CLUSTER", "INFO"); err != nil || !strings.Contains(r.text, "cluster_state:ok") {
				return fmt.Errorf("%s: %q %v", n.Addr(), r.text, err)
			}
		}
		return nil
	})
	drawn := fixUntilWhole(t, c.Nodes[2].Addr(), slices.ContainsFunc(programs, func(p string) bool { return p != vedette }))
	for _, m := range moves {
		f := m.outcome(t, c)
		f.drawn = slices.Contains(drawn, strconv.Itoa(m.slot))
		outcomes = append(outcomes, f)
	}
	return outcomes
}

// fixUntilWhole runs redis-cli --cluster fix until the check is content. With cover it may cover slots that
// nobody has; those that it gave to a random node are returned.
func fixUntilWhole(t *testing.T, addr string, cover bool) (drawn []string) {
	t.Helper()
	redisCLI := need(t, "redis-cli")
	eventually(t, func() error {
		cmd := exec.Command(redisCLI, "--cluster", "fix", addr, "--cluster-yes")
		if cover {
			cmd.Stdin = strings.NewReader("yes\n") // it asks in spite of --cluster-yes
		}
		fix, err := output(t, cmd, 3*patience)
		if m := drawnSlots.FindStringSubmatch(fix); m != nil {
			drawn = append(drawn, strings.Split(m[1], "],[")...)
		}
		check, err2 := output(t, exec.Command(redisCLI, "--cluster", "check", addr), patience)
		if err != nil || err2 != nil || strings.Contains(check, "[ERR]") || strings.Contains(check, "[WARNING]") {
			return fmt.Errorf("fix: %v\n%s\ncheck: %v\n%s", err, fix, err2, check)
		}
		return nil
	})
	return drawn
}

// A move of a slot breaks off after any step, since redis-cli, the source or the target dies. One command
// mends it, with the same outcome as between nodes of Redis: no key is lost, none is there twice.
func TestClusterFix(t *testing.T) {
	t.Parallel()
	redis := need(t, "redis-server")
	want := fixMoves(t, -1, redis, redis, redis)
	for name, programs := range map[string][]string{
		"ours": {vedette, vedette, vedette}, "to Redis": {vedette, redis, vedette}, "from Redis": {redis, vedette, redis},
	} {
		for restarted, gone := range []string{"redis-cli", "source", "target"} {
			t.Run(name+", without "+gone, func(t *testing.T) {
				if got := fixMoves(t, restarted-1, programs...); !slices.EqualFunc(got, want, fixed.like) {
					t.Errorf("got\n%+v\nwant\n%+v", got, want)
				}
			})
		}
	}
}

// redis-cli gives a half-migrated slot to the node with more of its keys before it moves the rest there.
func TestClusterFixAfterFailover(t *testing.T) {
	t.Parallel()
	c, err := loopback.StartCluster(t.Context(), loopback.ClusterConfig{Dir: t.TempDir(), Ports: ports, Masters: 2,
		Timeout: 3 * time.Second, Nodes: slices.Repeat([]string{vedette}, 4)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.End)
	source, target, successor := c.Nodes[0].Addr(), c.Nodes[1].Addr(), c.Nodes[2].Addr()
	text := func(addr string, args ...string) string {
		r, _ := askAt(addr, args...)
		return r.text
	}
	number := strconv.Itoa(slot.Of([]byte("b")))
	migrate := []string{"MIGRATE", "127.0.0.1", strconv.Itoa(c.Nodes[1].Port), "", "0", "60000", "KEYS"}
	for i := range 100 {
		key := fmt.Sprint("{b}", i)
		if mustAsk(t, source, "SET", key, "v"); i < 60 {
			migrate = append(migrate, key)
		}
	}
	mustAsk(t, target, "CLUSTER", "SETSLOT", number, "IMPORTING", text(source, "CLUSTER", "MYID"))
	mustAsk(t, source, "CLUSTER", "SETSLOT", number, "MIGRATING", text(target, "CLUSTER", "MYID"))
	mustAsk(t, source, migrate...)
	mustAsk(t, successor, "CLUSTER", "FAILOVER")
	eventually(t, func() error {
		if view := text(source, "CLUSTER", "NODES"); !strings.Contains(view, "myself,slave") {
			return fmt.Errorf("no failover yet:\n%s", view)
		}
		return nil
	})
	fixUntilWhole(t, target, false)
	if got := text(target, "CLUSTER", "COUNTKEYSINSLOT", number); got != "100" {
		t.Errorf("the target has %s of 100 keys", got)
	}
}
