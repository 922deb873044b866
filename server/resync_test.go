package server

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/server/config"
)

// A former master rewinds over messages, also after a crash. Its AOF then has the new history and the right databases.
func TestRewindOverMessages(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			startFrom := func(files string) *testServer {
				n := start(t, func(c *config.Config) {
					c.AppendOnly, c.AppendFsync = true, config.FsyncAlways
					mustSucceed(t, os.CopyFS(c.Dir, os.DirFS(files)))
				})
				time.Sleep(time.Second)
				n.want("REPLICAOF GUARD "+n.info("master_replid"), "OK")
				return n
			}
			old, next := startFrom(t.TempDir()), startFrom(t.TempDir())
			next.replicaOf(old)
			old.do("SELECT 2")
			old.want("INCR a", "1")
			next.waitInSync(old)
			next.want("REPLICAOF NO ONE", "OK")
			for _, line := range []string{"SELECT 3", "MULTI", "PUBLISH c m", "SPUBLISH c m", "EXEC"} {
				old.do(line)
			}
			if time.Sleep(time.Second); crashes {
				old = startFrom(old.dir)
			}
			old.replicaOf(next)
			next.do("SELECT 2")
			next.want("INCR a", "2")
			next.want("WAIT 1 1000", "1")
			time.Sleep(time.Second)
			restarted := startFrom(old.dir)
			restarted.do("SELECT 2")
			restarted.want("GET a", "2")
			got, want := lineage.Parse(restarted.info(lineage.InfoField)), lineage.Parse(next.info(lineage.InfoField))
			if lineage.Compare(got, want) != lineage.Same || next.info("sync_full") != "0" {
				t.Errorf("lineage %v, want %v; %s full syncs", got, want, next.info("sync_full"))
			}
		})
	}
}

// After a rewind, WAITAOF must not take the offsets of the abandoned bytes for durable.
func TestRewindLowersTheDurableOffset(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start starter) {
		old, next := start(t, func(c *config.Config) { c.AppendOnly = true }), start(t, nil)
		time.Sleep(time.Second)
		next.replicaOf(old)
		old.want("SET a 1", "OK")
		next.waitInSync(old)
		next.want("REPLICAOF NO ONE", "OK")
		for range 20 {
			old.do("PUBLISH c m")
		}
		time.Sleep(2 * time.Second)
		old.want("CONFIG SET appendfsync no", "OK")
		old.replicaOf(next)
		next.want("SET a 2", "OK")
		began := time.Now()
		if got := next.do("WAITAOF 0 1 500"); time.Since(began) < 400*time.Millisecond || next.info("sync_full") != "0" {
			t.Errorf("WAITAOF: %s, after %s full syncs", got, next.info("sync_full"))
		}
	})
}

// Servers that crash together differ by their last writes, which only the AOF of the newer one still has.
func TestRestartedMasterSendsItsLastWrites(t *testing.T) {
	const aofOnly = `EVAL "redis.set_repl(redis.REPL_AOF) redis.call('incr','n') redis.set_repl(redis.REPL_REPLICA) redis.call('incr','m')" 0`
	for seed := range uint64(12) {
		inVirtualTime(t, func(t *testing.T, start starter) {
			startFrom := func(files string) *testServer {
				n := start(t, func(c *config.Config) {
					c.AppendOnly, c.AppendFsync, c.EnableDebugCommand = true, config.FsyncAlways, config.ActionYes
					mustSucceed(t, os.CopyFS(c.Dir, os.DirFS(files)))
				})
				time.Sleep(time.Second)
				n.want("REPLICAOF GUARD "+n.info("master_replid"), "OK")
				return n
			}
			servers, random := []*testServer{startFrom(t.TempDir()), startFrom(t.TempDir())}, rand.New(rand.NewPCG(seed, 0))
			servers[1].replicaOf(servers[0])
			write := func() {
				lines := []string{"INCR n", "RPUSH l x", "WAIT 2 1", "PUBLISH c m", "SELECT 1", "SELECT 0", `EVAL "redis.call('incr','a') redis.call('incr','b')" 0`}
				for range 15 {
					servers[0].doQuoted(lines[random.IntN(len(lines))])
				}
				servers[0].do("INCR n")
				time.Sleep(time.Second)
			}
			write()
			write()
			behind, wantFullSyncs := startFrom(servers[1-seed%2].dir), "0"
			if write(); seed%6 == 0 { // the master's AOF has other commands than its stream
				servers[0].doQuoted(aofOnly)
				wantFullSyncs = "1"
			}
			write()
			ahead := startFrom(servers[seed%2].dir)
			behind.replicaOf(ahead)
			behind.want("DEBUG DIGEST", ahead.do("DEBUG DIGEST"))
			if got := ahead.info("sync_full"); got != wantFullSyncs {
				t.Errorf("seed %d: %s full syncs, want %s", seed, got, wantFullSyncs)
			}
		})
	}
}
