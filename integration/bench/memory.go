package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// smallKeys returns the dataset of the memory suite: 16-byte keys with 32-byte values.
func smallKeys(quick bool) dataset {
	if quick {
		return dataset{200_000, 32}
	}
	return dataset{5_000_000, 32}
}

// settleTime returns how long to wait after loading data before measuring memory.
func settleTime(quick bool) time.Duration {
	if quick {
		return time.Second
	}
	return 30 * time.Second
}

const megabyte = 1 << 20

func memorySuite() suite {
	return suite{
		name: "memory", title: "Memory", run: runMemory, report: reportMemory,
		cases: func(*options) []benchCase {
			return []benchCase{{"small-keys", "small keys"}}
		},
	}
}

func runMemory(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			if len(b.pendingCases(pair, side)) == 0 {
				continue
			}
			f, err := measureMemory(ctx, b, side)
			if err != nil {
				return err
			}
			if err := b.journal.add("small-keys", side, pair, f); err != nil {
				return err
			}
		}
	}
	return nil
}

// measureMemory populates a new server and measures its RSS, SAVE time and restart time.
func measureMemory(ctx context.Context, b *bench, side string) (metrics, error) {
	p, err := b.startServer(ctx, side)
	if err != nil {
		return nil, err
	}
	defer func() { p.Kill() }()
	unused, err := b.startServer(ctx, side) // stays empty, and settles for as long as p
	if err != nil {
		return nil, err
	}
	defer unused.Kill()
	data := smallKeys(b.quick)
	start := time.Now()
	if err := data.load(ctx, p.Addr()); err != nil {
		return nil, err
	}
	f := metrics{"load_s": time.Since(start).Seconds()}
	time.Sleep(settleTime(b.quick))
	full, err := p.rss()
	if err != nil {
		return nil, err
	}
	empty, err := unused.rss()
	if err != nil {
		return nil, err
	}
	f["empty_mb"] = empty / megabyte
	f["rss_mb"], f["per_key_bytes"] = full/megabyte, full/float64(data.keys)
	c := p.client()
	defer c.Close()
	start = time.Now()
	if err := c.Save(ctx).Err(); err != nil {
		return nil, err
	}
	f["save_s"] = time.Since(start).Seconds()
	p.Kill()
	start = time.Now()
	if err := p.Start(); err != nil {
		return nil, err
	}
	if err := p.Ready(ctx, loadTimeout); err != nil {
		return nil, err
	}
	f["start_s"] = time.Since(start).Seconds()
	if n, err := c.DBSize(ctx).Result(); err != nil || n != int64(data.keys) {
		return nil, unexpectedSize(n, err)
	}
	return f, nil
}

func unexpectedSize(n int64, err error) error {
	return errors.Join(err, fmt.Errorf("the server holds %d keys", n))
}

func reportMemory(t *table, j *journal, _ []benchCase) {
	t.head = []string{"five million keys", "Vedette", "Redis", "ratio"}
	const name = "small-keys"
	if j.pairs(name) == 0 {
		return
	}
	for _, row := range []struct {
		metric, title string
		digits        int
	}{
		{"rss_mb", "RSS 30 s after loading, MiB", 0},
		{"per_key_bytes", "RSS per key, bytes", 1},
		{"empty_mb", "RSS of an empty server after the same time, MiB", 1},
		{"load_s", "load time, s", 1},
		{"save_s", "SAVE, s", 1},
		{"start_s", "startup from RDB until PING succeeds, s", 1},
	} {
		t.compare(j, name, row.metric, row.title, row.digits)
	}
}
