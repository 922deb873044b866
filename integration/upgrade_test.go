package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Commits of earlier versions: the first release, the last one whose sentinels cannot supervise a Redis
// Cluster, and one with module support.
const firstRelease, withoutClusters, withModules = "c5c481f", "c651a33", "4ab1eea"

// A replica set running the first release gets a rolling upgrade and rollback under write load,
// following docs/upgrade.md. Mixed-version sentinels complete failovers together. No-loss mode is
// rejected until every process supports it.
func TestLongUpgradeFromFirstRelease(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, firstRelease)
	began := time.Now()
	u := &upgrade{replicaSet: newSet(t, old, old, old)}
	for _, p := range u.data {
		if _, err := query(p, "CONFIG", "SET", "save", "3600 1"); err != nil {
			t.Fatal(err)
		}
		p.Args = append(p.Args, "--save", "3600 1")
	}
	u.addSentinels(old, 3)
	u.writer = u.startWriter("during")
	u.awaitNoLossRejected(u.sentinels[0], "Unknown option")

	u.swapSentinel(u.sentinels[0], vedette)
	u.failOver(u.sentinels[1]) // an old sentinel is the failover leader
	u.awaitNoLossRejected(u.sentinels[0], "is not a Vedette server that supports no-loss mode")
	u.swapSentinel(u.sentinels[1], vedette)
	u.crashMaster()
	u.swapSentinel(u.sentinels[2], vedette)
	u.swapDataServers(vedette)
	u.setNoLoss("yes")
	u.awaitSafe()
	u.writer.awaitMore(t, 20)
	t.Logf("upgraded after %v", time.Since(began).Round(time.Millisecond))

	u.setNoLoss("no")
	for _, p := range u.sentinels { // old versions refuse to start with an unknown directive
		eventually(t, func() error { return checkConfContains(p, "no-loss", false) })
	}
	u.swapSentinel(u.sentinels[0], old)
	// Repeat a no-op SENTINEL SET until it is rejected, which shows that the downgrade was detected.
	eventually(t, func() error {
		_, err := query(u.sentinels[1], "SENTINEL", "SET", setName, "no-loss", "no")
		if err == nil || !strings.Contains(err.Error(), "upgrade all") {
			return fmt.Errorf("the downgrade was not detected: %v", err)
		}
		return nil
	})
	u.awaitNoLossRejected(u.sentinels[1], "upgrade all sentinels first")
	u.swapSentinel(u.sentinels[1], old)
	last := u.sentinels[2]
	last.stop()
	store := filepath.Join(last.Dir, "vedette-sentinel-"+strconv.Itoa(last.Port))
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	u.swapSentinel(last, old)
	eventually(t, func() error { return checkBootstrapped(last, 3) })
	u.swapDataServers(old)
	u.verifyWrites()
	t.Logf("rolled back after %v", time.Since(began).Round(time.Millisecond))
}

