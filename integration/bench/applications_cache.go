package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

const (
	largeCacheKeys       = 2_000_000
	largeCacheValueBytes = 1000
	largeCacheRate       = 5000 // requests per second, well below what either side can serve
	largeCacheConns      = 50
	largeCacheTime       = 8 * time.Second // of a run without a rewrite
	// afterRewrite extends a run over the deletion of the old files.
	afterRewrite = 2 * time.Second
)

func (b *bench) largeCache() dataset {
	return dataset{b.scaledCount(largeCacheKeys), largeCacheValueBytes}
}

// compareLargeCaches loads the dataset once per side, unless all results are stored already.
func (b *bench) compareLargeCaches(ctx context.Context, sets map[string]*loopback.Set) error {
	var pending []benchCase
	for _, side := range sides(0) {
		pending = append(pending, b.pendingCases(b.pairs-1, side)...)
	}
	if !containsCase(pending, steadyCase) && !containsCase(pending, rewriteCase) {
		return nil
	}
	for _, side := range sides(0) {
		began := time.Now()
		if err := b.loadLargeCache(ctx, side, sets[side]); err != nil {
			return fmt.Errorf("load the cache with %s: %w", side, err)
		}
		fmt.Fprintf(os.Stderr, "# loading %s took %v\n", side, time.Since(began).Round(time.Second))
	}
	syscall.Sync()
	if err := b.compareWorkload(ctx, sets, steadyCase, b.measureSteadyCache); err != nil {
		return err
	}
	return b.compareWorkload(ctx, sets, rewriteCase, b.measureRewritingCache)
}

func (b *bench) loadLargeCache(ctx context.Context, side string, set *loopback.Set) error {
	load := func() error {
		if err := b.largeCache().loadWithPassword(ctx, endpointOf(set).Addr(), set.Password()); err != nil {
			return err
		}
		return awaitQuiet(ctx, set)
	}
	if side == vedetteSide {
		return load()
	}
	// Redis would fsync after every few kilobytes that it reads, which takes minutes.
	if err := setFsyncPolicy(ctx, set, "everysec"); err != nil {
		return err
	}
	return cmp.Or(load(), setFsyncPolicy(ctx, set, "always"))
}

func setFsyncPolicy(ctx context.Context, set *loopback.Set, policy string) error {
	operator := admin.Open(set.Admin)
	defer operator.Close()
	for _, p := range set.Servers {
		if _, err := operator.Data(ctx, p.Addr(), "CONFIG", "SET", "appendfsync", policy); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) measureSteadyCache(ctx context.Context, set *loopback.Set) (metrics, error) {
	return b.measureLatencies(ctx, set, func(ctx context.Context) error { return sleep(ctx, b.scaled(largeCacheTime)) })
}

func (b *bench) measureRewritingCache(ctx context.Context, set *loopback.Set) (metrics, error) {
	master, err := set.Master(ctx)
	if err != nil {
		return nil, err
	}
	var took time.Duration
	m, err := b.measureLatencies(ctx, set, func(ctx context.Context) error {
		began := time.Now()
		if err := rewriteAOF(ctx, set, master); err != nil {
			return err
		}
		took = time.Since(began)
		return sleep(ctx, b.scaled(afterRewrite))
	})
	if err != nil {
		return nil, err
	}
	m["rewrite_s"] = took.Seconds()
	return m, nil
}

// measureLatencies sends the cache's requests for as long as during runs.
func (b *bench) measureLatencies(ctx context.Context, set *loopback.Set, during func(context.Context) error) (metrics, error) {
	l := openLoop{rate: largeCacheRate, conns: largeCacheConns, data: b.largeCache()}
	ms, err := l.run(ctx, endpointOf(set).Addr(), set.Password(), during)
	if err != nil {
		return nil, err
	}
	return metrics{"p50_ms": median(ms), "p99_ms": quantile(ms, 0.99), "p999_ms": quantile(ms, 0.999), "max_ms": quantile(ms, 1)}, nil
}

// rewriteAOF rewrites the AOF of one server, and waits until it has finished.
func rewriteAOF(ctx context.Context, set *loopback.Set, server int) error {
	operator, addr := admin.Open(set.Admin), set.Servers[server].Addr()
	defer operator.Close()
	if _, err := operator.Data(ctx, addr, "BGREWRITEAOF"); err != nil {
		return err
	}
	for sleep(ctx, 100*time.Millisecond) == nil {
		v, err := operator.Data(ctx, addr, "INFO", "persistence")
		if err != nil {
			return err
		}
		if savingPattern.MatchString(v.Text()) {
			continue
		}
		if status := info.Map(v.Text())["aof_last_bgrewrite_status"]; status != "ok" {
			return fmt.Errorf("the AOF rewrite ended with status %q", status)
		}
		return nil
	}
	return ctx.Err()
}
