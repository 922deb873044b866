package cluster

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

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// checkClusterNameSelectsShards checks that CLI commands given a cluster name apply to all its shards.
func checkClusterNameSelectsShards(t *testing.T, sentinel string) {
	t.Helper()
	for _, step := range [][2]string{{"why", harness.MasterName + "/3 is "}, {"pause", "failovers of " + harness.MasterName + "/3 are paused"}, {"resume", harness.MasterName + "/3 are resumed"}} {
		harness.Eventually(t, func() error { // retry until a majority commits
			out, err := harness.Output(t, exec.Command(harness.Vedette, step[0], harness.MasterName, "--sentinel", sentinel), harness.WaitTimeout)
			if err != nil || !strings.Contains(out, step[1]) {
				return fmt.Errorf("vedette %s with the cluster name: %v\n%s\nwant: %s", step[0], err, out, step[1])
			}
			return nil
		})
	}
}

// Three sentinels that monitor one node start supervising its cluster. They fail over two of three
// masters concurrently, which Redis Cluster elections cannot do, and finally release the cluster.
func TestSentinelsSuperviseCluster(t *testing.T) {
	harness.Need(t, "redis-cli")
	harness.Parallel(t)
	// The long node timeout keeps the cluster from holding its own elections.
	c := harness.StartCluster(t, 3, "", "--cluster-node-timeout", "60000")
	h := &fakeSupervisor{t: t, c: c}
	addr := func(i int) string { return c.Nodes[i].Addr() }
	sentinels := harness.Monitor(t, c.Nodes[0].Port, harness.Plain).Sentinels
	harness.AwaitShards(t, sentinels[0], addr(0), addr(1), addr(2))
	for i := range c.Nodes {
		harness.Eventually(t, func() error {
			if harness.ReplicationField(addr(i), "cluster_sentinels") == "" {
				return fmt.Errorf("node %d is not supervised", i)
			}
			return nil
		})
	}
	harness.Eventually(t, func() error {
		if r, err := harness.Query(sentinels[0], "SENTINEL", "WHY", harness.MasterName+"/1"); err != nil || strings.Contains(r.Raw, "Redis Cluster") {
			return fmt.Errorf("SENTINEL WHY reports an unsupervised cluster: %s %v", r.Raw, err)
		}
		return nil
	})
	checkClusterNameSelectsShards(t, sentinels[0].Addr())
	h.write("before")
	for i := range 3 {
		harness.AwaitReplica(t, addr(i))
	}
	harness.Eventually(t, func() error { // retry until a majority commits
		if shards, _ := harness.ShardsOf(sentinels[2]); shards[harness.MasterName+"/3"] == addr(5) {
			return nil
		}
		_, err := harness.Query(sentinels[2], "SENTINEL", "FAILOVER", harness.MasterName+"/3")
		return err
	})
	harness.AwaitShards(t, sentinels[1], addr(0), addr(1), addr(5))
	h.write("after a manual failover")
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	harness.AwaitShards(t, sentinels[1], addr(3), addr(4), addr(5))
	h.write("with two masters down")
	for i := range 2 {
		if err := c.Nodes[i].Start(); err != nil {
			t.Fatal(err)
		}
		harness.AwaitReplica(t, addr(i+3))
	}
	if r, err := harness.Query(sentinels[0], "SENTINEL", "REMOVE", harness.MasterName+"/1"); err == nil {
		t.Errorf("SENTINEL REMOVE accepted a single shard: %q", r.Text)
	}
	harness.Eventually(t, func() error {
		if shards, err := harness.ShardsOf(sentinels[0]); err == nil && len(shards) == 0 {
			return nil
		}
		_, err := harness.Query(sentinels[0], "SENTINEL", "REMOVE", harness.MasterName)
		return err
	})
	harness.AwaitShards(t, sentinels[2])
	for i := range c.Nodes {
		harness.Eventually(t, func() error {
			if harness.ReplicationField(addr(i), "cluster_sentinels") != "" {
				return fmt.Errorf("node %d is still supervised", i)
			}
			return nil
		})
	}
	h.write("after")
	promoteByElection(t, c, 0)
	runSupervisionDocCommands(t, sentinels[0].Port, c.Nodes[0].Port)
}

