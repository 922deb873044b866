package cluster

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// This test covers the vedette cluster command line. The simulator tests the operations themselves.
func TestClusterToolChecksBeforeMigrating(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, 3, "", "--cluster-node-timeout", "60000")
	addr := func(i int) string { return c.Nodes[i].Addr() }
	name := func(i int) string { return fmt.Sprint("localhost:", c.Nodes[i].Port) }
	id := func(i int) string {
		id, err := c.ID(t.Context(), i)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	run := func(succeeds bool, want string, args ...string) {
		t.Helper()
		out, err := harness.Output(t, exec.Command(harness.Vedette, append([]string{"cluster"}, args...)...), harness.WaitTimeout)
		if (err == nil) != succeeds || !strings.Contains(out, want) {
			t.Fatalf("%v: %v, want %q in\n%s", args, err, want, out)
		}
	}
	harness.MustOK(t, addr(0), "SET", "{b}large", strings.Repeat("x", 2<<20)) // slot 3300
	harness.MustOK(t, addr(0), "SET", "{b}moved", "v")
	limitTargets := func(maxmemory string) {
		for _, i := range []int{1, 2} {
			harness.MustOK(t, addr(i), "CONFIG", "SET", "maxmemory", maxmemory, "maxmemory-policy", "allkeys-lru")
		}
	}
	limitTargets("1mb")
	run(false, "would not fit", "move", "3300", "--to", name(2))
	run(false, "would not fit", "remove", name(0))
	limitTargets("0")

	// An interrupted migration has left a key on a third master.
	harness.MustOK(t, addr(1), "CLUSTER", "SETSLOT", "3300", "IMPORTING", id(0))
	harness.MustOK(t, addr(0), "CLUSTER", "SETSLOT", "3300", "MIGRATING", id(1))
	harness.MustOK(t, addr(0), "MIGRATE", "127.0.0.1", fmt.Sprint(c.Nodes[1].Port), "{b}moved", "0", "60000")
	run(true, "1 slot with 2 keys", "move", "--to", name(2), "3300")
	for _, args := range harness.Commands(t, harness.CodeOf(t, "how-to/cluster-tools.md", "Repair a cluster", "text")[0], "n1:6379", name(1)) {
		run(true, "Nothing to fix", args[1:]...)
	}
}

// The commands in docs/how-to/cluster-tools.md free a cluster from its lost sentinels, and then replace and
// remove a live and a dead replica.
func TestLongClusterToolsPage(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	c := harness.StartClusterOf(t, 1, []string{harness.Vedette, harness.Vedette, harness.Vedette})
	master := c.Nodes[0].Addr()
	run := func(block string, line int, oldnew ...string) {
		t.Helper()
		args := harness.Commands(t, block, oldnew...)[line]
		harness.Eventually(t, func() error { // the tool refuses until the cluster has detected a failure
			if out, err := harness.Output(t, exec.Command(harness.Vedette, args...), harness.WaitTimeout); err != nil {
				return fmt.Errorf("%v: %w\n%s", args, err, out)
			}
			return nil
		})
	}
	await := func(want string, command ...string) {
		t.Helper()
		harness.Eventually(t, func() error {
			if r, err := harness.QueryAddr(master, command...); !regexp.MustCompile(want).MatchString(r.Text) {
				return fmt.Errorf("%v: %v, want %q in\n%s", command, err, want, r.Text)
			}
			return nil
		})
	}
	newNode := func() *harness.Process {
		return harness.StartVedette(t, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(harness.FreePort(t)), "--cluster-node-timeout", "3000")
	}

	// The long timeout keeps a busy host from causing a failover.
	sentinels := harness.Monitor(t, c.Nodes[0].Port, harness.Plain, harness.Timeouts(harness.WaitTimeout, harness.WaitTimeout)).Sentinels
	await(`cluster_sentinels:\w`, "INFO", "replication")
	for _, p := range sentinels {
		p.Kill()
	}
	run(harness.CodeOf(t, "how-to/cluster-tools.md", "Disaster recovery: lost sentinels", "text")[0], 0, "n1:6379", master)
	harness.Equal(t, harness.ReplicationField(master, "cluster_sentinels"), "")

	replace, second, third := harness.CodeOf(t, "how-to/cluster-tools.md", "Replace a node", "text")[0], newNode(), newNode()
	run(replace, 0, "n2:6379", master, "n1:6379", c.Nodes[1].Addr(), "n7:6379", second.Addr())
	second.Kill()
	run(replace, 1, "n2:6379", master, "n1:6379", second.Addr(), "n7:6379", third.Addr())
	await(third.Addr()+`@\S+ slave`, "CLUSTER", "NODES")

	remove := harness.CodeOf(t, "how-to/cluster-tools.md", "Remove a node", "text")[0]
	run(remove, 0, "n1:6379", master, "n4:6379", c.Nodes[2].Addr())
	third.Kill()
	run(remove, 1, "n1:6379", master, "n4:6379", third.Addr())
	await(`cluster_known_nodes:1\b`, "CLUSTER", "INFO")
}
