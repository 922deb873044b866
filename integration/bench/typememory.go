package main

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"
)

// collection is a data set of one type whose memory is measured.
type collection struct {
	name     string
	title    string
	requests int
	request  func(first int) request
}

// collections returns the cases of the typememory suite, each with a million keys or elements.
func collections(quick bool) []collection {
	n := 1_000_000
	if quick {
		n = 50_000
	}
	return []collection{
		{"hashes", "a million hashes of 5 fields of 10 B", n, manyHashes},
		{"set", "a set of a million members of 19 B", n, oneSet},
		{"zset", "a sorted set of a million members of 19 B", n, oneZSet},
		{"lists", "a million lists of 10 elements of 10 B", n, manyLists},
		{"stream", "a stream of a million entries of 2 fields", n, oneStream},
	}
}

func manyHashes(first int) request {
	value := newValues(10, uint64(first))
	args := []string{"HSET", "", "name", "", "city", "", "mail", "", "phone", "", "visits", ""}
	return func(out []byte, i int) []byte {
		args[1] = "user:" + strconv.Itoa(i)
		for k := 3; k < len(args); k += 2 {
			args[k] = string(value.next())
		}
		return appendCommand(out, args...)
	}
}

func oneSet(first int) request {
	value := newValues(12, uint64(first))
	return func(out []byte, _ int) []byte {
		return appendCommand(out, "SADD", "key", "member:"+string(value.next()))
	}
}

func oneZSet(first int) request {
	rng := rand.New(rand.NewPCG(uint64(first), 1))
	value := newValues(12, uint64(first))
	return func(out []byte, _ int) []byte {
		return appendCommand(out, "ZADD", "key", strconv.Itoa(rng.IntN(1e9)), "member:"+string(value.next()))
	}
}

func manyLists(first int) request {
	value := newValues(10, uint64(first))
	args := make([]string, 12)
	args[0] = "RPUSH"
	return func(out []byte, i int) []byte {
		args[1] = "list:" + strconv.Itoa(i)
		for k := 2; k < len(args); k++ {
			args[k] = string(value.next())
		}
		return appendCommand(out, args...)
	}
}

func oneStream(first int) request {
	rng := rand.New(rand.NewPCG(uint64(first), 1))
	return func(out []byte, _ int) []byte {
		return appendCommand(out, "XADD", "key", "*", "sensor", strconv.Itoa(rng.IntN(10_000)),
			"temperature", strconv.FormatFloat(float64(rng.IntN(1000))/10, 'f', 1, 64))
	}
}

func typeMemorySuite() suite {
	return suite{
		name: "typememory", title: "Memory by data type", run: runTypeMemory, report: reportTypeMemory,
		cases: func(o *options) []benchCase {
			var cases []benchCase
			for _, c := range collections(o.quick) {
				cases = append(cases, benchCase{c.name, c.title})
			}
			return cases
		},
	}
}

func runTypeMemory(ctx context.Context, b *bench) error {
	for _, c := range collections(b.quick) {
		if !b.includes(c.name) {
			continue
		}
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				if b.journal.has(c.name, side, pair) {
					continue
				}
				f, err := c.measure(ctx, b, side)
				if err != nil {
					return err
				}
				if err := b.journal.add(c.name, side, pair, f); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// measure populates a new server and reads its RSS after settleTime.
func (c collection) measure(ctx context.Context, b *bench, side string) (metrics, error) {
	p, err := b.startServer(ctx, side)
	if err != nil {
		return nil, err
	}
	defer p.Kill()
	empty, err := p.rss()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	if err := pipelined(ctx, p.Addr(), c.requests, c.request); err != nil {
		return nil, err
	}
	elapsed := time.Since(start)
	time.Sleep(settleTime(b.quick))
	full, err := p.rss()
	if err != nil {
		return nil, err
	}
	return metrics{"rss_mb": full / megabyte, "each_bytes": (full - empty) / float64(c.requests), "load_s": elapsed.Seconds()}, nil
}

func reportTypeMemory(t *table, j *journal, cases []benchCase) {
	t.head = []string{"data", "RSS, ratio", "RSS MiB, Vedette – Redis", "bytes per item, Vedette – Redis"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		both := func(metric string, digits int) string {
			return formatMedian(j.values(c.name, vedetteSide, metric), digits) + " – " + formatMedian(j.values(c.name, redisSide, metric), digits)
		}
		t.row(c.title, formatQuartiles(j.ratios(c.name, "rss_mb"), 2), both("rss_mb", 0), both("each_bytes", 1))
	}
	t.note("RSS is measured 30 s after loading. Bytes per item exclude the empty server's RSS.")
}