// promoteByElection sends CLUSTER FAILOVER to a replica until it wins a Redis Cluster election.
func promoteByElection(t *testing.T, c *loopback.Cluster, node int) {
	t.Helper()
	for i := range c.Nodes { // masters refuse to vote again for twice the node timeout
		if _, err := harness.QueryAddr(c.Nodes[i].Addr(), "CONFIG", "SET", "cluster-node-timeout", "10000"); err != nil {
			t.Fatal(err)
		}
	}
	addr, asked := c.Nodes[node].Addr(), time.Time{}
	harness.Eventually(t, func() error {
		role, err := harness.QueryAddr(addr, "ROLE")
		if err != nil || role.Elems[0].Text == "master" {
			return err
		}
		// Not a limit: the failover is requested again.
		if time.Since(asked) > 6*time.Second { // a manual failover times out after 5 s
			asked = time.Now()
			_, err = harness.QueryAddr(addr, "CLUSTER", "FAILOVER")
		}
		return fmt.Errorf("the replica was not promoted: %v", err)
	})
}

// runSupervisionDocCommands runs the commands from docs/how-to/cluster.md that set up supervision.
func runSupervisionDocCommands(t *testing.T, sentinel, node int) {
	t.Helper()
	commands := strings.NewReplacer("26379", fmt.Sprint(sentinel), "10.0.0.1", "127.0.0.1", "7001", fmt.Sprint(node)).
		Replace(harness.CodeOf(t, "how-to/cluster.md", "Sentinel supervision", "")[0])
	monitor, lookup, _ := strings.Cut(commands, "\n")
	if out, err := harness.Output(t, exec.Command("sh", "-c", monitor), harness.WaitTimeout); err != nil || out != "OK\n" {
		t.Errorf("%s: %v\n%s", monitor, err, out)
	}
	harness.Eventually(t, func() error {
		if out, err := harness.Output(t, exec.Command("sh", "-c", lookup), harness.WaitTimeout); err != nil || !strings.HasPrefix(out, "127.0.0.1\n") {
			return fmt.Errorf("%s: %v\n%s", lookup, err, out)
		}
		return nil
	})
}

// A shard is added to a cluster in no-loss mode, inherits that mode, and is removed again. The
// sentinels detect both changes automatically.
func TestSupervisedClusterGrowsAndShrinks(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 1, "")
	first := c.Nodes[0].Addr()
	sentinel := harness.Monitor(t, c.Nodes[0].Port, harness.Plain).Sentinels[0]
	harness.AwaitShards(t, sentinel, first)
	harness.SentinelSet(t, sentinel, harness.MasterName, "no-loss", "yes")
	awaitNoLossState := func(shard, state, replicas string) {
		t.Helper()
		harness.Eventually(t, func() error {
			r, err := harness.Query(sentinel, "SENTINEL", "MASTER", harness.MasterName+shard)
			if f := harness.Pairs(r); err != nil || f["no-loss-state"] != state || f["num-slaves"] != replicas {
				return fmt.Errorf("%s is %q with %s replicas, want %q with %s: %v", shard, f["no-loss-state"], f["num-slaves"], state, replicas, err)
			}
			return nil
		})
	}
	tool := func(args ...string) error {
		if out, err := harness.Output(t, exec.Command(harness.Vedette, append([]string{"cluster"}, args...)...), harness.WaitTimeout); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	change := func(args ...string) { // the tool is safe to retry
		t.Helper()
		harness.Eventually(t, func() error { return tool(args...) })
	}
	newNode := func() string {
		return harness.StartVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t)), "--repl-diskless-sync-delay", "0").Addr()
	}
	awaitNoLossState("/1", "degraded", "1")
	addAndCountMembers(t, first, 1)
	if err := tool("remove", c.Nodes[1].Addr()); err == nil || !strings.Contains(err.Error(), "would refuse all writes") {
		t.Fatalf("removing the only replica was not refused: %v", err)
	}

	master, replica := newNode(), newNode()
	change("add", first, master)
	awaitNoLossState("/2", "starting", "0")
	change("add", "--replica", first, replica)
	awaitNoLossState("/2", "degraded", "1")
	addAndCountMembers(t, first, 2)

	change("remove", master)
	harness.AwaitShards(t, sentinel, first)
	awaitNoLossState("/1", "safe", "2")
	change("remove", replica)
	awaitNoLossState("/1", "degraded", "1")
	if role, err := harness.QueryAddr(replica, "ROLE"); err != nil || role.Elems[0].Text != "master" {
		t.Errorf("the removed replica has role %s: %v", role.Raw, err)
	}
	addAndCountMembers(t, first, 3)
}

