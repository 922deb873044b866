package main

import (
	"context"
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/plural"
)

// coreLoads returns the workloads of the cores suite.
func coreLoads() []load {
	var ls []load
	for _, pipeline := range []int{1, 16} {
		for _, command := range []string{"set", "get"} {
			ls = append(ls, load{command, 100, 500, pipeline, servingKeys})
		}
	}
	return ls
}

// coreThreads lists the io-threads settings that each workload runs with.
var coreThreads = []int{1, 3}

func coreCase(l load, threads int) benchCase {
	m := benchCase{l.name() + "-t" + strconv.Itoa(threads), l.title() + ", no I/O threads"}
	if threads > 1 {
		m.title = l.title() + ", " + plural.Count(threads-1, "thread") + " for I/O"
	}
	return m
}

func coresSuite() suite {
	return suite{
		name: "cores", title: "Event-loop time", run: runCores, report: reportCores,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, l := range coreLoads() {
				for _, threads := range coreThreads {
					cases = append(cases, coreCase(l, threads))
				}
			}
			return cases
		},
	}
}

func runCores(ctx context.Context, b *bench) error {
	for _, threads := range coreThreads {
		theirServer, err := b.startServer(ctx, redisSide)
		if err != nil {
			return err
		}
		ourServer, err := b.startServer(ctx, vedetteSide, "--io-threads", strconv.Itoa(threads))
		servers := map[string]*process{redisSide: theirServer}
		if err == nil {
			servers[vedetteSide] = ourServer
			err = coresPairs(ctx, b, servers, threads)
		}
		killAll(servers)
		if err != nil {
			return err
		}
	}
	return nil
}

func coresPairs(ctx context.Context, b *bench, servers map[string]*process, threads int) error {
	for _, l := range coreLoads() { // the first workload populates the servers
		name := coreCase(l, threads).name
		if !b.includes(name) {
			continue
		}
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				// Redis's main thread spins while it waits for I/O threads, so its CPU time would not compare.
				if b.journal.has(name, side, pair) || side == redisSide && threads > 1 {
					continue
				}
				f, err := loopTime(ctx, servers[side], side, l, l.requests(b.quick))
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

// loopTime runs a workload and adds the event loop's busy time per request, in µs, to its metrics.
func loopTime(ctx context.Context, p *process, side string, l load, n int) (metrics, error) {
	c := p.client()
	defer c.Close()
	busyTime := func() (us float64, err error) {
		if side == vedetteSide {
			return infoField(ctx, c, "everything", "eventloop_duration_sum")
		}
		for _, field := range []string{"used_cpu_user_main_thread", "used_cpu_sys_main_thread"} {
			seconds, err := infoField(ctx, c, "cpu", field)
			if err != nil {
				return 0, err
			}
			us += seconds * 1e6
		}
		return us, nil
	}
	before, err := busyTime()
	if err != nil {
		return nil, err
	}
	f, err := l.run(ctx, p, n)
	if err != nil {
		return nil, err
	}
	after, err := busyTime()
	f["loop_us"] = (after - before) / float64(n)
	return f, err
}

func reportCores(t *table, j *journal, cases []benchCase) {
	t.head = []string{"event-loop time per request, µs", "Vedette", "Redis", "ratio"}
	for _, c := range cases {
		t.compare(j, c.name, "loop_us", c.title, 2)
	}
	t.note("Vedette: wall-clock time, including waits for a CPU. Redis: CPU time of its main thread, without I/O threads.")
}
