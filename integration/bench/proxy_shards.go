package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// The proxyshards suite compares the sharded reference deployment with Redis Cluster. Only one side runs
// at a time, because idle shards use enough CPU time to slow the other side.

const (
	shardConns = 60 // a multiple of each number of shards
	// shardLoadTime is long, because redis-benchmark --cluster notices the end of a run only every 250 ms.
	shardLoadTime = 3 * time.Second
	// shardIdleTime is the least time that a cluster has idled when its memory is measured.
	shardIdleTime = 20 * time.Second
	nodeTimeout   = 15 * time.Second // the default cluster-node-timeout
	// shardIdleInterval is the period in which a node of Redis Cluster pings all others.
	shardIdleInterval = nodeTimeout / 2
)

func shardCounts() []int { return []int{3, 10} }

func shardLoadCase(shards int) string { return fmt.Sprint("load-", shards) }
func shardIdleCase(shards int) string { return fmt.Sprint("idle-", shards) }

func proxyShardsSuite() suite {
	return suite{name: "proxyshards", title: "Shards behind the proxy", run: runProxyShards, report: reportProxyShards, cases: proxyShardsCases}
}

func proxyShardsCases(*options) (cases []benchCase) {
	for _, n := range shardCounts() {
		title := plural.Count(n, "shard")
		cases = append(cases, benchCase{shardLoadCase(n), title}, benchCase{shardIdleCase(n), title + ", idle"})
	}
	return cases
}

func runProxyShards(ctx context.Context, b *bench) error {
	for _, n := range shardCounts() {
		for _, side := range sides(0) {
			if err := b.recordIdleShards(ctx, side, n); err != nil {
				return err
			}
		}
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				if err := b.record(shardLoadCase(n), side, pair, func() (metrics, error) { return b.measureShards(ctx, side, n) }); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// cluster is the sharded deployment of one side.
type cluster struct {
	endpoint                   // of the first shard: redis-benchmark mistakes the proxy's entry port for a node
	processes []*child.Process // all, including sentinels and the proxy
	set       *loopback.Set    // nil for Redis
}

func (b *bench) startShards(ctx context.Context, side string, shards int) (cluster, error) {
	if side == redisSide {
		return b.startRedisCluster(ctx, shards)
	}
	config := b.referenceConfig(side)
	config.Shards = shards
	set, err := b.startReference(ctx, config)
	if err != nil {
		return cluster{}, err
	}
	firstShard := *set.Proxy
	firstShard.Port = set.ProxyPortOf(0)
	return cluster{endpoint{process: &process{&firstShard}, password: set.Password(), stop: set.Close}, set.Processes(), set}, nil
}

// startRedisCluster bootstraps with a short cluster-node-timeout, which speeds up gossip, and then sets the default.
func (b *bench) startRedisCluster(ctx context.Context, shards int) (cluster, error) {
	c, err := loopback.StartCluster(ctx, loopback.ClusterConfig{Dir: b.dir, Ports: b.ports, Masters: shards, Timeout: 2 * time.Second,
		Nodes: slices.Repeat([]string{b.redis}, shards*loopback.Members), ExtraArgs: []string{"--appendonly", "yes", "--appendfsync", "always"}})
	if err != nil {
		return cluster{}, err
	}
	for _, p := range c.Nodes {
		node := (&process{p}).client()
		err := node.ConfigSet(ctx, "cluster-node-timeout", fmt.Sprint(nodeTimeout.Milliseconds())).Err()
		node.Close()
		if err != nil {
			c.Close()
			return cluster{}, err
		}
	}
	return cluster{endpoint: endpoint{process: &process{c.Nodes[0]}, stop: c.Close}, processes: c.Nodes}, nil
}

// recordIdleShards samples one empty cluster over consecutive intervals, one for each pair.
func (b *bench) recordIdleShards(ctx context.Context, side string, shards int) error {
	name := shardIdleCase(shards)
	if !b.includes(name) || b.journal.has(name, side, b.pairs-1) {
		return nil
	}
	c, err := b.startShards(ctx, side, shards)
	if err != nil {
		return fmt.Errorf("%s with %s: %w", name, side, err)
	}
	defer c.stop()
	if err := sleep(ctx, b.scaled(shardIdleTime-shardIdleInterval)); err != nil {
		return err
	}
	for pair := range b.pairs {
		if err := b.record(name, side, pair, func() (metrics, error) { return c.measureIdle(ctx, b.scaled(shardIdleInterval)) }); err != nil {
			return err
		}
	}
	return nil
}

// measureIdle returns the CPU usage of all processes during an interval, and their memory at its end.
func (c cluster) measureIdle(ctx context.Context, interval time.Duration) (metrics, error) {
	before, err := c.total((*process).cpuSeconds)
	if err = cmp.Or(err, sleep(ctx, interval)); err != nil {
		return nil, err
	}
	after, err1 := c.total((*process).cpuSeconds)
	pss, err2 := c.total((*process).pss)
	return metrics{"cpu_percent": 100 * (after - before) / interval.Seconds(), "pss_mb": pss / megabyte}, cmp.Or(err1, err2)
}

func (c cluster) total(read func(*process) (float64, error)) (sum float64, err error) {
	for _, p := range c.processes {
		v, err := read(&process{p})
		if err != nil {
			return 0, err
		}
		sum += v
	}
	return sum, nil
}

// measureShards measures the throughput of a new cluster, and then Vedette's pauses.
func (b *bench) measureShards(ctx context.Context, side string, shards int) (metrics, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*siteTimeout)
	defer cancel()
	c, err := b.startShards(ctx, side, shards)
	if err != nil {
		return nil, err
	}
	defer c.stop()
	m, step := metrics{}, 200*shardConns
	if b.quick {
		step /= 10
	}
	for _, command := range []string{"set", "get"} {
		// There are few keys, so that SET writes those that GET reads.
		args := append(c.args(), "--cluster", "-c", strconv.Itoa(shardConns), "-t", command, "-d", "100", "-r", "1000")
		result, err := runFor(b.scaled(shardLoadTime), step, func(n int) (metrics, error) { return c.benchmark(ctx, n, args...) })
		if err != nil {
			return nil, err
		}
		m[command+"_rps"] = result["rps"]
	}
	if c.set == nil {
		return m, nil
	}
	db := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{c.set.Proxy.Addr()}, Password: c.password, ReadTimeout: time.Minute})
	defer db.Close()
	if m["crash_ms"], err = measureShardPause(ctx, c.set, db, false); err != nil {
		return nil, err
	}
	if _, err := c.set.WaitReady(ctx); err != nil {
		return nil, err
	}
	time.Sleep(3 * time.Second) // so that the sentinels get heartbeats from the restarted servers
	m["freeze_ms"], err = measureShardPause(ctx, c.set, db, true)
	return m, err
}

