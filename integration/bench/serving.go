package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/text/plural"
)

// load is a GET or SET workload for redis-benchmark.
type load struct {
	command  string
	bytes    int // value size
	conns    int
	pipeline int
	keys     int // size of the random key range
}

func (l load) name() string {
	name := fmt.Sprintf("%s-%dB-c%d-P%d", l.command, l.bytes, l.conns, l.pipeline)
	if l.keys != servingKeys {
		name += "-r" + strconv.Itoa(l.keys)
	}
	return name
}

func (l load) title() string {
	title := fmt.Sprintf("%s %d B, %s, pipeline %d", upper(l.command), l.bytes, plural.Count(l.conns, "connection"), l.pipeline)
	if l.keys != servingKeys {
		title += fmt.Sprintf(", %d million keys", l.keys/1_000_000)
	}
	return title
}

func upper(command string) string { return map[string]string{"set": "SET", "get": "GET"}[command] }

const (
	// servingKeys is the default size of redis-benchmark's random key range.
	servingKeys = 100_000
	// manyKeys is a key range large enough that the hash table does not fit in the CPU caches.
	manyKeys = 10_000_000
)

// loads returns the workloads of the serving suite, ordered so that consecutive ones share a dataset.
func loads() []load {
	var ls []load
	for _, bytes := range []int{100, 3} {
		for _, shape := range [][2]int{{50, 1}, {50, 16}, {500, 1}, {10, 1}, {1, 1}} {
			for _, command := range []string{"set", "get"} {
				ls = append(ls, load{command, bytes, shape[0], shape[1], servingKeys})
			}
		}
	}
	for _, conns := range []int{1, 10, 50} {
		for _, command := range []string{"set", "get"} {
			ls = append(ls, load{command, 32, conns, 1, manyKeys})
		}
	}
	return ls
}

// requests returns a request count that takes about two seconds.
func (l load) requests(quick bool) int {
	n := 200_000
	switch {
	case l.pipeline > 1:
		n = 2_000_000
	case l.conns == 1:
		n = 40_000
	}
	if quick {
		n /= 10
	}
	return n
}

func servingSuite() suite {
	return suite{
		name: "serving", title: "Serving", run: runServing, report: reportServing,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, l := range loads() {
				cases = append(cases, benchCase{l.name(), l.title()})
			}
			return cases
		},
	}
}

// runServing runs each workload against one Vedette and one Redis server. One server idles while the
// other is measured.
func runServing(ctx context.Context, b *bench) error {
	servers, err := b.startPair(ctx)
	if err != nil {
		return err
	}
	defer killAll(servers)
	filled := 0 // value size of the current dataset
	for _, l := range loads() {
		if !b.includes(l.name()) {
			continue
		}
		if filled != l.bytes {
			filled = l.bytes
			for _, p := range servers {
				fill := load{"set", l.bytes, 50, 16, l.keys}
				if _, err := fill.run(ctx, p, max(5*servingKeys, l.keys)); err != nil {
					return err
				}
			}
		}
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				if b.journal.has(l.name(), side, pair) {
					continue
				}
				f, err := l.run(ctx, servers[side], l.requests(b.quick))
				if err != nil {
					return err
				}
				if err := b.journal.add(l.name(), side, pair, f); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// includes reports whether -only selects the named case.
func (b *bench) includes(name string) bool {
	return containsCase(b.cases, name)
}

// run sends n requests. args are further options of redis-benchmark.
func (l load) run(ctx context.Context, p *process, n int, args ...string) (metrics, error) {
	return p.benchmark(ctx, n, append(args, "-t", l.command, "-r", strconv.Itoa(l.keys), "-d", strconv.Itoa(l.bytes),
		"-c", strconv.Itoa(l.conns), "-P", strconv.Itoa(l.pipeline))...)
}

// benchmark sends n requests with redis-benchmark and returns throughput, latency and CPU metrics.
func (p *process) benchmark(ctx context.Context, n int, args ...string) (metrics, error) {
	args = append([]string{"-p", strconv.Itoa(p.Port), "-n", strconv.Itoa(n), "--precision", "3"}, args...)
	before, err := p.cpu()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "redis-benchmark", args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("redis-benchmark: %w: %s", err, out[max(0, len(out)-300):])
	}
	after, err := p.cpu()
	if err != nil {
		return nil, err
	}
	f, err := parseBenchmark(string(out))
	if err != nil {
		return nil, err
	}
	f["cpu_us"] = float64(after-before) / float64(n) / float64(time.Microsecond)
	client := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	f["client_busy"] = client.Seconds() * f["rps"] / float64(n)
	return f, nil
}

// parseBenchmark extracts throughput and latencies from redis-benchmark's output. For each percentile
// it takes the first line at or above that percentile.
func parseBenchmark(text string) (metrics, error) {
	f := metrics{}
	m := regexp.MustCompile(`throughput summary: ([\d.]+|inf) requests`).FindStringSubmatch(text) // inf below 1 ms
	if m == nil {
		return nil, fmt.Errorf("cannot parse redis-benchmark output: %.300s", text)
	}
	f["rps"], _ = strconv.ParseFloat(m[1], 64)
	for _, m := range regexp.MustCompile(`(?m)^([\d.]+)% <= ([\d.]+) milliseconds \(cum`).FindAllStringSubmatch(text, -1) {
		percentile, _ := strconv.ParseFloat(m[1], 64)
		ms, _ := strconv.ParseFloat(m[2], 64)
		for name, want := range map[string]float64{"p50_ms": 50, "p99_ms": 99, "p999_ms": 99.9} {
			if _, found := f[name]; !found && percentile >= want {
				f[name] = ms
			}
		}
	}
	if len(f) != 4 {
		return nil, fmt.Errorf("cannot parse redis-benchmark percentiles: %.300s", text)
	}
	return f, nil
}

func reportServing(t *table, j *journal, cases []benchCase) {
	reportLoads(t, j, cases)
	t.head[0] = "load"
}
