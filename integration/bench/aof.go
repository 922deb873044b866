package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// aofLoads returns the throughput workloads of the aof suite, each with its appendfsync policy.
func aofLoads() []struct {
	policy string
	load
} {
	return []struct {
		policy string
		load
	}{
		{"everysec", load{"set", 100, 50, 1, servingKeys}},
		{"everysec", load{"set", 100, 50, 16, servingKeys}},
		{"always", load{"set", 100, 50, 1, servingKeys}},
	}
}

// aofRewriting names the case that rewrites the AOF under load. aofLoading maps each startup case to
// its aof-use-rdb-preamble setting.
const aofRewriting = "bgrewriteaof"

var aofLoading = map[string]string{"load-hybrid": "yes", "load-plain": "no"}

func aofSuite() suite {
	return suite{
		name: "aof", title: "Append-only file", run: runAOF, report: reportAOF,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, l := range aofLoads() {
				cases = append(cases, benchCase{l.policy + "-" + l.name(), "appendfsync " + l.policy + ", " + l.title()})
			}
			return append(cases, benchCase{aofRewriting, "BGREWRITEAOF at 15 000 requests/s"},
				benchCase{"load-hybrid", "startup, 1 GB with RDB preamble"}, benchCase{"load-plain", "startup, 1 GB without preamble"})
		},
	}
}

func runAOF(ctx context.Context, b *bench) error {
	if err := aofTraffic(ctx, b); err != nil {
		return err
	}
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			if !b.includes(aofRewriting) || b.journal.has(aofRewriting, side, pair) {
				continue
			}
			f, err := rewriteUnderLoad(ctx, b, side)
			if err == nil {
				err = b.journal.add(aofRewriting, side, pair, f)
			}
			if err != nil {
				return err
			}
		}
	}
	for name, preamble := range aofLoading {
		if b.includes(name) {
			if err := measureAOFStartup(ctx, b, name, preamble); err != nil {
				return err
			}
		}
	}
	return nil
}

// aofTraffic runs aofLoads against one Vedette server and one Redis server.
func aofTraffic(ctx context.Context, b *bench) error {
	servers, err := b.startPair(ctx, "--appendonly", "yes", "--auto-aof-rewrite-percentage", "0")
	if err != nil {
		return err
	}
	defer killAll(servers)
	for _, l := range aofLoads() {
		name := l.policy + "-" + l.name()
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				if !b.includes(name) || b.journal.has(name, side, pair) {
					continue
				}
				p := servers[side]
				c := p.client()
				err := c.ConfigSet(ctx, "appendfsync", l.policy).Err()
				c.Close()
				if err != nil {
					return err
				}
				n := l.requests(b.quick)
				if l.policy == "always" {
					n /= 10
				}
				f, err := l.run(ctx, p, n)
				if err == nil {
					err = b.journal.add(name, side, pair, f)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func rewriteUnderLoad(ctx context.Context, b *bench, side string) (metrics, error) {
	p, err := b.startServer(ctx, side, "--appendonly", "yes", "--auto-aof-rewrite-percentage", "0")
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	data := smallKeys(b.quick)
	if err := data.load(ctx, p.Addr()); err != nil {
		return nil, err
	}
	time.Sleep(settleTime(b.quick))
	base, err := p.rss()
	if err != nil {
		return nil, err
	}
	return snapshotUnderLoad(ctx, p, data, base, aofRewriting)
}

// rewriteAOF sends BGREWRITEAOF and waits for the rewrite to finish.
func rewriteAOF(ctx context.Context, p *process) error {
	c := p.client()
	defer c.Close()
	if err := c.BgRewriteAOF(ctx).Err(); err != nil {
		return err
	}
	return p.Until(ctx, 5*time.Minute, func() error {
		running, err := infoField(ctx, c, "persistence", "aof_rewrite_in_progress")
		if err == nil && running != 0 {
			return errors.New("AOF rewrite still in progress")
		}
		return err
	})
}

// loadMixedData writes about 1 GB across five data types, in commands of about 100 bytes.
func loadMixedData(ctx context.Context, b *bench, addr string) error {
	n := 8_000_000
	if b.quick {
		n /= 50
	}
	return pipelined(ctx, addr, n, func(first int) request {
		value := newValues(90, uint64(first))
		return func(out []byte, i int) []byte {
			v, group := string(value.next()), strconv.Itoa(i/500)
			switch i % 5 {
			case 0:
				return appendCommand(out, "SET", "string:"+strconv.Itoa(i), v)
			case 1:
				return appendCommand(out, "HSET", "hash:"+group, strconv.Itoa(i), v)
			case 2:
				return appendCommand(out, "RPUSH", "list:"+group, v)
			case 3:
				return appendCommand(out, "SADD", "set:"+group, v)
			}
			return appendCommand(out, "ZADD", "zset:"+group, strconv.Itoa(i), v)
		}
	})
}

// measureAOFStartup measures startup time by repeatedly restarting each server from the same AOF.
func measureAOFStartup(ctx context.Context, b *bench, name, preamble string) error {
	servers, err := b.startPair(ctx, "--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0",
		"--aof-use-rdb-preamble", preamble)
	if err != nil {
		return err
	}
	defer killAll(servers)
	for _, p := range servers {
		if err := loadMixedData(ctx, b, p.Addr()); err != nil {
			return err
		}
		if err := rewriteAOF(ctx, p); err != nil {
			return err
		}
	}
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			if b.journal.has(name, side, pair) {
				continue
			}
			p := servers[side]
			p.Kill()
			begin := time.Now()
			if err := p.Start(); err != nil {
				return err
			}
			if err := p.Ready(ctx, loadTimeout); err != nil {
				return fmt.Errorf("start with an append-only file: %w", err)
			}
			elapsed := time.Since(begin).Seconds()
			rss, err := p.rss()
			if err != nil {
				return err
			}
			if err := b.journal.add(name, side, pair, metrics{"start_s": elapsed, "rss_mb": rss / megabyte}); err != nil {
				return err
			}
		}
	}
	return nil
}

func reportAOF(t *table, j *journal, cases []benchCase) {
	t.head = []string{"append-only file", "Vedette", "Redis", "ratio"}
	rows := []struct {
		metric, title string
		digits        int
	}{
		{"rps", "requests/s", 0}, {"p99_ms", "p99, ms", 2}, {"snapshot_s", "duration, s", 1}, {"extra_percent", "extra memory, %", 1},
		{"p999_ms", "p99.9, ms", 1}, {"start_s", "time until ready, s", 2}, {"rss_mb", "RSS, MiB", 0},
	}
	for _, c := range cases {
		for _, row := range rows {
			if j.pairs(c.name) == 0 || len(j.values(c.name, vedetteSide, row.metric)) == 0 {
				continue
			}
			t.compare(j, c.name, row.metric, c.title+": "+row.title, row.digits)
		}
	}
	t.note("The 1 GB dataset mixes strings, hashes, lists, sets and sorted sets with 90-byte values.")
}
