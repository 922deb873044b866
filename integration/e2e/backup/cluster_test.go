package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// backedUpCluster is a Redis Cluster with clusterKeys counters.
type backedUpCluster struct {
	*loopback.Cluster
	backupTool
	program string
}

const clusterKeys = 300

func startBackedUpCluster(t *testing.T, program string, masters, nodes int) backedUpCluster {
	t.Helper()
	// A shorter node timeout causes elections on a busy host, and a longer one slows down gossip.
	cluster := harness.StartClusterOf(t, masters, slices.Repeat([]string{program}, nodes), "--cluster-node-timeout", "15000", "--enable-debug-command", "yes")
	c := backedUpCluster{cluster, newBackupTool(t, "--cluster", cluster.Nodes[0].Addr()), program}
	c.increment()
	return c
}

func (c backedUpCluster) addr(node int) string { return c.Nodes[node].Addr() }

// masters returns the addresses of the masters that own slots.
func (c backedUpCluster) masters() (addrs []string) {
	c.t.Helper()
	r, err := harness.QueryAddr(c.addr(0), "CLUSTER", "SLOTS")
	if err != nil {
		c.t.Fatal(err)
	}
	for _, slots := range r.Elems {
		addrs = append(addrs, "127.0.0.1:"+slots.Elems[2].Elems[1].Text)
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

func (c backedUpCluster) contents() dataContents { return contentsOf(c.t, c.masters()...) }

// increment increments every counter.
func (c backedUpCluster) increment() {
	client := shards.NewClient([]string{c.addr(0)}, link.Options{})
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), harness.WaitTimeout)
	defer cancel()
	for i := range clusterKeys {
		key := fmt.Sprint("counter:", i)
		for _, _, err := client.Do(ctx, key, "INCR", key); err != nil; _, _, err = client.Do(ctx, key, "INCR", key) {
			if time.Sleep(20 * time.Millisecond); ctx.Err() != nil {
				c.t.Errorf("INCR %s: %v", key, err)
				return
			}
		}
	}
}

// tool runs `vedette cluster`. It retries, because that refuses to start while nodes disagree.
func (c backedUpCluster) tool(args ...string) {
	c.t.Helper()
	harness.Eventually(c.t, func() error {
		if out, err := harness.Output(c.t, exec.Command(harness.Vedette, append([]string{"cluster"}, args...)...), harness.WaitTimeout); err != nil {
			return fmt.Errorf("vedette cluster %q: %w\n%s", args, err, out)
		}
		return nil
	})
}

// startMigration migrates a few slots with keys, away from the first master and back in turn. The way back
// is always key by key.
func (c backedUpCluster) startMigration(round int) *harness.Process {
	redisCLI := harness.Need(c.t, "redis-cli")
	harness.Eventually(c.t, func() error { return exec.Command(redisCLI, "--cluster", "check", c.addr(0)).Run() })
	if round%2 == 0 {
		return harness.Launch(c.t, harness.Vedette, 0, c.t.TempDir(), "cluster", "move", "--to", c.addr(1), "39-56")
	}
	to, errTo := c.ID(c.t.Context(), 0)
	from, errFrom := c.ID(c.t.Context(), 1)
	if err := errors.Join(errTo, errFrom); err != nil {
		c.t.Fatal(err)
	}
	return harness.Launch(c.t, redisCLI, 0, c.t.TempDir(), "--cluster", "reshard", c.addr(0), "--cluster-from", from, "--cluster-to", to,
		"--cluster-slots", "18", "--cluster-yes")
}

// repeatInBackground calls step until stop is called or the test ends.
func repeatInBackground(t *testing.T, step func()) (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for !stopped.Load() {
			step()
			time.Sleep(20 * time.Millisecond)
		}
	})
	stop = func() { stopped.Store(true); wg.Wait() }
	t.Cleanup(stop)
	return stop
}

// withEachServer runs a parallel subtest for Vedette and one for Redis.
func withEachServer(t *testing.T, test func(t *testing.T, program string)) {
	t.Run("vedette", func(t *testing.T) { harness.Parallel(t); test(t, harness.Vedette) })
	t.Run("redis", func(t *testing.T) { harness.Parallel(t); test(t, harness.Need(t, "redis-server")) })
}

