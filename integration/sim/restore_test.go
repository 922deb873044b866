package sim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
)

var restoreSeeds = flag.Uint64("restore-seeds", 8, "number of seeds for TestMasterCrashDuringRestore")

// Both datasets have a counter that only grows, so it shows the dataset and its last write.
const (
	restoredCounter      = 1_000_000
	oldKeys, restoreKeys = 200, 300 // without the counter
)

// restoreMode is a configuration under which restores are tested.
type restoreMode struct{ noLoss, aof, rdb bool }

func restoreModes() []restoreMode {
	return []restoreMode{
		{}, {aof: true, rdb: true}, {noLoss: true, rdb: true}, {noLoss: true, aof: true},
		{rdb: true}, {aof: true}, {noLoss: true}, {noLoss: true, aof: true, rdb: true},
	}
}

// prepareRestore writes the old dataset, and makes saving and loading take 1 ms per key.
func (c *cluster) prepareRestore(mode restoreMode) {
	if mode.aof {
		c.enableAOFAlways()
	}
	if mode.rdb {
		c.configureAll("save", "3600 1")
	}
	pairs := []any{"MSET", "counter", 0}
	for i := range oldKeys {
		pairs = append(pairs, fmt.Sprint("old", i), i)
	}
	c.command(c.currentMaster(), "FLUSHALL")
	c.command(c.currentMaster(), pairs...)
	if mode.noLoss {
		c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
	}
	c.settle()
	c.configureAll("key-load-delay", "1000")
	c.configureAll("rdb-key-save-delay", "1000")
}

// restore replaces the dataset of the master at addr.
func (c *cluster) restore(addr string) error {
	var file bytes.Buffer
	w := rdb.NewWriter(&file, rdb.Options{})
	w.Header()
	c.must(w.End())
	upload := resp.AppendCommandString(file.Bytes(), "SET", "counter", fmt.Sprint(restoredCounter))
	for i := range restoreKeys {
		upload = resp.AppendCommandString(upload, "SET", fmt.Sprint("new", i), "1")
	}
	tool := &testClient{host: c.net.Host(observerIP)}
	defer tool.drop(addr)
	for _, args := range [][]any{{"DATASET", "BEGIN"}, {"DATASET", "APPEND", upload},
		{"DATASET", "COMMIT", len(upload), int64(crc32.Checksum(upload, crc32.MakeTable(crc32.Castagnoli)))}} {
		if _, err := tool.doWithin(context.Background(), settleTime, addr, args...); err != nil {
			return err
		}
	}
	return nil
}

// wantWholeDataset checks that every server has exactly the dataset that the counter belongs to.
func (c *cluster) wantWholeDataset(counter int) {
	c.t.Helper()
	c.wantCounter(counter)
	want := [2]int{oldKeys, 0}
	if counter >= restoredCounter {
		want = [2]int{0, restoreKeys}
	}
	for _, n := range c.nodes {
		all := c.command(n.addr(), "KEYS", "*")
		if got := [2]int{strings.Count(all, "old"), strings.Count(all, "new")}; got != want {
			c.t.Errorf("%s has the counter %d, %d old keys and %d new keys", n.name, counter, got[0], got[1])
		}
	}
}

