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

// fillN returns a prepare function that sends command n times.
func fillN(command string, n int) func(context.Context, string, int) error {
	return func(ctx context.Context, addr string, _ int) error { return fillKey(ctx, addr, command, n) }
}

func fillKey(ctx context.Context, addr, command string, n int) error {
	return pipelined(ctx, addr, "", n, func(int) request { return withNumber(command) })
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