// While slots migrate, atomically or key by key, every backup and restorable time has each key exactly once.
func TestLongBackupDuringMigrations(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	withEachServer(t, func(t *testing.T, program string) {
		c := startBackedUpCluster(t, program, 3, 6)
		c.record()
		snapshots := newBackupTool(t, c.source...)
		var rounds atomic.Int64
		stopWriting := repeatInBackground(t, func() { c.increment(); rounds.Add(1) })
		var ids []string
		var atLeast []int64
		for round := range *harness.BackupRounds {
			move := c.startMigration(round)
			for n := 0; n == 0 || !move.HasExited(); n++ {
				atLeast, ids = append(atLeast, 1+rounds.Load()), append(ids, snapshots.create())
			}
			if !move.State().Success() {
				t.Fatalf("the migration ended with %v", move.State())
			}
			c.awaitRestorable(time.Now())
		}
		stopWriting()
		for i, id := range ids {
			checkCounters(snapshots, atLeast[i], "--backup", id)
		}
		want := c.contents()
		at := c.mark(c.masters()...)
		want.check(t, "after the migrations", c.restored(program))
		for _, r := range c.list().Ranges {
			checkCounters(c.backupTool, 1, "--at", r.From.Format(time.RFC3339Nano))
			checkCounters(c.backupTool, 1, "--at", r.To.Format(time.RFC3339Nano))
		}

		c.increment()
		move := c.startMigration(*harness.BackupRounds)
		harness.Eventually(t, func() error {
			out, err := harness.Output(t, c.command("restore", "--at", at, "--match", "counter:*"), harness.WaitTimeout)
			if err != nil && !strings.Contains(out, "slots are being migrated") {
				t.Fatalf("--match during a migration: %v\n%s", err, out)
			}
			return err
		})
		<-move.Done()
		want.check(t, "--match during a migration", c.contents())
		c.must("verify")
	})
}

// checkCounters checks that a restore has every counter once, with at least the given value.
func checkCounters(b backupTool, atLeast int64, flags ...string) {
	b.t.Helper()
	var result struct {
		Keys int `json:"file_keys"`
	}
	dir := b.t.TempDir()
	b.on().decode(&result, "restore", append(flags, "--to-dir", dir)...)
	p := harness.StartVedette(b.t, "--dir", dir)
	defer p.Kill()
	c := harness.Dial(b.t, p)
	values := c.Do(append([]string{"MGET"}, c.Do("KEYS", "*").Strings()...)...).Strings()
	stale := slices.ContainsFunc(values, func(v string) bool { n, _ := strconv.ParseInt(v, 10, 64); return n < atLeast })
	if result.Keys != clusterKeys || len(values) != clusterKeys || stale {
		b.t.Fatalf("%q: the file has %d keys, want %d with at least %d: %v", flags, result.Keys, clusterKeys, atLeast, values)
	}
}

