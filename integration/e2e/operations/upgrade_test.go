package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Commits of earlier versions: the first release, the last one whose sentinels cannot supervise a Redis
// Cluster, and one with module support.
const firstRelease, withoutClusters, withModules = "c5c481f", "c651a33", "4ab1eea"

// A replica set running the first release gets a rolling upgrade and rollback under write load,
// following docs/how-to/by-hand.md. Mixed-version sentinels complete failovers together. No-loss mode is
// rejected until every process supports it.
func TestLongUpgradeFromFirstRelease(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	old := harness.BuildRelease(t, firstRelease)
	began := time.Now()
	u := &upgrade{Set: harness.StartServers(t, harness.Plain, harness.Servers(old, old, old))}
	for _, p := range u.Servers {
		if _, err := harness.Query(p, "CONFIG", "SET", "save", "3600 1"); err != nil {
			t.Fatal(err)
		}
		p.Args = append(p.Args, "--save", "3600 1")
	}
	u.AddSentinels(old, 3)
	u.writer = workload.StartWriter(u.Set, "during")
	u.awaitNoLossRejected(u.Sentinels[0], "Unknown option")

	u.swapSentinel(u.Sentinels[0], harness.Vedette)
	u.FailOver(u.Sentinels[1]) // an old sentinel is the failover leader
	u.awaitNoLossRejected(u.Sentinels[0], "is not a Vedette server that supports no-loss mode")
	u.swapSentinel(u.Sentinels[1], harness.Vedette)
	u.crashMaster()
	u.swapSentinel(u.Sentinels[2], harness.Vedette)
	u.swapDataServers(harness.Vedette)
	u.SetNoLoss("yes")
	u.AwaitSettled()
	u.writer.AwaitMore(t, 20)
	t.Logf("upgraded after %v", time.Since(began).Round(time.Millisecond))

	u.SetNoLoss("no")
	for _, p := range u.Sentinels { // old versions refuse to start with an unknown directive
		harness.Eventually(t, func() error { return harness.CheckConfContains(p, "no-loss", false) })
	}
	u.swapSentinel(u.Sentinels[0], old)
	// Repeat a no-op SENTINEL SET until it is rejected, which shows that the downgrade was detected.
	harness.Eventually(t, func() error {
		_, err := harness.Query(u.Sentinels[1], "SENTINEL", "SET", harness.MasterName, "no-loss", "no")
		if err == nil || !strings.Contains(err.Error(), "upgrade all") {
			return fmt.Errorf("the downgrade was not detected: %v", err)
		}
		return nil
	})
	u.awaitNoLossRejected(u.Sentinels[1], "upgrade all sentinels first")
	u.swapSentinel(u.Sentinels[1], old)
	last := u.Sentinels[2]
	last.Stop()
	store := filepath.Join(last.Dir, "vedette-sentinel-"+strconv.Itoa(last.Port))
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	u.swapSentinel(last, old)
	harness.Eventually(t, func() error { return harness.CheckBootstrapped(last, 3) })
	u.swapDataServers(old)
	u.verifyWrites()
	t.Logf("rolled back after %v", time.Since(began).Round(time.Millisecond))
}