// addAndCountMembers adds n to three sets spread across the slot range, and checks that each then has n
// members.
func addAndCountMembers(t *testing.T, node string, n int) {
	t.Helper()
	c := shards.NewClient([]string{node}, link.Options{})
	defer c.Close()
	for _, key := range []string{"b", "c", "a"} { // slots 3300, 7365, 15495
		harness.Eventually(t, func() error {
			_, _, err := c.Do(t.Context(), key, "SADD", key, n)
			return err
		})
		harness.Eventually(t, func() error {
			v, _, err := c.Do(t.Context(), key, "SCARD", key)
			if err == nil && v.Int != int64(n) {
				t.Errorf("%s has %d members, want %d", key, v.Int, n)
			}
			return err
		})
	}
}

// A cluster's no-loss and script settings in sentinel.conf apply to all its shards. A sentinel that
// joins later with the same file does not add a standalone master under the cluster's name.
func TestShardsInheritSentinelConfig(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 2, "")
	script, eventsFile := filepath.Join(t.TempDir(), "notify"), filepath.Join(t.TempDir(), "told")
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho \"$@\" >> "+eventsFile+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := harness.Monitor(t, c.Nodes[0].Port, harness.Plain, harness.With(reference.NoLoss),
		harness.SentinelLines("sentinel notification-script "+harness.MasterName+" "+script))
	harness.Eventually(t, func() error {
		text, _ := os.ReadFile(eventsFile)
		for _, shard := range []string{"/1 ", "/2 "} {
			if want := "+no-loss master " + harness.MasterName + shard; !strings.Contains(string(text), want) {
				return fmt.Errorf("no %q in\n%s", want, text)
			}
		}
		return nil
	})
	harness.AwaitShards(t, s.AddSentinel(harness.Vedette), c.Nodes[0].Addr(), c.Nodes[1].Addr())
}

// A master accepts sentinel supervision (CLUSTER OBEY) and crashes before it is granted its slots
// (CLUSTER LEAD). The other masters no longer vote, so the sentinels must fail it over even though its
// replica is not supervised yet.
func TestMasterCrashesWhileSupervisionStarts(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 3, "", "--cluster-node-timeout", "60000")
	addr := func(i int) string { return c.Nodes[i].Addr() }
	harness.MustOK(t, addr(0), "ACL", "SETUSER", "default", "-cluster|lead")
	harness.MustOK(t, addr(0), "SET", "{b}", "in the first shard")
	harness.AwaitReplica(t, addr(0))
	sentinels := harness.Monitor(t, c.Nodes[1].Port, harness.Plain).Sentinels
	harness.AwaitShards(t, sentinels[0], addr(0), addr(1), addr(2))
	c.Nodes[0].Kill()
	harness.AwaitShards(t, sentinels[0], addr(3), addr(1), addr(2))
	harness.Eventually(t, func() error {
		if r, err := harness.QueryAddr(addr(3), "GET", "{b}"); err != nil || r.Text != "in the first shard" {
			return fmt.Errorf("GET: %q, %v", r.Raw, err)
		}
		return nil
	})
}

// With a single shard, no master remains to tell the replica that the cluster is supervised. The master
// is restarted with the replica's data, as docs/how-to/cluster.md describes. It then serves clients and can be
// failed over normally.
func TestOnlyMasterCrashesWhileSupervisionStarts(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 1, "", "--cluster-node-timeout", "60000")
	master, replica := c.Nodes[0], c.Nodes[1].Addr()
	serves := func(addr string) error {
		if r, err := harness.QueryAddr(addr, "GET", "k"); err != nil || r.Text != "kept" {
			return fmt.Errorf("GET: %q, %v", r.Raw, err)
		}
		return nil
	}
	// Make the master reject the sentinels' CLUSTER LEAD until it restarts.
	harness.MustOK(t, master.Addr(), "ACL", "SETUSER", "default", "-cluster|lead")
	harness.MustOK(t, master.Addr(), "SET", "k", "kept")
	harness.AwaitReplica(t, master.Addr())
	sentinels := harness.Monitor(t, master.Port, harness.Plain).Sentinels
	harness.AwaitShards(t, sentinels[0], master.Addr())
	master.Kill()
	harness.Eventually(t, func() error {
		if m, err := harness.QueryMap(sentinels[0], "SENTINEL", "MASTER", harness.MasterName+"/1"); err != nil || !strings.Contains(m["flags"], "o_down") {
			return fmt.Errorf("%v, %v", m["flags"], err)
		}
		return nil
	})
	harness.MustOK(t, replica, "SAVE")
	if err := os.Rename(filepath.Join(c.Nodes[1].Dir, "dump.rdb"), filepath.Join(master.Dir, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if harness.ReplicationField(replica, "cluster_sentinels") == "" {
			return errors.New("the replica is not supervised")
		}
		return serves(master.Addr())
	})
	harness.AwaitReplica(t, master.Addr())
	master.Kill()
	harness.AwaitShards(t, sentinels[0], replica)
	harness.Eventually(t, func() error { return serves(replica) })
}

