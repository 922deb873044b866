package migrate_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// tags are the hash tags of the three shards, in order.
func tags() []string { return []string{"{b}", "{c}", "{a}"} }

func logs() []string { return []string{"{b}log", "{c}log", "{a}log"} }

const library = "#!lua name=lib\nredis.register_function('f', function() return %d end)"

// cluster is a Redis Cluster of three shards. Each has the keys TAG0 to TAG19, and all have a function library.
type cluster struct {
	t     *testing.T
	nodes []*harness.Process
}

func startCluster(t *testing.T, replicas int) *cluster {
	c, plan := &cluster{t: t}, shards.Plan{Replicas: replicas}
	timeout := "cluster-node-timeout 3000"
	if replicas == 0 { // nothing can fail over, and a starved node must not take the cluster down
		timeout = "cluster-node-timeout 60000"
	}
	for range 3 * (1 + replicas) {
		p := startSource(t, "cluster-enabled yes", "cluster-port "+strconv.Itoa(harness.FreePort(t)), timeout,
			"cluster-allow-replica-migration no", "repl-ping-replica-period 1")
		c.nodes, plan.Nodes = append(c.nodes, p), append(plan.Nodes, p.Addr())
	}
	harness.Must(t, shards.Create(t.Context(), plan))
	for i, tag := range tags() {
		for n := range 20 {
			want(t, c.nodes[i], fmt.Sprintf("SET %s%d %d EX 10000", tag, n, n), "OK")
		}
	}
	c.onMasters("FUNCTION", "LOAD", fmt.Sprintf(library, 1))
	return c
}

// master returns the node that serves a hash tag.
func (c *cluster) master(tag string) (master *harness.Process) {
	harness.Eventually(c.t, func() (err error) {
		for _, master = range c.nodes {
			if _, err = harness.Query(master, "EXISTS", tag); err == nil {
				break
			}
		}
		return err
	})
	return master
}

func (c *cluster) replicaOf(master *harness.Process) (replica *harness.Process) {
	harness.Eventually(c.t, func() error {
		for _, replica = range c.nodes {
			if r, _ := harness.Query(replica, "INFO"); strings.Contains(r.Text, fmt.Sprintf("master_port:%d\r\nmaster_link_status:up", master.Port)) {
				return nil
			}
		}
		return fmt.Errorf("%s has no replica", master.Addr())
	})
	return replica
}

func (c *cluster) must(p *harness.Process, args ...string) string {
	c.t.Helper()
	r, err := harness.Query(p, args...)
	harness.Must(c.t, err)
	return r.Text
}

func (c *cluster) onMasters(args ...string) {
	for _, tag := range tags() {
		c.must(c.master(tag), args...)
	}
}

// lists returns the elements of the writer's lists.
func lists(t *testing.T, server func(key string) *harness.Process) (all []string) {
	for _, key := range logs() {
		harness.Eventually(t, func() error {
			r, err := harness.Query(server(key), "LRANGE", key, "0", "-1")
			all = append(all, r.Strings()...)
			return err
		})
	}
	return all
}

// check checks that the sides took turns once, and that the target has each write that it acknowledged, once.
// With lossless, that includes the writes that the source acknowledged.
func (w *writer) check(t *testing.T, lossless bool, read func() []string) {
	t.Helper()
	acked := w.ackedBy(true)
	if lossless {
		acked = append(acked, w.ackedBy(false)...)
	}
	all := read()
	if lost := harness.Difference(acked, all); len(lost) > 0 || len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) {
		t.Errorf("the target lacks %v, or has duplicates: %v", lost, all)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	harness.Equal(t, fmt.Sprint(w.turns), "[false true]")
}

func (c *cluster) checkMoved(target *harness.Set, w *writer, lossless bool) {
	w.awaitWrites(c.t, true)
	onTarget := func() []string { return lists(c.t, func(string) *harness.Process { return masterOf(target) }) }
	w.check(c.t, lossless, onTarget)
	if lost := harness.Difference(lists(c.t, c.master), onTarget()); len(lost) > 0 {
		c.t.Errorf("the target lacks writes of the source: %v", lost)
	}
	for _, p := range c.nodes {
		harness.Eventually(c.t, func() error {
			if r, _ := harness.Query(p, "CONFIG", "GET", "min-replicas-to-write"); !slices.Contains(r.Strings(), "1000000") {
				return fmt.Errorf("%s is not fenced", p.Addr())
			}
			return nil
		})
	}
}

