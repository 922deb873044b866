package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// sentinelsOver starts three sentinels that monitor a node.
func sentinelsOver(t *testing.T, port int) []*process {
	t.Helper()
	s := &set{t: t, quorum: 2, first: port}
	for range 3 {
		s.addSentinel(vedette)
	}
	return s.sentinels
}

// setAt changes an option of a master at a sentinel. A majority of them has to agree, which may take several
// tries while the machine is busy.
func setAt(t *testing.T, p *process, master, option, value string) {
	t.Helper()
	eventually(t, func() error {
		_, err := ask(p, "SENTINEL", "SET", master, option, value)
		return err
	})
}

// shardsOf are the masters that a sentinel knows, by name.
func shardsOf(p *process) (map[string]string, error) {
	r, err := ask(p, "SENTINEL", "MASTERS")
	shards := map[string]string{}
	for _, m := range r.elems {
		f := pairs(m)
		shards[f["name"]] = f["ip"] + ":" + f["port"]
	}
	return shards, err
}

// awaitShards waits until a sentinel says who leads each shard.
func awaitShards(t *testing.T, p *process, want ...string) {
	t.Helper()
	eventually(t, func() error {
		shards, err := shardsOf(p)
		for i, addr := range want {
			if err == nil && shards[fmt.Sprintf("%s/%d", setName, i+1)] != addr {
				err = fmt.Errorf("%v, want %v", shards, want)
			}
		}
		if err == nil && len(shards) != len(want) {
			err = fmt.Errorf("%v, want %v", shards, want)
		}
		return err
	})
}

// authorityOf is a field of what a node says of those that it obeys, "" if there is none.
func authorityOf(addr, field string) string {
	r, err := askAt(addr, "INFO", "replication")
	_, value, there := strings.Cut(r.text, field+":")
	if err != nil || !there {
		return ""
	}
	return strings.Fields(value + " -")[0]
}

// namesAllShards sees that tools take the name of a cluster for all its shards.
func namesAllShards(t *testing.T, sentinel string) {
	t.Helper()
	for _, step := range [][2]string{{"why", setName + "/3 is "}, {"pause", "failovers of " + setName + "/3 are paused"}, {"resume", setName + "/3 are on again"}} {
		eventually(t, func() error { // a majority has to agree
			out, err := output(t, exec.Command(vedette, step[0], setName, "--sentinel", sentinel), patience)
			if err != nil || !strings.Contains(out, step[1]) {
				return fmt.Errorf("vedette %s, of the cluster: %v\n%s\nwant: %s", step[0], err, out, step[1])
			}
			return nil
		})
	}
}

// Three sentinels take over a cluster whose node they monitor. They replace two of three masters at once, which
// votes could not, and give the cluster back.
func TestSentinelsLeadCluster(t *testing.T) {
	need(t, "redis-cli")
	t.Parallel()
	c := startCluster(t, 3, "", "--cluster-node-timeout", "60000") // votes have no part in it
	h := &hand{t: t, c: c}
	addr := func(i int) string { return c.Nodes[i].Addr() }
	sentinels := sentinelsOver(t, c.Nodes[0].Port)
	awaitShards(t, sentinels[0], addr(0), addr(1), addr(2))
	for i := range c.Nodes {
		eventually(t, func() error {
			if authorityOf(addr(i), "cluster_sentinels") == "" {
				return fmt.Errorf("node %d does not obey the sentinels", i)
			}
			return nil
		})
	}
	eventually(t, func() error {
		if r, err := ask(sentinels[0], "SENTINEL", "WHY", setName+"/1"); err != nil || strings.Contains(r.raw, "Redis Cluster") {
			return fmt.Errorf("WHY says that the sentinels do not lead: %s %v", r.raw, err)
		}
		return nil
	})
	namesAllShards(t, sentinels[0].Addr())
	h.write("before")
	for i := range 3 {
		awaitReplica(t, addr(i))
	}
	eventually(t, func() error { // a majority has to agree
		if shards, _ := shardsOf(sentinels[2]); shards[setName+"/3"] == addr(5) {
			return nil
		}
		_, err := ask(sentinels[2], "SENTINEL", "FAILOVER", setName+"/3")
		return err
	})
	awaitShards(t, sentinels[1], addr(0), addr(1), addr(5))
	h.write("after a failover by hand")
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	awaitShards(t, sentinels[1], addr(3), addr(4), addr(5))
	h.write("without them")
	for i := range 2 {
		if err := c.Nodes[i].Start(); err != nil {
			t.Fatal(err)
		}
		awaitReplica(t, addr(i+3))
	}
	if r, err := ask(sentinels[0], "SENTINEL", "REMOVE", setName+"/1"); err == nil {
		t.Errorf("a shard is removed alone: %q", r.text)
	}
	eventually(t, func() error {
		if shards, err := shardsOf(sentinels[0]); err == nil && len(shards) == 0 {
			return nil
		}
		_, err := ask(sentinels[0], "SENTINEL", "REMOVE", setName)
		return err
	})
	awaitShards(t, sentinels[2])
	for i := range c.Nodes {
		eventually(t, func() error {
			if authorityOf(addr(i), "cluster_sentinels") != "" {
				return fmt.Errorf("node %d still obeys the sentinels", i)
			}
			return nil
		})
	}
	h.write("after")
	takesOverByVotes(t, c, 0)
	tryPageOfShards(t, sentinels[0].Port, c.Nodes[0].Port)
}