// A master with an open (migrating) slot rejects sentinel supervision (CLUSTER OBEY). The sentinels
// retry, log the reason once, and start supervising when the slot is stable.
func TestOpenSlotDelaysSupervision(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 2, "", "--cluster-node-timeout", "60000")
	first, second := c.Nodes[0].Addr(), c.Nodes[1].Addr()
	id, err := harness.QueryAddr(second, "CLUSTER", "MYID")
	if err != nil {
		t.Fatal(err)
	}
	harness.MustOK(t, first, "CLUSTER", "SETSLOT", "0", "MIGRATING", id.Text)
	sentinels := harness.Monitor(t, c.Nodes[0].Port, harness.Plain).Sentinels
	refusals := regexp.MustCompile(`cmdstat_cluster\|obey:.*failed_calls=([2-9]|\d\d)`)
	harness.Eventually(t, func() error {
		if r, err := harness.QueryAddr(first, "INFO", "commandstats"); err != nil || !refusals.MatchString(r.Text) {
			return fmt.Errorf("no second refusal: %q, %v", r.Text, err)
		}
		return nil
	})
	harness.MustOK(t, first, "CLUSTER", "SETSLOT", "0", "STABLE")
	harness.AwaitShards(t, sentinels[0], first, second)
	var reasons []string
	for _, p := range sentinels {
		said := regexp.MustCompile(`cannot start or end supervision of a Redis Cluster yet.*`).FindAllString(p.Out.String(), -1)
		if reasons = append(reasons, said...); len(slices.Compact(slices.Clone(said))) < len(said) {
			t.Errorf("%s logged the reason more than once: %q", p.Name, said)
		}
	}
	if !strings.Contains(strings.Join(reasons, "\n"), "Slots are open") {
		t.Errorf("no sentinel logged the reason: %q", reasons)
	}
}

// The only surviving sentinel runs SENTINEL RAFT TAKEOVER. The nodes still accept its commands, so it
// can release them and supervise them again. Monitoring the cluster under a second name adds no shards.
func TestLongSupervisionAfterRaftTakeover(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	c := harness.StartCluster(t, 2, "", "--cluster-node-timeout", "60000")
	first, second := c.Nodes[0], c.Nodes[1]
	s := harness.Monitor(t, first.Port, harness.Plain)
	survivor, lost := s.Sentinels[0], s.Sentinels[1:]
	harness.AwaitShards(t, survivor, first.Addr(), second.Addr())
	succeeds := func(addr string, command ...string) {
		t.Helper()
		harness.Eventually(t, func() error {
			_, err := harness.QueryAddr(addr, command...)
			return err
		})
	}
	awaitWhy := func(name, want string) {
		t.Helper()
		harness.Eventually(t, func() error {
			if r, err := harness.Query(survivor, "SENTINEL", "WHY", name); err != nil || !strings.Contains(string(r.Raw), want) {
				return fmt.Errorf("no %q in %s, %v", want, r.Raw, err)
			}
			return nil
		})
	}
	for _, p := range lost {
		p.Kill()
	}
	harness.Eventually(t, func() error { // TAKEOVER is a no-op until the sentinel notices it has no leader
		if m, err := harness.QueryMap(survivor, "SENTINEL", "MASTER", harness.MasterName+"/1"); err != nil || m["no-quorum"] != "yes" {
			return fmt.Errorf("no-quorum %s, %v", m["no-quorum"], err)
		}
		return nil
	})
	succeeds(survivor.Addr(), "SENTINEL", "RAFT", "TAKEOVER")
	succeeds(survivor.Addr(), "SENTINEL", "REMOVE", harness.MasterName)
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			if id := harness.ReplicationField(n.Addr(), "cluster_sentinels"); id != "" {
				return fmt.Errorf("%s is still supervised by %s", n.Addr(), id)
			}
			return nil
		})
	}
	succeeds(survivor.Addr(), "SENTINEL", "MONITOR", harness.MasterName, "127.0.0.1", strconv.Itoa(first.Port), "1")
	harness.AwaitShards(t, survivor, first.Addr(), second.Addr())

	succeeds(survivor.Addr(), "SENTINEL", "MONITOR", "other", "127.0.0.1", strconv.Itoa(second.Port), "1")
	awaitWhy("other", "its Redis Cluster is already supervised under the name "+harness.MasterName)
	succeeds(survivor.Addr(), "SENTINEL", "REMOVE", "other")
	harness.AwaitShards(t, survivor, first.Addr(), second.Addr())
}