// writeToAllShards sends one pipeline with enough keys to reach every shard.
func writeToAllShards(ctx context.Context, db *redis.ClusterClient) error {
	writes := db.Pipeline()
	for i := range 200 {
		writes.Incr(ctx, fmt.Sprint("pause", i))
	}
	_, err := writes.Exec(ctx)
	return err
}

// measureShardPause returns the milliseconds from a fault until all shards have acknowledged a write. The
// masters of a third of the shards fail, as on one of three hosts.
func measureShardPause(ctx context.Context, set *loopback.Set, db *redis.ClusterClient, freeze bool) (float64, error) {
	if _, err := set.WaitReady(ctx); err != nil {
		return 0, err
	}
	if err := writeToAllShards(ctx, db); err != nil { // opens the connections
		return 0, err
	}
	var failed []*child.Process
	for shard := 0; shard < set.Shards(); shard += loopback.Members {
		i, err := set.MasterOf(ctx, shard)
		if err != nil {
			return 0, err
		}
		failed = append(failed, set.Servers[i])
	}
	began := time.Now()
	for _, p := range failed {
		if !freeze {
			p.Kill()
		} else if err := p.Freeze(); err != nil {
			return 0, err
		}
	}
	err := writeToAllShards(ctx, db)
	pause := time.Since(began)
	for _, p := range failed {
		p.Kill()
		err = errors.Join(err, p.Start())
	}
	return milliseconds(pause), err
}

func reportProxyShards(t *table, j *journal, _ []benchCase) {
	t.head = []string{"measurement", "Vedette", "Redis Cluster", "ratio"}
	for _, n := range shardCounts() {
		title := plural.Count(n, "shard") + ": "
		if name := shardLoadCase(n); j.pairs(name) > 0 {
			t.compare(j, name, "set_rps", title+"SET 100 B, requests/s", 0)
			t.compare(j, name, "get_rps", title+"GET 100 B, requests/s", 0)
			t.row(title+"pause when masters are killed, ms", formatRange(j.values(name, vedetteSide, "crash_ms"), 0), "–", "–")
			t.row(title+"pause when masters freeze, ms", formatRange(j.values(name, vedetteSide, "freeze_ms"), 0), "–", "–")
		}
		if name := shardIdleCase(n); j.pairs(name) > 0 {
			t.compare(j, name, "cpu_percent", title+"idle CPU, % of a core", 1)
			t.compare(j, name, "pss_mb", title+"memory when empty (PSS), MiB", 0)
		}
	}
	t.note("Each shard has three copies. Vedette is the sharded reference deployment, reached through a local proxy. "+
		"Redis has `appendfsync always` and asynchronous replicas, but no TLS, password, proxy or sentinels. "+
		"All processes share one host, and only one side runs at a time. The load is `redis-benchmark --cluster -c %d`. "+
		"A pause (median and range) lasts from the failure of every third master until all shards have acknowledged a write.", shardConns)
	t.note("CPU and memory are totals of all processes. Their pairs are consecutive intervals of %v in one deployment per side, "+
		"and the first ends after %v of idling.", shardIdleInterval, shardIdleTime)
}