// takesOverByVotes waits until the masters make a replica one of them.
func takesOverByVotes(t *testing.T, c *loopback.Cluster, node int) {
	t.Helper()
	for i := range c.Nodes { // masters refuse a second vote for twice as long
		if _, err := askAt(c.Nodes[i].Addr(), "CONFIG", "SET", "cluster-node-timeout", "10000"); err != nil {
			t.Fatal(err)
		}
	}
	addr, asked := c.Nodes[node].Addr(), time.Time{}
	eventually(t, func() error {
		role, err := askAt(addr, "ROLE")
		if err != nil || role.elems[0].text == "master" {
			return err
		}
		if time.Since(asked) > 6*time.Second { // the node gives up after 5
			asked = time.Now()
			_, err = askAt(addr, "CLUSTER", "FAILOVER")
		}
		return fmt.Errorf("it does not take over: %v", err)
	})
}

// tryPageOfShards types what docs/cluster.md says.
func tryPageOfShards(t *testing.T, sentinel, node int) {
	t.Helper()
	commands := strings.NewReplacer("26379", fmt.Sprint(sentinel), "10.0.0.1", "127.0.0.1", "7001", fmt.Sprint(node)).
		Replace(codeOf(t, "cluster.md", "Led by sentinels", "")[0])
	monitor, look, _ := strings.Cut(commands, "\n")
	if out, err := output(t, exec.Command("sh", "-c", monitor), patience); err != nil || out != "OK\n" {
		t.Errorf("%s: %v\n%s", monitor, err, out)
	}
	eventually(t, func() error {
		if out, err := output(t, exec.Command("sh", "-c", look), patience); err != nil || !strings.HasPrefix(out, "127.0.0.1\n") {
			return fmt.Errorf("%s: %v\n%s", look, err, out)
		}
		return nil
	})
}

// A cluster in no-loss operation grows by a shard, which has that protection, too, and shrinks again. The
// sentinels follow without being told.
func TestLedClusterGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, "")
	first := c.Nodes[0].Addr()
	sentinel := sentinelsOver(t, c.Nodes[0].Port)[0]
	awaitShards(t, sentinel, first)
	setAt(t, sentinel, setName, "no-loss", "yes")
	protected := func(shard, state, replicas string) {
		t.Helper()
		eventually(t, func() error {
			r, err := ask(sentinel, "SENTINEL", "MASTER", setName+shard)
			if f := pairs(r); err != nil || f["no-loss-state"] != state || f["num-slaves"] != replicas {
				return fmt.Errorf("%s is %q with %s replicas, want %q with %s: %v", shard, f["no-loss-state"], f["num-slaves"], state, replicas, err)
			}
			return nil
		})
	}
	tool := func(args ...string) error {
		if out, err := output(t, exec.Command(vedette, append([]string{"cluster"}, args...)...), patience); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	change := func(args ...string) { // it may be called again
		t.Helper()
		eventually(t, func() error { return tool(args...) })
	}
	newNode := func() string {
		return startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)), "--repl-diskless-sync-delay", "0").Addr()
	}
	protected("/1", "degraded", "1")
	countAt(t, first, 1)
	if err := tool("remove", c.Nodes[1].Addr()); err == nil || !strings.Contains(err.Error(), "would refuse all writes") {
		t.Fatalf("the only replica is removed: %v", err)
	}

	master, replica := newNode(), newNode()
	change("add", first, master)
	protected("/2", "starting", "0")
	change("add", "--replica", first, replica)
	protected("/2", "degraded", "1")
	countAt(t, first, 2)

	change("remove", master)
	awaitShards(t, sentinel, first)
	protected("/1", "safe", "2")
	change("remove", replica)
	protected("/1", "degraded", "1")
	if role, err := askAt(replica, "ROLE"); err != nil || role.elems[0].text != "master" {
		t.Errorf("the replica that has left is %s: %v", role.raw, err)
	}
	countAt(t, first, 3)
}