// Sentinels without Redis Cluster support are upgraded. A monitored cluster keeps its own elections
// until the last one is upgraded. Supervision then starts, and survives the rollback of one sentinel.
// The existing replica set loses no writes.
func TestLongUpgradeThenCluster(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, withoutClusters)
	u := &upgrade{replicaSet: newSet(t, old, old, old)}
	u.addSentinels(old, 3)
	u.writer = u.startWriter("during")
	c := startCluster(t, 3, "")
	awaitShardMaster := func(shard string, node int) {
		t.Helper()
		eventually(t, func() error {
			r, err := query(u.sentinels[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", shard)
			if err == nil && (len(r.elems) != 2 || r.elems[1].text != strconv.Itoa(c.Nodes[node].Port)) {
				err = fmt.Errorf("%s is at %v, not at port %d", shard, r.elems, c.Nodes[node].Port)
			}
			return err
		})
	}
	u.swapSentinel(u.sentinels[0], vedette)
	u.sentinelCommand(0, "MONITOR", "orders", "127.0.0.1", strconv.Itoa(c.Nodes[0].Port), "2")
	u.swapSentinel(u.sentinels[1], vedette)
	u.refusedTool("upgrade", "config", "set", "hz", "20", "--master", setName)
	if r, err := query(u.sentinels[0], "SENTINEL", "SET", setName, "exclude-zones", "west"); err == nil {
		t.Errorf("a zone setting was accepted with an old sentinel: %q", r.text)
	}
	u.crashMaster()
	if log := replicationField(c.Nodes[0].Addr(), "cluster_sentinels"); log != "" {
		t.Errorf("the cluster is supervised by %s, although one sentinel lacks cluster support", log)
	}
	u.swapSentinel(u.sentinels[2], vedette)
	u.swapDataServers(vedette)
	awaitShardMaster("orders/1", 0)
	sentinelSet(t, u.sentinels[0], "orders", "down-after-milliseconds", "1000")
	awaitReplica(t, c.Nodes[0].Addr())
	c.Nodes[0].Kill()
	awaitShardMaster("orders/1", 3)

	u.replace(u.sentinels[2], old)
	awaitReplica(t, c.Nodes[1].Addr())
	c.Nodes[1].Kill()
	awaitShardMaster("orders/2", 4)
	u.verifyWrites()
}

// No acknowledged write to a module's custom type is lost during a rolling upgrade and rollback of the
// data servers.
func TestLongUpgradeDuringModuleWrites(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, withModules)
	u := &upgrade{replicaSet: newSetWith(t, "enable-module-command yes\nappendonly yes\n", old, old, old)}
	u.addSentinels(vedette, 3)
	module, err := filepath.Abs("../module/examples/roaring.wasm")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := query(u.data[0], "MODULE", "LOAD", module); err != nil {
		t.Fatal(err)
	}
	number := func(key string) string { return strings.TrimPrefix(key, "n:") }
	u.writer = u.startWriting("n", func(key string) ([]string, string) {
		return []string{"ROARING.ADD", "numbers", number(key)}, ":"
	})
	u.swapDataServers(vedette)
	u.swapDataServers(old)
	master, err := u.agreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	keys := u.writer.end()
	for _, key := range keys {
		if r, err := query(master, "ROARING.HAS", "numbers", number(key)); err != nil || r.text != "1" {
			lost++
		}
	}
	if lost > 0 || len(keys) == 0 {
		t.Errorf("%d of %d numbers are lost", lost, len(keys))
	}
}

// withoutLineage is the last release whose sentinels record no replication history (lineage) in the
// Raft log.
const withoutLineage = "e3a198b"

