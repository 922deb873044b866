package main

import (
	"context"

	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// The cache suite compares a set with `kind: cache`, behind its local proxy, with asynchronous Redis.

func cacheLoads() []durableLoad {
	return []durableLoad{{benchCase{"cache-set", "SET"}, runSets}, {benchCase{"cache-mix", "Nine GETs to one SET"}, runMix}}
}

func cacheSuite() suite {
	return suite{
		name: "cache", title: "Cache", report: reportCache,
		run: func(ctx context.Context, b *bench) error {
			return b.compareEndpoints(ctx, cacheLoads(), []string{redisSide, vedetteSide}, b.startCache)
		},
		cases: func(*options) (cases []benchCase) {
			for _, l := range cacheLoads() {
				cases = append(cases, l.benchCase)
			}
			return cases
		},
	}
}

func (b *bench) cacheConfig() loopback.Config {
	c, cache := b.referenceConfig(withoutTLS), reference.Deployment{Cache: true}
	c.Without |= reference.AOF | reference.NoLoss
	for _, s := range cache.ServerSettings() {
		c.ServerLines = append(c.ServerLines, s.Directive())
	}
	for _, s := range cache.MasterSettings() {
		c.SentinelLines = append(c.SentinelLines, "sentinel "+s.Name+" "+c.Name+" "+s.Value)
	}
	return c
}

func (b *bench) startCache(ctx context.Context, side string) (endpoint, error) {
	if side == redisSide {
		return b.startDurable(ctx, side)
	}
	set, err := b.startReference(ctx, b.cacheConfig())
	if err != nil {
		return endpoint{}, err
	}
	return endpointOf(set), nil
}

func reportCache(t *table, j *journal, _ []benchCase) {
	t.head = []string{"measurement", "Vedette", "Redis", "ratio"}
	for _, l := range cacheLoads() {
		if j.pairs(l.name) > 0 {
			t.compare(j, l.name, "rps", l.title+": requests/s", 0)
		}
	}
	t.note("50 connections without pipelining. Both sides have two asynchronous replicas and three sentinels, and neither TLS nor persistence. " +
		"Only Vedette's clients go through a proxy. All processes and the clients share one host.")
}
