package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Cases of the snapshot suite.
const (
	toDisk    = "bgsave"
	toReplica = "slow-replica"
)

const (
	// snapshotRate is the request rate during a snapshot, per second.
	snapshotRate = 15_000
	// slowReplica is the read rate of the slow replica, in bytes per second.
	slowReplica = 10_000_000
)

func snapshotSuite() suite {
	return suite{
		name: "snapshot", title: "Snapshot under load", run: runSnapshot, report: reportSnapshot,
		cases: func(*options) []benchCase {
			return []benchCase{{toDisk, "BGSAVE"}, {toReplica, "full sync at 10 MB/s"}}
		},
	}
}

func unexpectedSize(n int64, err error) error {
	return errors.Join(err, fmt.Errorf("the server holds %d keys", n))
}

func runSnapshot(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		if len(b.pendingCases(pair, vedetteSide))+len(b.pendingCases(pair, redisSide)) == 0 {
			continue
		}
		for _, side := range sides(pair) {
			if err := snapshotSide(ctx, b, pair, side); err != nil {
				return err
			}
		}
	}
	return nil
}

// snapshotSide runs one repetition (pair) of the snapshot cases on one implementation (side). It uses a
// new server, so that every run starts with the memory layout of freshly loaded data.
func snapshotSide(ctx context.Context, b *bench, pair int, side string) error {
	todo := b.pendingCases(pair, side)
	if len(todo) == 0 {
		return nil
	}
	p, err := b.startServer(ctx, side, "--repl-diskless-sync-delay", "0")
	if err != nil {
		return err
	}
	defer p.Kill()
	data := smallKeys(b.quick)
	if err := data.load(ctx, p.Addr()); err != nil {
		return err
	}
	time.Sleep(settleTime(b.quick))
	base, err := p.rss()
	if err != nil {
		return err
	}
	for _, c := range todo {
		f, err := snapshotUnderLoad(ctx, p, data, base, c.name)
		if err != nil {
			return err
		}
		if err := b.journal.add(c.name, side, pair, f); err != nil {
			return err
		}
	}
	return nil
}

// snapshotUnderLoad takes a snapshot under steady traffic, and measures latency and memory before and
// during it.
func snapshotUnderLoad(ctx context.Context, p *process, data dataset, base float64, kind string) (metrics, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	traffic := &openLoopLoad{rate: snapshotRate, data: data}
	ended := make(chan error, 1)
	go func() { ended <- traffic.run(ctx, p.Addr()) }()
	time.Sleep(time.Second) // warm up connections and caches
	baselineStart := time.Now()
	time.Sleep(4 * time.Second)
	before, err := p.rss()
	if err != nil {
		return nil, err
	}
	peak := p.watchRSS(ctx)
	begin := time.Now()
	if err := takeSnapshot(ctx, p, kind); err != nil {
		return nil, err
	}
	end := time.Now()
	highest := peak()
	time.Sleep(200 * time.Millisecond) // collect the replies still in flight
	stop()
	if err := <-ended; err != nil {
		return nil, fmt.Errorf("traffic: %w", err)
	}
	copied, err := p.cowSize(kind)
	if err != nil {
		return nil, err
	}
	baseline, busy := traffic.latenciesBetween(baselineStart, begin), traffic.latenciesBetween(begin, end)
	return metrics{
		"snapshot_s":    end.Sub(begin).Seconds(),
		"extra_mb":      (highest - before + copied) / megabyte,
		"extra_percent": 100 * (max(highest-base, 0) + copied) / base,
		"p99_ms":        quantile(busy, 0.99),
		"p999_ms":       quantile(busy, 0.999),
		"worst_ms":      slices.Max(busy),
		"calm_p999_ms":  quantile(baseline, 0.999),
		"calm_worst_ms": slices.Max(baseline),
		"requests":      float64(len(busy)),
	}, nil
}

// takeSnapshot triggers a snapshot of the given kind and waits for it to finish.
func takeSnapshot(ctx context.Context, p *process, kind string) error {
	switch kind {
	case toReplica:
		_, err := discardSync(ctx, p.Addr(), slowReplica)
		return err
	case aofRewriting:
		return rewriteAOF(ctx, p)
	}
	c := p.client()
	defer c.Close()
	if err := c.BgSave(ctx).Err(); err != nil {
		return err
	}
	return p.Until(ctx, 5*time.Minute, func() error {
		running, err := infoField(ctx, c, "persistence", "rdb_bgsave_in_progress")
		if err == nil && running != 0 {
			return errors.New("snapshot still in progress")
		}
		return err
	})
}

// watchRSS starts sampling the RSS of p. The returned function stops sampling and returns the peak.
func (p *process) watchRSS(ctx context.Context) func() float64 {
	ctx, stop := context.WithCancel(ctx)
	highest := make(chan float64, 1)
	go func() {
		peak := 0.0
		for ctx.Err() == nil {
			if now, err := p.rss(); err == nil {
				peak = max(peak, now)
			}
			select {
			case <-ctx.Done():
			case <-time.After(20 * time.Millisecond):
			}
		}
		highest <- peak
	}()
	return func() float64 {
		stop()
		return <-highest
	}
}

// cowSize returns the copy-on-write bytes of the last forked child, as reported by INFO. A server that
// does not fork reports 0.
func (p *process) cowSize(kind string) (float64, error) {
	c := p.client()
	defer c.Close()
	field := "rdb_last_cow_size"
	if kind == aofRewriting {
		field = "aof_last_cow_size"
	}
	return infoField(context.Background(), c, "persistence", field)
}

func reportSnapshot(t *table, j *journal, cases []benchCase) {
	t.head = []string{"snapshot", "Vedette", "Redis", "ratio"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		for _, row := range []struct {
			metric, title string
			digits        int
		}{
			{"snapshot_s", "duration, s", 1},
			{"extra_mb", "extra memory, MiB", 1},
			{"extra_percent", "extra memory, % of RSS 30 s after loading", 1},
			{"p999_ms", "p99.9, ms", 1},
			{"worst_ms", "max latency, ms", 1},
			{"calm_p999_ms", "baseline p99.9, ms", 1},
			{"calm_worst_ms", "baseline max latency, ms", 1},
		} {
			t.compare(j, c.name, row.metric, c.title+": "+row.title, row.digits)
		}
	}
	t.note("Half SET, half GET, on random keys at a fixed rate over eight connections. Latency counts from the scheduled send time; baselines precede the snapshot. Extra memory is peak RSS minus prior RSS, plus `rdb_last_cow_size` for Redis.")
}
