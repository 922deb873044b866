package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// typeLoad is a workload that repeats one arbitrary command, such as a collection command or a script
// call.
type typeLoad struct {
	name      string
	title     string
	command   string // space-separated; __rand_int__ expands to a number below randRange
	after     string // optional command sent after each request, not counted as one
	randRange int
	conns     int
	pipeline  int
	requests  int
	counted   bool // use runCounted instead of redis-benchmark
	tracked   bool // the connections have CLIENT TRACKING on
	// prepare, if not nil, populates the empty server before each run. n is the number of requests that
	// will follow.
	prepare func(ctx context.Context, addr string, n int) error
}

// The sizes of collections.
const (
	largeZSet  = 1_000_000
	largeSet   = 100_000 // members in each SINTER operand
	smallCount = 50      // elements returned by HGETALL and SMEMBERS
)

// typeLoads returns the workloads of the types suite.
func typeLoads() []typeLoad {
	var ls []typeLoad
	for _, l := range []typeLoad{
		{name: "lpush", title: "LPUSH", command: "LPUSH key value:__rand_int__"},
		{name: "rpop", title: "RPOP", command: "RPOP key", prepare: fillPerRequest("RPUSH key value:%012d")},
		{name: "sadd", title: "SADD", command: "SADD key member:__rand_int__"},
		{name: "spop", title: "SPOP", command: "SPOP key", prepare: fillPerRequest("SADD key member:%012d")},
		{name: "hset", title: "HSET", command: "HSET key field:__rand_int__ value"},
		{name: "zadd", title: "ZADD", command: "ZADD key __rand_int__ member:__rand_int__"},
		{name: "xadd", title: "XADD", command: "XADD key * sensor 1234 temperature 19.8"},
	} {
		for _, pipeline := range []int{1, 16} {
			c := l
			c.name, c.title = fmt.Sprintf("%s-P%d", l.name, pipeline), fmt.Sprintf("%s, pipeline %d", l.title, pipeline)
			c.pipeline, c.requests, c.conns, c.randRange = pipeline, 200_000, 50, 100_000
			if pipeline > 1 {
				c.requests = 1_000_000
			}
			ls = append(ls, c)
		}
		l = ls[len(ls)-1]
		l.name, l.title, l.counted = l.name+"-counted", l.title+", counting client", true
		ls = append(ls, l)
	}
	for _, l := range []typeLoad{
		{name: "lrange-100", title: "LRANGE of 100", command: "LRANGE key 0 99", requests: 100_000, prepare: fillN("RPUSH key value:%012d", 600)},
		{name: "lrange-600", title: "LRANGE of 600", command: "LRANGE key 0 599", requests: 20_000, prepare: fillN("RPUSH key value:%012d", 600)},
		{name: "zrange-100", title: "ZRANGE of 100", command: "ZRANGE key 0 99", requests: 100_000, prepare: fillN("ZADD key %d member:%012d", 10_000)},
		{name: "hgetall-50", title: "HGETALL of 50 fields", command: "HGETALL key", requests: 100_000, prepare: fillN("HSET key field:%d value:%d", smallCount)},
		{name: "smembers-50", title: "SMEMBERS of 50", command: "SMEMBERS key", requests: 100_000, prepare: fillN("SADD key member:%d", smallCount)},
		{name: "zadd-large", title: "ZADD, a million members", command: "ZADD key __rand_int__ member:__rand_int__", requests: 500_000,
			pipeline: 16, prepare: fillN("ZADD key %d member:%012d", largeZSet)},
		{name: "zrank-large", title: "ZRANK, a million members", command: "ZRANK key member:__rand_int__", requests: 500_000,
			pipeline: 16, prepare: fillN("ZADD key %d member:%012d", largeZSet)},
		{name: "sinter-large", title: "SINTER of two sets of 100 000", command: "SINTER key other", requests: 100, conns: 1, prepare: fillTwoSets},
	} {
		if l.conns == 0 {
			l.conns = 50
		}
		l.pipeline, l.randRange = max(l.pipeline, 1), largeZSet
		ls = append(ls, l)
		if large := !strings.Contains(l.command, "_") && l.conns > 1; large {
			counted, many := l, l
			counted.name, counted.title, counted.counted = l.name+"-counted", l.title+", counting client", true
			many.name, many.title, many.pipeline = l.name+"-P16", l.title+", pipeline 16", 16
			ls = append(ls, counted, many)
		}
	}
	return ls
}

