package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

// stallCase runs one command many times against a large dataset to find its slowest execution.
type stallCase struct {
	name    string
	title   string
	n       int // number of requests per 1000 keys
	request func(keys int, rng *rand.Rand, i int) []string
}

// stallCases returns the cases in run order. Each depends on the dataset that the previous ones leave.
func stallCases() []stallCase {
	key := func(i int) string { return "key:" + strconv.Itoa(i) }
	random := func(command string, more ...string) func(int, *rand.Rand, int) []string {
		return func(keys int, rng *rand.Rand, _ int) []string {
			return append([]string{command, key(rng.IntN(keys))}, more...)
		}
	}
	return []stallCase{
		{"set", "SET of ten million new keys", 1000, func(_ int, _ *rand.Rand, i int) []string {
			return []string{"SET", key(i), "value:" + strconv.Itoa(i)}
		}},
		{"get", "GET", 200, random("GET")},
		{"overwrite", "SET of existing keys", 200, random("SET", "another value")},
		{"expire", "EXPIRE", 200, random("EXPIRE", "86400")},
		{"hset", "HSET, growing one hash", 100, func(_ int, _ *rand.Rand, i int) []string {
			return []string{"HSET", "hash", "field:" + strconv.Itoa(i), "value"}
		}},
		{"sadd", "SADD, growing one set", 100, func(_ int, _ *rand.Rand, i int) []string {
			return []string{"SADD", "set", "member:" + strconv.Itoa(i)}
		}},
		{"zadd", "ZADD, growing one sorted set", 100, func(_ int, rng *rand.Rand, i int) []string {
			return []string{"ZADD", "zset", strconv.Itoa(rng.IntN(1e9)), "member:" + strconv.Itoa(i)}
		}},
		{"lpush", "LPUSH, growing one list", 100, func(_ int, _ *rand.Rand, i int) []string {
			return []string{"LPUSH", "list", "value:" + strconv.Itoa(i)}
		}},
		{"xadd", "XADD, growing one stream", 100, func(_ int, _ *rand.Rand, i int) []string {
			return []string{"XADD", "stream", "*", "field", strconv.Itoa(i)}
		}},
		{"unlink", "UNLINK of these collections", 0, func(_ int, _ *rand.Rand, i int) []string {
			return []string{"UNLINK", []string{"hash", "set", "zset", "list", "stream"}[i]}
		}},
		{"del", "DEL of nine keys in ten", 900, func(_ int, _ *rand.Rand, i int) []string { return []string{"DEL", key(i)} }},
	}
}

// unlinked is the number of keys that the unlink case deletes.
const unlinked = 5

func (s stallCase) requests(keys int) int {
	if s.n == 0 {
		return unlinked
	}
	return keys / 1000 * s.n
}

func stallKeys(quick bool) int {
	if quick {
		return 200_000
	}
	return 10_000_000
}

// slowlogThreshold is the slowlog-log-slower-than setting of both servers.
const slowlogThreshold = 50 * time.Microsecond

func stallsSuite() suite {
	return suite{
		name: "stalls", title: "Longest stalls", run: runStalls, report: reportStalls,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, c := range stallCases() {
				cases = append(cases, benchCase{c.name, c.title})
			}
			return cases
		},
	}
}

// runStalls runs all cases on a new server, even those that already have a stored result, because later
// cases need their data.
func runStalls(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			if len(b.pendingCases(pair, side)) == 0 {
				continue
			}
			if err := measureStalls(ctx, b, pair, side); err != nil {
				return err
			}
		}
	}
	return nil
}

func measureStalls(ctx context.Context, b *bench, pair int, side string) error {
	p, err := b.startServer(ctx, side, "--slowlog-max-len", "1000000",
		"--slowlog-log-slower-than", strconv.FormatInt(slowlogThreshold.Microseconds(), 10))
	if err != nil {
		return err
	}
	defer p.Kill()
	keys := stallKeys(b.quick)
	for _, c := range stallCases() {
		f, err := c.slowest(ctx, p, keys)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		if !b.includes(c.name) || b.journal.has(c.name, side, pair) {
			continue
		}
		if err := b.journal.add(c.name, side, pair, f); err != nil {
			return err
		}
	}
	return nil
}

// slowest sends the commands and reads the longest execution time from SLOWLOG.
func (s stallCase) slowest(ctx context.Context, p *process, keys int) (metrics, error) {
	c := p.client()
	defer c.Close()
	if err := c.Do(ctx, "SLOWLOG", "RESET").Err(); err != nil {
		return nil, err
	}
	err := pipelined(ctx, p.Addr(), s.requests(keys), func(first int) request {
		rng := rand.New(rand.NewPCG(uint64(first), 1))
		return func(out []byte, i int) []byte { return appendCommand(out, s.request(keys, rng, i)...) }
	})
	if err != nil {
		return nil, err
	}
	log, err := c.SlowLogGet(ctx, -1).Result()
	if err != nil {
		return nil, err
	}
	longest, over := slowlogThreshold, 0
	for _, entry := range log {
		longest = max(longest, entry.Duration)
		if entry.Duration > time.Millisecond {
			over++
		}
	}
	return metrics{"longest_ms": milliseconds(longest), "over_1ms": float64(over)}, nil
}

func reportStalls(t *table, j *journal, cases []benchCase) {
	t.head = []string{"command, ten million keys", "max ms, Vedette", "max ms, Redis", "commands over 1 ms, Vedette – Redis"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		t.row(c.title, formatRange(j.values(c.name, vedetteSide, "longest_ms"), 2), formatRange(j.values(c.name, redisSide, "longest_ms"), 2),
			formatMedian(j.values(c.name, vedetteSide, "over_1ms"), 0)+" – "+formatMedian(j.values(c.name, redisSide, "over_1ms"), 0))
	}
	t.note("Median (range) across runs. The SLOWLOG threshold is 0.05 ms.")
}