// The sentinels record a restore once and report no loss. The restored data survives a failover and a
// restart of all servers.
func TestRestore(t *testing.T) {
	for _, mode := range restoreModes()[:4] {
		runParallel(t, fmt.Sprintf("%+v", mode), func(t *testing.T) {
			withIdleCluster(t, *firstSeed, func(c *cluster) {
				c.prepareRestore(mode)
				members := func() []string {
					m, _ := c.master(c.sentinels[0])
					return slices.Sorted(strings.FieldsFuncSeq(m["no-loss-copies"], func(r rune) bool { return r == ',' || r == ' ' }))
				}
				before := members()
				c.configureAll("no-loss-timeout", "200") // shorter than the full syncs
				c.must(c.restore(c.nodes[0].addr()))
				if mode.noLoss && !strings.Contains(c.command(c.nodes[0].addr(), "INFO", "replication"), "state=online") {
					t.Error("the restore was acknowledged before a replica had it")
				}
				counter := c.incrAbove(restoredCounter)
				c.wantWholeDataset(counter)
				time.Sleep(3 * time.Second)
				records, err := c.records(c.sentinels[0])
				if err != nil || len(records) != 1 || records[0]["outcome"].Text() != "restored" || !slices.Equal(c.losses(), []int64{0}) {
					t.Errorf("history: %v, %v", records, err)
				}
				if why := c.command(c.sentinels[1].addr(), "SENTINEL", "WHY", "m"); strings.Contains(why, "lost") {
					t.Errorf("SENTINEL WHY: %s", why)
				}
				if after := members(); mode.noLoss && (len(after) != 3 || !slices.Equal(after, before)) {
					t.Errorf("the in-sync set changed from %s to %s", before, after)
				}
				for i, n := range c.nodes {
					if got := len(n.rescueFiles()); got != max(1-i, 0) || !strings.Contains(c.sentinels[i].log.String(), "+data-accepted") {
						t.Errorf("%s has %d rescue files, or its sentinel did not publish +data-accepted", n.name, got)
					}
				}
				c.nodes[0].crash()
				c.await(settleTime, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
				counter = c.incrAbove(counter)
				c.nodes[0].start("")
				c.wantWholeDataset(counter)
				for _, n := range c.nodes {
					n.kill()
				}
				for _, n := range c.nodes {
					n.start("")
				}
				c.wantWholeDataset(c.incrAbove(counter))
			})
		})
	}
}

// Whenever the master crashes during a restore or the full syncs that follow, the replica set recovers
// by itself with the old dataset or the new one. It keeps every write that the replicas acknowledged.
func TestMasterCrashDuringRestore(t *testing.T) {
	eachSeed(t, *restoreSeeds, func(t *testing.T, seed uint64) {
		r, mode := rand.New(rand.NewPCG(seed, 9)), restoreModes()[seed%8]
		withIdleCluster(t, seed, func(c *cluster) {
			c.prepareRestore(mode)
			master := c.nodes[0]
			var clients sync.WaitGroup
			var acked int
			var restoreErr error
			ctx, stop := context.WithCancel(c.ctx)
			clients.Go(func() { acked = c.incrUntil(ctx, master.addr(), mode) })
			clients.Go(func() { restoreErr = c.restore(master.addr()) })
			time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
			master.crash()
			stop()
			if r.IntN(2) == 0 {
				master.start("")
			}
			if clients.Wait(); restoreErr == nil && mode.noLoss {
				acked = max(acked, restoredCounter)
			}
			counter := c.incrAbove(acked)
			if master.proc == nil {
				master.start("")
			}
			c.wantWholeDataset(counter)
		})
	})
}

// incrAbove increments the counter, checks that it had at least the acknowledged value, and returns it.
func (c *cluster) incrAbove(acked int) int {
	c.t.Helper()
	counter := c.incrCounter()
	if counter <= acked {
		c.t.Errorf("the counter is %d after an increment, but %d was acknowledged", counter, acked)
	}
	return counter
}

// incrUntil increments the counter at addr until ctx ends. It returns the last value that a failover
// must not lose.
func (c *cluster) incrUntil(ctx context.Context, addr string, mode restoreMode) (acked int) {
	app := &testClient{host: c.net.Host(observerIP)}
	defer app.drop(addr)
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		v, err := app.doWithin(ctx, settleTime, addr, "INCR", "counter")
		if err == nil && !mode.noLoss {
			if replicas, _ := app.doWithin(ctx, settleTime, addr, "WAIT", 2, 0); replicas.Int < 2 {
				continue
			}
		}
		if err == nil {
			acked = int(v.Int)
		}
	}
	return acked
}