// countAt adds the member n to sets all over a cluster, which must have all members before it.
func countAt(t *testing.T, node string, n int) {
	t.Helper()
	c := shards.NewClient([]string{node}, link.Options{})
	defer c.Close()
	for _, key := range []string{"b", "c", "a"} { // slots 3300, 7365, 15495
		eventually(t, func() error {
			_, _, err := c.Do(t.Context(), key, "SADD", key, n)
			return err
		})
		eventually(t, func() error {
			v, _, err := c.Do(t.Context(), key, "SCARD", key)
			if err == nil && v.Int != int64(n) {
				t.Errorf("%s has %d members, want %d", key, v.Int, n)
			}
			return err
		})
	}
}

// What sentinel.conf says of a cluster holds for its shards: no-loss operation, and scripts. A sentinel
// that joins later with the same file brings no master of the cluster's name.
func TestShardsFollowTheFile(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "")
	script, told := filepath.Join(t.TempDir(), "notify"), filepath.Join(t.TempDir(), "told")
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho \"$@\" >> "+told+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := &set{t: t, quorum: 2, first: c.Nodes[0].Port, directives: fmt.Sprintf("sentinel no-loss %s yes\nsentinel notification-script %[1]s %s\n", setName, script)}
	for range 3 {
		s.addSentinel(vedette)
	}
	eventually(t, func() error {
		text, _ := os.ReadFile(told)
		for _, shard := range []string{"/1 ", "/2 "} {
			if want := "+no-loss master " + setName + shard; !strings.Contains(string(text), want) {
				return fmt.Errorf("no %q in\n%s", want, text)
			}
		}
		return nil
	})
	awaitShards(t, s.addSentinel(vedette), c.Nodes[0].Addr(), c.Nodes[1].Addr())
}

// A master promises to obey, and dies before it hears that it leads. The other masters vote no more, so
// the sentinels must replace it, though its replica has not been told of them.
func TestMasterDiesWhileClusterIsTakenOver(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "", "--cluster-node-timeout", "60000")
	addr := func(i int) string { return c.Nodes[i].Addr() }
	mustAsk(t, addr(0), "ACL", "SETUSER", "default", "-cluster|lead")
	mustAsk(t, addr(0), "SET", "{b}", "in the first shard")
	awaitReplica(t, addr(0))
	sentinels := sentinelsOver(t, c.Nodes[1].Port)
	awaitShards(t, sentinels[0], addr(0), addr(1), addr(2))
	c.Nodes[0].Kill()
	awaitShards(t, sentinels[0], addr(3), addr(1), addr(2))
	eventually(t, func() error {
		if r, err := askAt(addr(3), "GET", "{b}"); err != nil || r.text != "in the first shard" {
			return fmt.Errorf("GET: %q, %v", r.raw, err)
		}
		return nil
	})
}

// With a single shard, no master is left to tell the replica of the sentinels. The master is started
// again with the replica's data, as docs/cluster.md says: it serves, and is then replaced like any other.
func TestOnlyMasterDiesWhileClusterIsTakenOver(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, "", "--cluster-node-timeout", "60000")
	master, replica := c.Nodes[0], c.Nodes[1].Addr()
	serves := func(addr string) error {
		if r, err := askAt(addr, "GET", "k"); err != nil || r.text != "kept" {
			return fmt.Errorf("GET: %q, %v", r.raw, err)
		}
		return nil
	}
	mustAsk(t, master.Addr(), "ACL", "SETUSER", "default", "-cluster|lead") // until it restarts
	mustAsk(t, master.Addr(), "SET", "k", "kept")
	awaitReplica(t, master.Addr())
	sentinels := sentinelsOver(t, master.Port)
	awaitShards(t, sentinels[0], master.Addr())
	master.Kill()
	eventually(t, func() error {
		if m, err := askMap(sentinels[0], "SENTINEL", "MASTER", setName+"/1"); err != nil || !strings.Contains(m["flags"], "o_down") {
			return fmt.Errorf("%v, %v", m["flags"], err)
		}
		return nil
	})
	mustAsk(t, replica, "SAVE")
	if err := os.Rename(filepath.Join(c.Nodes[1].Dir, "dump.rdb"), filepath.Join(master.Dir, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, func() error {
		if authorityOf(replica, "cluster_sentinels") == "" {
			return errors.New("the replica obeys nobody")
		}
		return serves(master.Addr())
	})
	awaitReplica(t, master.Addr())
	master.Kill()
	awaitShards(t, sentinels[0], replica)
	eventually(t, func() error { return serves(replica) })
}