// fillPerRequest returns a prepare function that sends command once per upcoming request, expanded by
// withNumber.
func fillPerRequest(command string) func(context.Context, string, int) error {
	return func(ctx context.Context, addr string, n int) error { return fillKey(ctx, addr, command, n) }
}

// fillN returns a prepare function that sends command n times.
func fillN(command string, n int) func(context.Context, string, int) error {
	return func(ctx context.Context, addr string, _ int) error { return fillKey(ctx, addr, command, n) }
}

func fillKey(ctx context.Context, addr, command string, n int) error {
	return pipelined(ctx, addr, n, func(int) request { return withNumber(command) })
}

// withNumber returns a generator that expands format verbs such as %d in command to the request number.
func withNumber(command string) request {
	args := strings.Fields(command)
	expanded := make([]string, len(args))
	return func(out []byte, i int) []byte {
		for k, w := range args {
			if expanded[k] = w; strings.Contains(w, "%") {
				expanded[k] = fmt.Sprintf(w, i)
			}
		}
		return appendCommand(out, expanded...)
	}
}

// fillTwoSets makes two sets that have half of their members in common.
func fillTwoSets(ctx context.Context, addr string, _ int) error {
	if err := fillKey(ctx, addr, "SADD key member:%d", largeSet); err != nil {
		return err
	}
	return pipelined(ctx, addr, largeSet, func(int) request {
		return func(out []byte, i int) []byte {
			return appendCommand(out, "SADD", "other", "member:"+strconv.Itoa(i+largeSet/2))
		}
	})
}

func typesSuite() suite {
	return suite{
		name: "types", title: "Data types", cases: casesOf(typeLoads),
		run: func(ctx context.Context, b *bench) error { return runLoads(ctx, b, typeLoads()) },
		report: func(t *table, j *journal, cases []benchCase) {
			reportLoads(t, j, cases)
			t.note("Fifty connections (one for SINTER).")
		},
	}
}

func casesOf(loads func() []typeLoad) func(*options) []benchCase {
	return func(*options) []benchCase {
		var cases []benchCase
		for _, l := range loads() {
			cases = append(cases, benchCase{l.name, l.title})
		}
		return cases
	}
}

// runLoads runs each workload against one Vedette and one Redis server, repopulating the server before
// each run.
func runLoads(ctx context.Context, b *bench, loads []typeLoad) error {
	servers, err := b.startPair(ctx)
	if err != nil {
		return err
	}
	defer killAll(servers)
	for _, l := range loads {
		if !b.includes(l.name) {
			continue
		}
		if b.quick {
			l.requests /= 10
		}
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				if b.journal.has(l.name, side, pair) {
					continue
				}
				f, err := l.run(ctx, servers[side])
				if err != nil {
					return fmt.Errorf("%s: %w", l.name, err)
				}
				if err := b.journal.add(l.name, side, pair, f); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// run fills the server and sends the requests.
func (l typeLoad) run(ctx context.Context, p *process) (metrics, error) {
	c := p.client()
	defer c.Close()
	if err := c.FlushAll(ctx).Err(); err != nil {
		return nil, err
	}
	// Prepare data for one extra request, which newRequestPool sends to learn the reply's length.
	if l.prepare != nil {
		if err := l.prepare(ctx, p.Addr(), l.requests+1); err != nil {
			return nil, err
		}
	}
	if l.counted {
		return p.runCounted(ctx, l)
	}
	args := []string{"-r", strconv.Itoa(l.randRange), "-c", strconv.Itoa(l.conns), "-P", strconv.Itoa(l.pipeline)}
	if l.tracked {
		args = append(args, "--enable-tracking")
	}
	return p.benchmark(ctx, l.requests, append(args, strings.Fields(l.command)...)...)
}

func reportLoads(t *table, j *journal, cases []benchCase) {
	t.head = []string{"command", "throughput, ratio", "CPU per request, ratio", "requests/s, Vedette – Redis", "p99 ms, Vedette – Redis"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		both := func(metric string, digits int) string {
			return formatMedian(j.values(c.name, vedetteSide, metric), digits) + " – " + formatMedian(j.values(c.name, redisSide, metric), digits)
		}
		t.row(c.title, formatQuartiles(j.ratios(c.name, "rps"), 2), formatQuartiles(j.ratios(c.name, "cpu_us"), 2),
			both("rps", 0), both("p99_ms", 2))
	}
}
