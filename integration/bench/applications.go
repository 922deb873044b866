package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// The applications suite runs real clients against the reference deployment, and against Redis with an AOF.

var (
	//go:embed testdata/rq_jobs.py
	jobsScript string
	//go:embed testdata/sessions.php
	sessionsScript string
)

// Cases of the applications suite.
const (
	jobsCase     = "rq"
	sessionsCase = "php"
	steadyCase   = "cache"
	rewriteCase  = "cache-rewrite"
)

const (
	rqJobs, rqWorkers         = 200, 4
	phpRequests, phpProcesses = 1000, 4 // requests per process
)

func applicationsSuite() suite {
	return suite{
		name: "applications", title: "Applications", run: runApplications, report: reportApplications,
		cases: func(*options) []benchCase {
			return []benchCase{{jobsCase, "RQ"}, {sessionsCase, "PHP sessions"}, {steadyCase, "Cache"}, {rewriteCase, "Cache during an AOF rewrite"}}
		},
	}
}

// workload measures one run on a deployment.
type workload func(context.Context, *loopback.Set) (metrics, error)

// runApplications keeps one deployment per side. One idles while the other is measured.
func runApplications(ctx context.Context, b *bench) error {
	sets := map[string]*loopback.Set{}
	for _, side := range sides(0) {
		c := b.referenceConfig(side)
		c.ServerLines = append(c.ServerLines, "auto-aof-rewrite-percentage 0")
		set, err := b.startReference(ctx, c)
		if err != nil {
			return err
		}
		defer set.Close()
		sets[side] = set
	}
	if err := b.compareWorkload(ctx, sets, jobsCase, b.measureJobs); err != nil {
		return err
	}
	if err := b.compareWorkload(ctx, sets, sessionsCase, b.measureSessions); err != nil {
		return err
	}
	return b.compareLargeCaches(ctx, sets)
}

func (b *bench) compareWorkload(ctx context.Context, sets map[string]*loopback.Set, name string, measure workload) error {
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			err := b.record(name, side, pair, func() (metrics, error) {
				ctx, cancel := context.WithTimeout(ctx, loadTimeout)
				defer cancel()
				m, err := measure(ctx, sets[side])
				if err != nil {
					return nil, err
				}
				return m, awaitQuiet(ctx, sets[side])
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// scaledCount reduces a number of requests or keys for -quick.
func (o *options) scaledCount(n int) int {
	if o.quick {
		return n / 20
	}
	return n
}

func (b *bench) measureJobs(ctx context.Context, set *loopback.Set) (m metrics, err error) {
	python, err := findPythonWithRQ(ctx)
	if err != nil {
		return nil, err
	}
	e := endpointOf(set)
	cmd := exec.CommandContext(ctx, python, "-", strconv.Itoa(e.Port), strconv.Itoa(b.scaledCount(rqJobs)), strconv.Itoa(rqWorkers))
	err = runScript(cmd, jobsScript, e.password, &m)
	return m, err
}

// findPythonWithRQ also tries the system's Python, which another one in PATH may hide.
func findPythonWithRQ(ctx context.Context) (string, error) {
	for _, python := range []string{"python3", "/usr/bin/python3"} {
		if exec.CommandContext(ctx, python, "-c", "import rq").Run() == nil {
			return python, nil
		}
	}
	return "", errors.New("found no python3 with the package rq")
}

func (b *bench) measureSessions(ctx context.Context, set *loopback.Set) (metrics, error) {
	e, latencies := endpointOf(set), make([][]float64, phpProcesses)
	g, ctx := errgroup.WithContext(ctx)
	for i := range latencies {
		cmd := exec.CommandContext(ctx, "php", "--", strconv.Itoa(e.Port), strconv.Itoa(b.scaledCount(phpRequests)))
		g.Go(func() error { return runScript(cmd, sessionsScript, e.password, &latencies[i]) })
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	// The slowest process determines the duration, which excludes PHP's startup.
	var durationMS float64
	for _, requests := range latencies {
		var total float64
		for _, ms := range requests {
			total += ms
		}
		durationMS = max(durationMS, total)
	}
	all := slices.Concat(latencies...)
	return metrics{"rps": 1000 * float64(len(all)) / durationMS, "p99_ms": quantile(all, 0.99)}, nil
}

// runScript passes a script to an interpreter's standard input, and decodes its output as JSON.
func runScript(cmd *exec.Cmd, script, password string, result any) error {
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(script), &stderr
	cmd.Env = append(os.Environ(), "PASSWORD="+password)
	cmd.WaitDelay = time.Second // the script's children may outlive it
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %.300s%.2000s", cmd.Args[0], err, out, stderr.Bytes())
	}
	return nil
}

func reportApplications(t *table, j *journal, cases []benchCase) {
	type row struct {
		metric, title string
		digits        int
	}
	latencies := []row{{"p50_ms", "p50, ms", 1}, {"p99_ms", "p99, ms", 1}, {"p999_ms", "p99.9, ms", 1}, {"max_ms", "longest, ms", 0}}
	rows := map[string][]row{
		jobsCase:     {{"enqueue_rps", "jobs enqueued/s", 0}, {"work_rps", "jobs completed/s", 0}},
		sessionsCase: {{"rps", "requests/s", 0}, {"p99_ms", "p99, ms", 1}},
		steadyCase:   latencies,
		rewriteCase:  append(slices.Clone(latencies), row{"rewrite_s", "duration, s", 1}),
	}
	t.head = []string{"measurement", "Vedette", "Redis", "ratio"}
	for _, c := range cases {
		if j.pairs(c.name) == 0 {
			continue
		}
		for _, r := range rows[c.name] {
			title := c.title + ": " + r.title
			if r.metric == "max_ms" { // a median alone would hide the longest pause
				t.row(title, formatRange(j.values(c.name, vedetteSide, r.metric), 0), formatRange(j.values(c.name, redisSide, r.metric), 0),
					formatQuartiles(j.ratios(c.name, r.metric), 2))
			} else {
				t.compare(j, c.name, r.metric, title, r.digits)
			}
		}
	}
	t.note("Vedette is the reference deployment, reached through a local proxy. " +
		"Redis has `appendfsync always`, two asynchronous replicas and three Redis Sentinels, but no TLS, password or proxy. " +
		"Automatic AOF rewrites are off on both sides. All processes share one host and one disk, and one deployment idles while the other is measured.")
	t.note("One client enqueues %d RQ jobs, and then %d workers run them. %d PHP processes each update a session of 1 KB. "+
		"The cache has %d million values of %d bytes, and receives %d requests/s on %d connections, nine GETs to one SET. "+
		"A run lasts %v, or from `BGREWRITEAOF` on the master until %v after the rewrite. The longest latency is shown as median and range.",
		rqJobs, rqWorkers, phpProcesses, largeCacheKeys/1_000_000, largeCacheValueBytes, largeCacheRate, largeCacheConns, largeCacheTime, afterRewrite)
}