// A master with an open slot refuses to obey. The sentinels try again, say why once, and lead
// when the slot is closed.
func TestClusterWithOpenSlotIsLedLater(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "", "--cluster-node-timeout", "60000")
	first, second := c.Nodes[0].Addr(), c.Nodes[1].Addr()
	id, err := askAt(second, "CLUSTER", "MYID")
	if err != nil {
		t.Fatal(err)
	}
	mustAsk(t, first, "CLUSTER", "SETSLOT", "0", "MIGRATING", id.text)
	sentinels := sentinelsOver(t, c.Nodes[0].Port)
	refusals := regexp.MustCompile(`cmdstat_cluster\|obey:.*failed_calls=([2-9]|\d\d)`)
	eventually(t, func() error {
		if r, err := askAt(first, "INFO", "commandstats"); err != nil || !refusals.MatchString(r.text) {
			return fmt.Errorf("no second refusal: %q, %v", r.text, err)
		}
		return nil
	})
	mustAsk(t, first, "CLUSTER", "SETSLOT", "0", "STABLE")
	awaitShards(t, sentinels[0], first, second)
	var reasons []string
	for _, p := range sentinels {
		said := regexp.MustCompile(`is not led by the sentinels yet.*`).FindAllString(p.out.String(), -1)
		if reasons = append(reasons, said...); len(slices.Compact(slices.Clone(said))) < len(said) {
			t.Errorf("%s repeats itself: %q", p.name, said)
		}
	}
	if !strings.Contains(strings.Join(reasons, "\n"), "Slots are open") {
		t.Errorf("nobody says why: %q", reasons)
	}
}

// One sentinel goes on without the lost others. The nodes still accept its orders: it releases them, and
// supervises them again. A second name for the cluster then gets no shards.
func TestLongClusterIsLedAnew(t *testing.T) {
	needLong(t)
	t.Parallel()
	c := startCluster(t, 2, "", "--cluster-node-timeout", "60000")
	first, second := c.Nodes[0], c.Nodes[1]
	s := &set{t: t, quorum: 2, first: first.Port}
	left, lost := s.addSentinel(vedette), []*process{s.addSentinel(vedette), s.addSentinel(vedette)}
	awaitShards(t, left, first.Addr(), second.Addr())
	succeeds := func(addr string, command ...string) {
		t.Helper()
		eventually(t, func() error {
			_, err := askAt(addr, command...)
			return err
		})
	}
	says := func(name, words string) {
		t.Helper()
		eventually(t, func() error {
			if r, err := ask(left, "SENTINEL", "WHY", name); err != nil || !strings.Contains(string(r.raw), words) {
				return fmt.Errorf("no %q in %s, %v", words, r.raw, err)
			}
			return nil
		})
	}
	for _, p := range lost {
		p.Kill()
	}
	eventually(t, func() error { // as long as it believes in a leader, TAKEOVER does nothing
		if m, err := askMap(left, "SENTINEL", "MASTER", setName+"/1"); err != nil || m["no-quorum"] != "yes" {
			return fmt.Errorf("no-quorum %s, %v", m["no-quorum"], err)
		}
		return nil
	})
	succeeds(left.Addr(), "SENTINEL", "RAFT", "TAKEOVER")
	succeeds(left.Addr(), "SENTINEL", "REMOVE", setName)
	for _, n := range c.Nodes {
		eventually(t, func() error {
			if id := authorityOf(n.Addr(), "cluster_sentinels"); id != "" {
				return fmt.Errorf("%s is still supervised by %s", n.Addr(), id)
			}
			return nil
		})
	}
	succeeds(left.Addr(), "SENTINEL", "MONITOR", setName, "127.0.0.1", strconv.Itoa(first.Port), "1")
	awaitShards(t, left, first.Addr(), second.Addr())

	succeeds(left.Addr(), "SENTINEL", "MONITOR", "other", "127.0.0.1", strconv.Itoa(second.Port), "1")
	says("other", "its cluster is led under the name "+setName)
	succeeds(left.Addr(), "SENTINEL", "REMOVE", "other")
	awaitShards(t, left, first.Addr(), second.Addr())
}