// The stream stays restorable when a shard fails over, is added or is removed.
func TestLongBackupFollowsClusterChanges(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	withEachServer(t, func(t *testing.T, program string) {
		c := startBackedUpCluster(t, program, 3, 6)
		c.record()
		check := func(step string) {
			t.Helper()
			c.increment()
			at := c.mark(c.masters()...)
			c.contents().check(t, step, c.restored(program, "--at", at))
		}
		harness.AwaitReplica(t, c.addr(1))
		harness.Eventually(t, func() error {
			if slices.Contains(c.masters(), c.addr(4)) {
				return nil
			}
			_, err := harness.QueryAddr(c.addr(4), "CLUSTER", "FAILOVER")
			time.Sleep(500 * time.Millisecond)
			return fmt.Errorf("no failover: %v", err)
		})
		check("after a failover")
		if l := c.list(); len(l.Backups) != 1 {
			t.Errorf("a failover needed a new backup: %+v", l)
		}
		added := harness.StartServer(t, program, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(harness.FreePort(t)),
			"--cluster-node-timeout", "15000", "--repl-diskless-sync-delay", "0", "--cluster-allow-replica-migration", "no")
		c.tool("add", c.addr(0), added.Addr())
		c.tool("move", "--to", added.Addr(), "39-56")
		check("after adding a shard")
		c.tool("move", "--to", c.addr(0), "39-56")
		check("after emptying a shard")
		c.tool("remove", added.Addr())
		check("after removing a shard")
		harness.MustOK(t, added.Addr(), "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
		harness.MustOK(t, added.Addr(), "SET", "foreign", "key")
		check("after the removed node has become another cluster")
		c.contents().check(t, "the latest data", c.restored(program))
		c.must("verify")
	})
}

// A supervised cluster recovers from FLUSHALL, and its backup fits any number of shards.
func TestLongRestoreOfSupervisedCluster(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	c := startBackedUpCluster(t, harness.Vedette, 3, 6)
	sentinels := harness.Monitor(t, c.Nodes[0].Port, harness.Plain).Sentinels
	c.backupTool = c.on("--sentinel", sentinels[0].Addr(), "--master", harness.MasterName)
	early := newBackupTool(t, c.source...).start("run", "--no-stream") // before the supervision begins
	harness.AwaitShards(t, sentinels[0], c.addr(0), c.addr(1), c.addr(2))
	awaitOutput(early, "Backup stored and verified")
	early.Stop()
	for _, addr := range c.masters() {
		harness.Eventually(t, func() error {
			if harness.ReplicationField(addr, "cluster_sentinels") == "" {
				return fmt.Errorf("%s is not supervised", addr)
			}
			return nil
		})
		if _, err := harness.QueryAddr(addr, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)"); err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range []string{"create", "run"} {
		c.on("--sentinel", sentinels[0].Addr(), "--master", harness.MasterName+"/1").fails("is one shard of a Redis Cluster", command)
	}
	harness.MustOK(t, c.addr(0), "FT.CREATE", "idx", "PREFIX", "1", "{b}", "SCHEMA", "color", "TAG")
	c.record()
	if configs, _ := filepath.Glob(filepath.Join(c.location, "config", "*")); len(configs) == 0 {
		t.Error("the cluster's users and settings were not stored")
	}
	if _, err := harness.QueryAddr(c.addr(0), "HSET", "{b}doc", "color", "red"); err != nil {
		t.Fatal(err)
	}
	c.increment()
	want := c.contents()
	c.mark(c.masters()...)
	for _, addr := range c.masters() {
		harness.MustOK(t, addr, "FLUSHALL")
	}
	c.mark(c.masters()...)
	flushes := c.list().Flushes
	// On a busy host, the flush may fall into a gap in which a master was too slow to report its slots.
	before := cmp.Or(flushes[len(flushes)-1].Before, flushes[len(flushes)-1].LastRestorable)
	for _, target := range []backedUpCluster{c, startBackedUpCluster(t, harness.Vedette, 2, 4), startBackedUpCluster(t, harness.Vedette, 4, 8)} {
		c.on(target.source...).must("restore", "--at", before)
		want.check(t, "restored cluster", target.contents())
		var onReplicas int
		for _, node := range target.Nodes {
			if !slices.Contains(target.masters(), node.Addr()) {
				onReplicas += len(harness.KeysOf(t, node.Addr()))
			}
			if r, err := harness.QueryAddr(node.Addr(), "FUNCTION", "LIST"); len(r.Elems) != 1 {
				t.Errorf("FUNCTION LIST: %q, %v", r.Raw, err)
			}
		}
		if onReplicas != len(want) {
			t.Errorf("the replicas have %d keys, want %d", onReplicas, len(want))
		}
		harness.Eventually(t, func() error {
			if r, err := harness.QueryAddr(target.addr(1), "FT.SEARCH", "idx", "@color:{red}"); !strings.Contains(r.Raw, "{b}doc") {
				return fmt.Errorf("FT.SEARCH: %q, %v", r.Raw, err)
			}
			return nil
		})
	}
	c.increment()
	c.mark(c.masters()...)
	c.contents().check(t, "the stream after a restore", c.restored(harness.Vedette))
}
