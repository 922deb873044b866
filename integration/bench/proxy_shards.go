package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

func proxyShardsSuite() suite {
	return suite{name: "proxyshards", title: "Shards behind the proxy", run: runProxyShards, report: reportProxyShards, cases: proxyShardsCases}
}

func proxyShardsCases(*options) []benchCase {
	return []benchCase{{"1", "1 shard"}, {"3", "3 shards"}, {"10", "10 shards"}}
}

func runProxyShards(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, c := range proxyShardsCases(nil) {
			if !b.includes(c.name) || b.journal.has(c.name, vedetteSide, pair) {
				continue
			}
			config := b.referenceConfig(vedetteSide)
			config.Shards, _ = strconv.Atoi(c.name)
			m, err := b.measureShards(ctx, config)
			if err == nil {
				err = b.journal.add(c.name, vedetteSide, pair, m)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", c.title, err)
			}
		}
	}
	return nil
}

func (b *bench) measureShards(ctx context.Context, config loopback.Config) (metrics, error) {
	set, err := loopback.Start(ctx, config)
	if err != nil {
		return nil, err
	}
	defer set.Close()
	const clients = 50
	m, period, value := metrics{}, 5*time.Second, strings.Repeat("x", 100)
	if b.quick {
		period = time.Second
	}
	db := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{set.Proxy.Addr()}, Password: set.Password(), PoolSize: clients, ReadTimeout: time.Minute})
	defer db.Close()
	time.Sleep(period / 2)
	idle := measureIdleCPU(m, period, map[string][]*child.Process{"proxy_cpu": {set.Proxy}, "sentinel_cpu": set.Sentinels, "server_cpu": set.Servers})
	write := func(key string) error { return db.Set(ctx, key, value, 0).Err() }
	err = errors.Join(idle, measureRate(metrics{}, "warm-up", clients, period/2, write), measureRate(m, "set", clients, period, write),
		measureRate(m, "get", clients, period, func(key string) error { return db.Get(ctx, key).Err() }))
	if err != nil {
		return nil, err
	}
	// The masters of a third of the shards fail, as on one of three hosts.
	for _, fault := range []string{"crash", "freeze"} {
		if m[fault], err = measureShardPause(ctx, set, db, fault == "freeze"); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// measureIdleCPU records the mean CPU usage of each group of processes, in percent of a core.
func measureIdleCPU(m metrics, period time.Duration, groups map[string][]*child.Process) (err error) {
	sample := func(sign float64) {
		for name, group := range groups {
			for _, p := range group {
				used, failure := (&process{p}).cpu()
				m[name], err = m[name]+sign*100*used.Seconds()/period.Seconds()/float64(len(group)), errors.Join(err, failure)
			}
		}
	}
	sample(-1)
	time.Sleep(period)
	sample(1)
	return err
}

// measureRate records the requests per second of concurrent clients with random keys.
func measureRate(m metrics, name string, clients int, period time.Duration, request func(key string) error) error {
	var done atomic.Int64
	var running sync.WaitGroup
	began, errs := time.Now(), make([]error, clients)
	for i := range clients {
		running.Go(func() {
			for ; errs[i] == nil && time.Since(began) < period; done.Add(1) {
				if err := request(strconv.Itoa(rand.IntN(10_000))); !errors.Is(err, redis.Nil) {
					errs[i] = err
				}
			}
		})
	}
	running.Wait()
	m[name] = float64(done.Load()) / time.Since(began).Seconds()
	return errors.Join(errs...)
}

// measureShardPause returns the milliseconds from a fault until all shards have acknowledged a write.
func measureShardPause(ctx context.Context, set *loopback.Set, db *redis.ClusterClient, freeze bool) (float64, error) {
	if _, err := set.WaitReady(ctx); err != nil {
		return 0, err
	}
	time.Sleep(3 * time.Second) // so that the sentinels get heartbeats from all servers
	var failed []*child.Process
	for shard := 0; shard < set.Shards(); shard += loopback.Members {
		i, err := set.MasterOf(ctx, shard)
		if err != nil {
			return 0, err
		}
		failed = append(failed, set.Servers[i])
	}
	writes, began := db.Pipeline(), time.Now()
	for i := range 200 {
		writes.Incr(ctx, fmt.Sprint("pause", i))
	}
	for _, p := range failed {
		if !freeze {
			p.Kill()
		} else if err := p.Freeze(); err != nil {
			return 0, err
		}
	}
	_, err := writes.Exec(ctx)
	pause := time.Since(began)
	for _, p := range failed {
		p.Kill()
		err = errors.Join(err, p.Start())
	}
	return pause.Seconds() * 1000, err
}

func reportProxyShards(t *table, j *journal, cases []benchCase) {
	t.head = []string{"", "SET/s", "GET/s", "crash: pause, ms", "freeze: pause, ms", "idle CPU, %: proxy", "each sentinel", "each server"}
	for _, c := range cases {
		column := func(metric string, digits int) string {
			return formatRange(j.values(c.name, vedetteSide, metric), digits)
		}
		if len(j.values(c.name, vedetteSide, "set")) > 0 {
			t.row(c.title, column("set", 0), column("get", 0), column("crash", 0), column("freeze", 0), column("proxy_cpu", 1), column("sentinel_cpu", 1), column("server_cpu", 1))
		}
	}
}