// Sentinels without Redis Cluster support are upgraded. A monitored cluster keeps its own elections
// until the last one is upgraded. Supervision then starts, and survives the rollback of one sentinel.
// The existing replica set loses no writes.
func TestLongUpgradeThenCluster(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	old := harness.BuildRelease(t, withoutClusters)
	u := &upgrade{Set: harness.StartSet(t, harness.Plain, harness.Servers(old, old, old), harness.Sentinels(old, 3))}
	u.writer = workload.StartWriter(u.Set, "during")
	c := harness.StartCluster(t, 3, "")
	awaitShardMaster := func(shard string, node int) {
		t.Helper()
		harness.Eventually(t, func() error {
			r, err := harness.Query(u.Sentinels[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", shard)
			if err == nil && (len(r.Elems) != 2 || r.Elems[1].Text != strconv.Itoa(c.Nodes[node].Port)) {
				err = fmt.Errorf("%s is at %v, not at port %d", shard, r.Elems, c.Nodes[node].Port)
			}
			return err
		})
	}
	u.swapSentinel(u.Sentinels[0], harness.Vedette)
	u.SentinelCommand(0, "MONITOR", "orders", "127.0.0.1", strconv.Itoa(c.Nodes[0].Port), "2")
	u.swapSentinel(u.Sentinels[1], harness.Vedette)
	u.RefusedTool("upgrade", "config", "set", "hz", "20", "--master", harness.MasterName)
	if r, err := harness.Query(u.Sentinels[0], "SENTINEL", "SET", harness.MasterName, "exclude-zones", "west"); err == nil {
		t.Errorf("a zone setting was accepted with an old sentinel: %q", r.Text)
	}
	u.crashMaster()
	if log := harness.ReplicationField(c.Nodes[0].Addr(), "cluster_sentinels"); log != "" {
		t.Errorf("the cluster is supervised by %s, although one sentinel lacks cluster support", log)
	}
	u.swapSentinel(u.Sentinels[2], harness.Vedette)
	u.swapDataServers(harness.Vedette)
	awaitShardMaster("orders/1", 0)
	harness.SentinelSet(t, u.Sentinels[0], "orders", "down-after-milliseconds", "1000")
	harness.AwaitReplica(t, c.Nodes[0].Addr())
	c.Nodes[0].Kill()
	awaitShardMaster("orders/1", 3)

	u.Sentinels[2].Replace(old)
	harness.AwaitReplica(t, c.Nodes[1].Addr())
	c.Nodes[1].Kill()
	awaitShardMaster("orders/2", 4)
	u.verifyWrites()
}

// No acknowledged write to a module's custom type is lost during a rolling upgrade and rollback of the
// data servers.
func TestLongUpgradeDuringModuleWrites(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	old := harness.BuildRelease(t, withModules)
	u := &upgrade{Set: harness.StartSet(t, harness.Plain, harness.Servers(old, old, old), harness.ServerLines("enable-module-command yes"))}
	module, err := filepath.Abs(harness.RepoPath("module/examples/roaring.wasm"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := harness.Query(u.Servers[0], "MODULE", "LOAD", module); err != nil {
		t.Fatal(err)
	}
	number := func(key string) string { return strings.TrimPrefix(key, "n:") }
	u.writer = workload.StartWriting(u.Set, "n", func(key string) ([]string, string) {
		return []string{"ROARING.ADD", "numbers", number(key)}, ":"
	})
	u.swapDataServers(harness.Vedette)
	u.swapDataServers(old)
	master, err := u.AgreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	keys := u.writer.End()
	for _, key := range keys {
		if r, err := harness.Query(master, "ROARING.HAS", "numbers", number(key)); err != nil || r.Text != "1" {
			lost++
		}
	}
	if lost > 0 || len(keys) == 0 {
		t.Errorf("%d of %d numbers are lost", lost, len(keys))
	}
}

// The WithoutLineage release and the current build complete failovers together, and load each other's
// AOFs and Raft stores. After the upgrade, a master that lost its data directory does not wipe its
// replicas.
func TestLongUpgradeToLineage(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	old := harness.BuildRelease(t, harness.WithoutLineage)
	u := &upgrade{Set: harness.StartServers(t, harness.Plain, harness.Servers(old, old, old))}
	u.WriteKeys(u.Servers[0], "before")
	// That release panics if the AOF is enabled just as a full sync ends.
	for _, p := range u.Servers[1:] {
		harness.Eventually(t, func() error { return harness.CheckIsReplica(p) })
	}
	for _, p := range u.Servers {
		harness.Dial(t, p).Do("CONFIG", "SET", "appendonly", "yes")
		p.Args = append(p.Args, "--appendonly", "yes")
	}
	u.AddSentinels(old, 3)
	u.writer = workload.StartWriter(u.Set, "during")
	u.swapSentinel(u.Sentinels[0], harness.Vedette)
	u.swapDataServers(harness.Vedette)
	u.FailOver(u.Sentinels[1], "NOGOODSLAVE") // an old sentinel is the failover leader
	u.swapSentinel(u.Sentinels[1], harness.Vedette)
	u.swapSentinel(u.Sentinels[2], harness.Vedette)
	u.verifyWrites()

	master, err := u.AgreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	u.AwaitSettled()
	u.WriteKeys(master, "wiped")
	master.Kill()
	for _, name := range []string{"appendonlydir", "dump.rdb", "dump.rdb.monitored"} {
		if err := os.RemoveAll(filepath.Join(master.Dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	master.Restart()
	u.CheckKeys(u.AwaitMaster(master), "wiped")
	u.AwaitSettled()

	u.writer = workload.StartWriter(u.Set, "later")
	for _, p := range u.Sentinels {
		u.swapSentinel(p, old)
	}
	u.swapDataServers(old)
	u.verifyWrites()
}

// upgrade is a replica set whose binaries are swapped under write load.
type upgrade struct {
	*harness.Set
	writer *workload.KeyWriter
}

// swapSentinel restarts a sentinel with bin and waits for SENTINEL CKQUORUM, as docs/how-to/by-hand.md
// advises.
func (u *upgrade) swapSentinel(p *harness.Process, bin string) {
	u.T.Helper()
	p.Replace(bin)
	harness.Eventually(u.T, func() error {
		_, err := harness.Query(p, "SENTINEL", "CKQUORUM", harness.MasterName)
		return err
	})
}

// swapDataServers restarts the replicas with bin, fails over, and then restarts the old master.
func (u *upgrade) swapDataServers(bin string) {
	u.T.Helper()
	master, err := u.AgreedMaster()
	if err != nil {
		u.T.Fatal(err)
	}
	for _, p := range u.Servers {
		if p != master {
			u.SwapReplica(p, bin)
		}
	}
	// Retry on NOGOODSLAVE until the sentinel has polled the restarted replicas.
	u.FailOver(u.Sentinels[0], "NOGOODSLAVE")
	u.SwapReplica(master, bin)
	u.writer.AwaitMore(u.T, 20)
}

// crashMaster kills the master, checks that replicated data survives, and restarts the old master and
// the writer.
func (u *upgrade) crashMaster() {
	u.T.Helper()
	u.verifyWrites()
	old, err := u.AgreedMaster()
	if err != nil {
		u.T.Fatal(err)
	}
	u.WriteKeys(old, "killed")
	old.Kill()
	u.CheckKeys(u.AwaitMaster(old), "killed")
	old.Restart()
	u.AwaitSettled()
	u.writer = workload.StartWriter(u.Set, "later")
}

// verifyWrites stops the writer and checks that the master has every acknowledged write.
func (u *upgrade) verifyWrites() {
	u.T.Helper()
	master, err := u.AgreedMaster()
	if err != nil {
		u.T.Fatal(err)
	}
	keys, lost := u.writer.End(), 0
	c := harness.Dial(u.T, master)
	for _, key := range keys {
		if r := c.Do("GET", key); r.Text != "v" {
			lost++
		}
	}
	if lost > 0 || len(keys) == 0 {
		u.T.Errorf("%d of %d acknowledged writes are lost", lost, len(keys))
	}
}

// awaitNoLossRejected waits until p rejects enabling no-loss mode with the given reason.
func (u *upgrade) awaitNoLossRejected(p *harness.Process, reason string) {
	u.T.Helper()
	harness.Eventually(u.T, func() error {
		r, err := harness.Query(p, "SENTINEL", "SET", harness.MasterName, "no-loss", "yes")
		if err == nil {
			u.T.Fatalf("SENTINEL SET no-loss yes: %q", r.Text)
		}
		if strings.Contains(err.Error(), reason) {
			return nil
		}
		return fmt.Errorf("%w; want %q", err, reason) // a failover may still be finishing
	})
}
