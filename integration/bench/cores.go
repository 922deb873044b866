package main

import (
	"context"
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/plural"
)

// coreLoads are the cases of part cores.
func coreLoads() []load {
	var ls []load
	for _, pipeline := range []int{1, 16} {
		for _, command := range []string{"set", "get"} {
			ls = append(ls, load{command, 100, 500, pipeline, servingKeys})
		}
	}
	return ls
}

// coreThreads are the values of io-threads that a case is measured with.
var coreThreads = []int{1, 3}

func coreCase(l load, threads int) measured {
	m := measured{l.name() + "-t" + strconv.Itoa(threads), l.title() + ", the loop alone"}
	if threads > 1 {
		m.title = l.title() + ", " + plural.Count(threads-1, "thread") + " for sockets"
	}
	return m
}

func coresPart() part {
	return part{
		name: "cores", title: "The loop's time", run: runCores, report: reportCores,
		cases: func(*options) []measured {
			var cases []measured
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
		theirServer, err := b.startServer(ctx, theirs)
		if err != nil {
			return err
		}
		ourServer, err := b.startServer(ctx, ours, "--io-threads", strconv.Itoa(threads))
		servers := map[string]*process{theirs: theirServer}
		if err == nil {
			servers[ours] = ourServer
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
	for _, l := range coreLoads() { // the first fills the servers
		name := coreCase(l, threads).name
		if !b.includes(name) {
			continue
		}
		for pair := range b.pairs {
			for _, side := range sides(pair) {
				if b.journal.has(name, side, pair) {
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

// loopTime adds to the figures of a load how long the loop worked for each request, in µs.
func loopTime(ctx context.Context, p *process, side string, l load, n int) (figures, error) {
	c := p.client()
	defer c.Close()
	worked := func() (us float64, err error) {
		if side == ours {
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
	before, err := worked()
	if err != nil {
		return nil, err
	}
	f, err := l.run(ctx, p, n)
	if err != nil {
		return nil, err
	}
	after, err := worked()
	f["loop_us"] = (after - before) / float64(n)
	return f, err
}

func reportCores(t *table, j *journal, cases []measured) {
	t.head = []string{"µs of the loop for a request", "Vedette", "Redis", "ratio"}
	for _, c := range cases {
		t.compare(j, c.name, "loop_us", c.title, 2)
	}
	t.note("Vedette's loop is measured by the clock, so that waiting for a processor counts; Redis's one thread by its processor time.")
}