func TestLongMigrateCluster(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	source, target := startCluster(t, 0), harness.StartSet(t)
	w := startWriter(t, source.nodes, target.Servers, logs()...)
	run := target.StartTool("migrate", "run", source.nodes[1].Addr())
	awaitReady(target)
	for _, text := range []string{"Rollback is impossible", "clients in cluster mode must be reconfigured"} {
		if !strings.Contains(run.Out.String(), text) {
			t.Errorf("run does not say %q", text)
		}
	}
	source.onMasters("FUNCTION", "DELETE", "lib")
	source.onMasters("FUNCTION", "LOAD", fmt.Sprintf(library, 2))
	run.Kill()
	w.awaitWrites(t, false)
	target.StartTool("migrate", "run", source.nodes[1].Addr())
	target.RefusedTool("--no-rollback", "migrate", "cutover")
	t.Log(target.MustTool([]string{"The target takes writes"}, "migrate", "cutover", "--no-rollback"))
	source.checkMoved(target, w, true)
	want(t, masterOf(target), "FCALL f 0", "2")
	want(t, masterOf(target), "DBSIZE", "63")
	want(t, masterOf(target), "PERSIST {a}7", "1")
	awaitInfo(t, source.nodes[2], "sync_full:1\r")
	target.RefusedTool("impossible", "migrate", "rollback")
	target.MustTool([]string{"No migration"}, "migrate", "finish")
}

// Slot migrations, a flush and a shard that loses its data neither lose nor resurrect a key.
func TestLongMigrateChangingCluster(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	source, set := startCluster(t, 0), harness.StartSet(t)
	target, a, b := set.Servers[0], source.nodes[0], source.nodes[1]
	number := strconv.Itoa(slot.Of([]byte("{b}")))
	move := func(from, to *harness.Process, meanwhile func()) {
		source.must(to, "CLUSTER", "SETSLOT", number, "IMPORTING", source.must(from, "CLUSTER", "MYID"))
		source.must(from, "CLUSTER", "SETSLOT", number, "MIGRATING", source.must(to, "CLUSTER", "MYID"))
		r, _ := harness.Query(from, "CLUSTER", "GETKEYSINSLOT", number, "100")
		for i, key := range r.Strings() {
			if source.must(from, "MIGRATE", "127.0.0.1", strconv.Itoa(to.Port), key, "0", "5000"); i == 5 {
				meanwhile()
			}
		}
		for _, p := range []*harness.Process{to, from, source.nodes[2]} {
			source.must(p, "CLUSTER", "SETSLOT", number, "NODE", source.must(to, "CLUSTER", "MYID"))
		}
	}
	set.MustTool([]string{"0 different"}, "migrate", "run", a.Addr(), "--until", "verified")

	// There and back while nothing follows: the layout is the same, and only the streams tell.
	move(a, b, func() {})
	want(t, b, "DEL {b}0", "1")
	want(t, b, "INCR {b}1", "2")
	move(b, a, func() {})
	want(t, a, "INCR {b}1", "3")
	run := set.StartTool("migrate", "run", a.Addr())
	awaitOutput(t, run, "appeared on another shard")
	awaitOutput(t, run, "Phase: copying") // until then, the record describes the earlier copy
	want(t, target, "GET {b}1", "3")
	want(t, target, "DBSIZE", "59")
	awaitReady(set)

	source.must(b, "FUNCTION", "FLUSH")
	set.RefusedTool("different function libraries", "migrate", "cutover", "--no-rollback")
	source.must(b, "FUNCTION", "LOAD", fmt.Sprintf(library, 1))

	want(t, source.nodes[2], "FLUSHALL", "OK")
	awaitExit(t, run, 2, "--accept-shrink")
	want(t, target, "DBSIZE", "59")
	run = set.StartTool("migrate", "run", a.Addr(), "--accept-shrink")
	want(t, target, "DBSIZE", "39")
	awaitReady(set)

	var command *harness.RunningTool
	move(a, b, func() {
		command = set.StartTool("migrate", "cutover", "--no-rollback")
		awaitOutput(t, run, "slot migration is in progress")
		want(t, b, "INCR {c}1", "2") // not fenced
	})
	harness.Eventually(t, func() error { // it is refused if the new copy has begun
		if status, exited := command.Status(); !exited {
			return fmt.Errorf("still running")
		} else if status != 0 {
			command = set.StartTool("migrate", "cutover", "--no-rollback")
			return fmt.Errorf("refused")
		}
		return nil
	})
	want(t, target, "DBSIZE", "39")
	want(t, target, "INCR {b}1", "4")
	want(t, target, "INCR {c}1", "3")
}

func awaitOutput(t *testing.T, r *harness.RunningTool, text string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if !strings.Contains(r.Out.String(), text) {
			return fmt.Errorf("the output lacks %q", text)
		}
		return nil
	})
}

