package migrate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// startShardedTarget starts two supervised shards in no-loss mode.
func startShardedTarget(t *testing.T) (*harness.Set, *cluster) {
	c := &cluster{t: t}
	for _, p := range harness.StartCluster(t, 2, "", "--repl-diskless-sync-delay", "0", "--cluster-node-timeout", "60000").Nodes {
		node := new(harness.Process)
		node.Port = p.Port
		c.nodes = append(c.nodes, node)
	}
	set := harness.Monitor(t, c.nodes[0].Port, harness.Plain)
	harness.AwaitShards(t, set.Sentinels[0], c.nodes[0].Addr(), c.nodes[1].Addr())
	want(t, set.Sentinels[0], "SENTINEL SET "+harness.MasterName+" down-after-milliseconds 60000 no-loss yes", "OK")
	return set, c
}

// Writes survive the death of the driver and a failover of a shard.
func TestLongMigrateIntoShards(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	source := startSource(t)
	set, target := startShardedTarget(t)
	want(t, source, "MSET a 1 b 2 c 3", "OK")
	target.must(source, "FUNCTION", "LOAD", fmt.Sprintf(library, 1))
	want(t, source, "MOVE c 3", "1")
	set.RefusedTool("1 in database 3", "migrate", "run", source.Addr())
	target.must(source, "EVAL", "redis.call('SELECT', 3) redis.call('MOVE', 'c', 0)", "0")

	run := set.StartTool("migrate", "run", source.Addr())
	awaitReady(set)
	awaitOutput(t, run, "eval, mset")
	if out := target.must(set.Sentinels[0], "SENTINEL", "FACTS", harness.MasterName+"/2"); !strings.Contains(out, `"Migration":`) {
		t.Errorf("a shard does not know of the migration:\n%s", out)
	}
	w := startWriter(t, []*harness.Process{source}, target.nodes, logs()...)
	want(t, source, "MSET a 10 b 20", "OK")
	want(t, target.master("b"), "GET b", "20")
	want(t, target.master("a"), "SET a 0", "READONLY")
	set.MustTool(nil, "failover", harness.MasterName+"/2", "--yes")
	w.awaitWrites(t, false)
	run.Kill()
	want(t, source, "DEL a c", "2")
	set.StartTool("migrate", "run", source.Addr())
	set.RefusedTool("--no-rollback", "migrate", "cutover")
	set.MustTool([]string{"The target takes writes"}, "migrate", "cutover", "--no-rollback")
	w.awaitWrites(t, true)
	w.check(t, true, func() []string { return lists(t, target.master) })
	want(t, target.master("a"), "EXISTS a", "0")
	want(t, target.master("a"), "FCALL f 0", "1")
	awaitInfo(t, source, "sync_full:1\r")
	set.MustTool([]string{"No migration"}, "migrate", "finish")
}

func TestLongMigrateOtherSourcesIntoShards(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, target := startShardedTarget(t)
	migrate := func(text, command string) {
		t.Helper()
		set.MustTool([]string{text}, strings.Fields("migrate "+command)...)
	}

	own := harness.StartSet(t, harness.Plain)
	master, run := own.Servers[0], "run "+own.Sentinels[0].Addr()
	want(t, master, "FT.CREATE before SCHEMA f TEXT", "OK")
	want(t, master, "HSET a f word", "1")
	stop := keepWriting(t, master, "MGET", "x", "y")
	set.RefusedTool(`"x" and "y"`, strings.Fields("migrate "+run)...)
	stop()
	migrate("0 different", run+" --until verified")
	want(t, master, "COPY a b", "1")
	set.RefusedTool("COPY on keys of different slots", strings.Fields("migrate "+run)...)
	migrate("0 different", run+" --until verified")
	want(t, master, "FT.CREATE after SCHEMA f TEXT", "OK")
	migrate("The target takes writes", "cutover --no-rollback")
	for _, index := range []string{"before", "after"} {
		harness.Eventually(t, func() error {
			r, _ := harness.Query(target.master("a"), "FT.SEARCH", index, "word", "NOCONTENT")
			return expect(len(r.Elems) == 3, r.Raw)
		})
	}
	set.RefusedTool("lacks any write", "migrate", "rollback", "--force")
	want(t, target.master("a"), "DEL a", "READONLY")
	want(t, target.master("b"), "DEL b", "READONLY")
	migrate("No migration", "finish")

	source := startCluster(t, 0)
	run = "run --replace --until verified " + source.nodes[0].Addr()
	migrate("0 different", run+" --scan --writes-stopped")
	migrate("No migration", "abort")
	migrate("0 different", run)
	want(t, source.nodes[1], "FLUSHALL", "OK")
	set.RefusedTool("has only 0 keys, and the target has 20", strings.Fields("migrate "+run)...)
	migrate("0 different", run+" --accept-shrink")
	w := startWriter(t, source.nodes, target.nodes, logs()...)
	w.awaitWrites(t, false)
	migrate("The target takes writes", "cutover --no-rollback")
	w.awaitWrites(t, true)
	w.check(t, true, func() []string { return lists(t, target.master) })
	want(t, target.master("{a}"), "PERSIST {a}7", "1")
}