// The withoutLineage release and the current build complete failovers together, and load each other's
// AOFs and Raft stores. After the upgrade, a master that lost its data directory does not wipe its
// replicas.
func TestLongUpgradeToLineage(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, withoutLineage)
	u := &upgrade{replicaSet: newSet(t, old, old, old)}
	u.writeKeys(u.data[0], "before")
	for _, p := range u.data {
		dial(t, p).do("CONFIG", "SET", "appendonly", "yes")
		p.Args = append(p.Args, "--appendonly", "yes")
	}
	u.addSentinels(old, 3)
	u.writer = u.startWriter("during")
	u.swapSentinel(u.sentinels[0], vedette)
	u.swapDataServers(vedette)
	u.failOver(u.sentinels[1], "NOGOODSLAVE") // an old sentinel is the failover leader
	u.swapSentinel(u.sentinels[1], vedette)
	u.swapSentinel(u.sentinels[2], vedette)
	u.verifyWrites()

	master, err := u.agreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	u.awaitGuards()
	u.writeKeys(master, "wiped")
	master.Kill()
	for _, name := range []string{"appendonlydir", "dump.rdb", "dump.rdb.monitored"} {
		if err := os.RemoveAll(filepath.Join(master.Dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	master.restart()
	u.checkKeys(u.awaitMaster(master), "wiped")
	u.awaitSettled()

	u.writer = u.startWriter("later")
	for _, p := range u.sentinels {
		u.swapSentinel(p, old)
	}
	u.swapDataServers(old)
	u.verifyWrites()
}

// upgrade is a replica set whose binaries are swapped under write load.
type upgrade struct {
	*replicaSet
	writer *keyWriter
}

// swapSentinel restarts a sentinel with bin and waits for SENTINEL CKQUORUM, as docs/upgrade.md
// advises.
func (u *upgrade) swapSentinel(p *process, bin string) {
	u.t.Helper()
	u.replace(p, bin)
	eventually(u.t, func() error {
		_, err := query(p, "SENTINEL", "CKQUORUM", setName)
		return err
	})
}

// swapDataServers restarts the replicas with bin, fails over, and then restarts the old master.
func (u *upgrade) swapDataServers(bin string) {
	u.t.Helper()
	master, err := u.agreedMaster()
	if err != nil {
		u.t.Fatal(err)
	}
	for _, p := range u.data {
		if p != master {
			u.swapReplica(p, bin)
		}
	}
	// Retry on NOGOODSLAVE until the sentinel has polled the restarted replicas.
	u.failOver(u.sentinels[0], "NOGOODSLAVE")
	u.swapReplica(master, bin)
	u.writer.awaitMore(u.t, 20)
}

func (u *upgrade) swapReplica(p *process, bin string) {
	u.t.Helper()
	u.replace(p, bin)
	eventually(u.t, func() error {
		r, err := query(p, "INFO", "replication")
		if err == nil && !strings.Contains(r.text, "master_link_status:up") {
			err = errors.New(r.text)
		}
		return err
	})
}

// replace stops p with SIGTERM and restarts it with bin, keeping its files.
func (u *upgrade) replace(p *process, bin string) {
	u.t.Helper()
	if !p.exited() {
		p.stop()
	}
	p.Program = bin
	p.restart()
}

// crashMaster kills the master, checks that replicated data survives, and restarts the old master and
// the writer.
func (u *upgrade) crashMaster() {
	u.t.Helper()
	u.verifyWrites()
	old, err := u.agreedMaster()
	if err != nil {
		u.t.Fatal(err)
	}
	u.writeKeys(old, "killed")
	old.Kill()
	u.checkKeys(u.awaitMaster(old), "killed")
	old.restart()
	u.awaitSettled()
	u.writer = u.startWriter("later")
}

// verifyWrites stops the writer and checks that the master has every acknowledged write.
func (u *upgrade) verifyWrites() {
	u.t.Helper()
	master, err := u.agreedMaster()
	if err != nil {
		u.t.Fatal(err)
	}
	keys, lost := u.writer.end(), 0
	c := dial(u.t, master)
	for _, key := range keys {
		if r := c.do("GET", key); r.text != "v" {
			lost++
		}
	}
	if lost > 0 || len(keys) == 0 {
		u.t.Errorf("%d of %d acknowledged writes are lost", lost, len(keys))
	}
}

// awaitNoLossRejected waits until p rejects enabling no-loss mode with the given reason.
func (u *upgrade) awaitNoLossRejected(p *process, reason string) {
	u.t.Helper()
	eventually(u.t, func() error {
		r, err := query(p, "SENTINEL", "SET", setName, "no-loss", "yes")
		if err == nil {
			u.t.Fatalf("SENTINEL SET no-loss yes: %q", r.text)
		}
		if strings.Contains(err.Error(), reason) {
			return nil
		}
		return fmt.Errorf("%w; want %q", err, reason) // a failover may still be finishing
	})
}

// buildRelease builds an earlier commit of this repository. It uses the current go.mod, whose
// dependencies are already downloaded.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	git := need(t, "git")
	if exec.Command(git, "-C", "..", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("commit %s not found; this test needs a full clone", commit)
	}
	dir := t.TempDir()
	archive := exec.Command(git, "archive", commit)
	archive.Dir = ".."
	unpack := exec.Command("tar", "x", "-C", dir)
	var err error
	if unpack.Stdin, err = archive.StdoutPipe(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(archive.Start(), unpack.Run(), archive.Wait()); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		b, err := os.ReadFile(filepath.Join("..", name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	// Use the tests' build flags, so that dependencies come from the build cache.
	build := exec.Command("go", "build", "-pgo=off", "-o", "earlier", ".")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "earlier")
}