// Each victim is killed in each phase.
func TestLongMigrateClusterWithKills(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, victim := range []string{"driver", "source master", "source replica", "target master"} {
		t.Run(victim, func(t *testing.T) {
			harness.Parallel(t)
			source, target := startCluster(t, 1), harness.StartSet(t)
			target.Env = []string{"VEDETTE_SENTINELS=" + strings.Join(harness.Addrs(target.Sentinels), ",")}
			for _, p := range source.nodes[:3] { // a replica that is promoted must have the library
				want(t, source.replicaOf(p), "DBSIZE", "20")
			}
			w := startWriter(t, source.nodes, target.Servers, logs()...)
			driver := target.StartTool("migrate", "run", source.nodes[0].Addr())
			pass := func(phase cutover.Phase) {
				var p *harness.Process
				switch victim {
				case "source master":
					p = source.master("{b}")
					source.replicaOf(p)
				case "source replica":
					p = source.replicaOf(source.master("{c}"))
				case "target master":
					p = masterOf(target)
				}
				if awaitPhase(target, phase); p == nil {
					driver.Kill()
					driver = target.StartTool("migrate", "run", source.nodes[0].Addr())
					return
				}
				if p.Kill(); victim == "source master" && (phase == cutover.Following || phase == cutover.Open) {
					source.master("{b}") // after a failover
				}
				p.Restart()
			}
			pass(cutover.Copying)
			pass(cutover.Following)
			w.awaitWrites(t, false)
			harness.Eventually(t, func() error { // a kill may have started a new copy
				awaitReady(target)
				command := target.StartTool("migrate", "cutover", "--no-rollback")
				for {
					m, _ := harness.QueryMap(target.Sentinels[1], "SENTINEL", "MASTER", harness.MasterName)
					if cutover.Phase(m[cutover.Field]).Rank() >= cutover.Fencing.Rank() {
						return nil
					} else if status, exited := command.Status(); exited && status != 0 {
						return fmt.Errorf("%s", command.Out.String())
					}
				}
			})
			pass(cutover.Fencing)
			pass(cutover.Opening)
			pass(cutover.Open)
			want(t, source.master("{b}"), "SET {b} 1", "NOREPLICAS")
			source.checkMoved(target, w, victim != "source master")
			want(t, masterOf(target), "DBSIZE", "63")
		})
	}
}

// All types arrive through the merged snapshots and through the streams, and a manual failover needs no new copy.
func TestLongMigrateClusterTypes(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	source, target := startCluster(t, 1), harness.StartSet(t)
	for _, node := range source.nodes { // on a busy host, the large script would cause an automatic failover
		source.must(node, "CONFIG", "SET", "cluster-node-timeout", "60000")
	}
	fill := func(prefix string, elements int) {
		for _, tag := range tags() {
			source.must(source.master(tag), "EVAL", `local k = KEYS[1]
				redis.call('XGROUP', 'CREATE', k..'x', 'g', '0', 'MKSTREAM')
				for i = 1, tonumber(ARGV[1]) do
					local v = redis.sha1hex(i)
					redis.call('RPUSH', k..'l', v) redis.call('SADD', k..'s', v) redis.call('HSET', k..'h', v, i)
					redis.call('ZADD', k..'z', i, v) redis.call('XADD', k..'x', '*', 'f', v) redis.call('APPEND', k..'a', v)
				end
				redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 3, 'STREAMS', k..'x', '>')
				redis.call('BITOP', 'NOT', k..'b', k..'a') redis.call('LMPOP', 1, k..'l', 'LEFT') redis.call('EXPIRE', k..'h', 9999)`,
				"1", tag+prefix, strconv.Itoa(elements))
		}
	}
	fill("large", 10000)
	fill("small", 5)
	run := target.StartTool("migrate", "run", source.nodes[4].Addr())
	awaitReady(target)
	fill("before", 200)
	replica := source.replicaOf(source.nodes[1])
	source.must(replica, "CLUSTER", "FAILOVER")
	awaitInfo(t, replica, "role:master")
	awaitInfo(t, source.nodes[1], "role:slave")
	fill("after", 200)
	target.MustTool([]string{"The target takes writes"}, "migrate", "cutover", "--no-rollback")
	if out := run.Out.String(); strings.Contains(out, "source needs a new copy") || !strings.Contains(out, "0 different, 0 unverified") {
		t.Error(out)
	}
	want(t, masterOf(target), "DBSIZE", "144")
	want(t, masterOf(target), "XLEN {c}afterx", "200")
}
