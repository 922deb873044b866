package main

import (
	"context"
	"fmt"
	"strings"
)

// modulesSuite compares commands that Redis provides through modules with GET and SET on the same
// Vedette server, and measures the memory of their values.
func modulesSuite() suite {
	return suite{name: "modules", title: "JSON, Bloom filters and time series", run: runModules, report: reportModules,
		cases: func(*options) []benchCase {
			cases := casesOf(moduleLoads)(nil)
			for _, v := range moduleValues() {
				cases = append(cases, benchCase{v.name, v.title})
			}
			return cases
		}}
}

// kilobyteOfJSON returns a JSON document of about 1 KB.
func kilobyteOfJSON() string {
	order := `{"sku":"A-0001","title":"punched_cards","price":10.5,"n":1}`
	return `{"id":"0190c3f2-5a61-7bd4-9a0e-1f2d3c4b5a69","name":"Ada","age":36,"orders":[` +
		strings.Repeat(order+",", 14) + order + `],"updated":1766541600}`
}

// moduleLoads returns the module workloads. Here the after field holds the baseline command to compare
// with.
func moduleLoads() []typeLoad {
	loads := []typeLoad{
		{name: "json-get", title: "JSON.GET of 1 KB vs. GET of the same text", command: "JSON.GET doc", after: "GET text"},
		{name: "json-get-field", title: "JSON.GET of one field vs. GET of 10 B", command: "JSON.GET doc $.updated", after: "GET item:000000000000"},
		{name: "json-set-field", title: "JSON.SET of one field vs. SET of 10 B", command: "JSON.SET doc $.updated 1766541601", after: "SET other xxxxxxxxxx"},
		{name: "bf-exists", title: "BF.EXISTS vs. GET of 10 B", command: "BF.EXISTS seen item:__rand_int__", after: "GET item:__rand_int__"},
		{name: "ts-add-one", title: "TS.ADD to one series vs. SET of one key", command: "TS.ADD series * 21.5 ON_DUPLICATE LAST", after: "SET other xxxxxxxxxx"},
		{name: "ts-add", title: "TS.ADD to 10 000 series vs. SET of as many keys", command: "TS.ADD series:__rand_int__ * 21.5", after: "SET item:__rand_int__ xxxxxxxxxx"},
	}
	for i := range loads {
		l := &loads[i]
		l.conns, l.pipeline, l.requests, l.randRange = 50, 16, 400_000, 10_000
	}
	return loads
}

// rounds is the number of alternating batches into which a workload and its baseline are split, so that
// noise on the host affects both equally.
const rounds = 10

// compare runs a workload and its baseline command, and returns the metrics of both.
func (p *process) compare(ctx context.Context, l typeLoad) (map[string]metrics, error) {
	l.requests /= rounds
	wall, cpu := map[string]float64{}, map[string]float64{}
	for round := range rounds {
		for _, side := range sides(round) {
			load := l
			if load.after = ""; side == redisSide {
				load.command = l.after
			}
			f, err := p.runCounted(ctx, load)
			if err != nil {
				return nil, err
			}
			wall[side] += 1 / f["rps"]
			cpu[side] += f["cpu_us"]
		}
	}
	all := map[string]metrics{}
	for side := range wall {
		all[side] = metrics{"rps": rounds / wall[side], "cpu_us": cpu[side] / rounds}
	}
	return all, nil
}

func runModules(ctx context.Context, b *bench) error {
	p, err := b.startServer(ctx, vedetteSide)
	if err != nil {
		return err
	}
	defer p.Kill()
	c := p.client()
	defer c.Close()
	for pair := range b.pairs {
		for _, v := range moduleValues() {
			if !b.includes(v.name) || b.journal.has(v.name, vedetteSide, pair) {
				continue
			}
			if err := v.measure(ctx, b, p, c, pair); err != nil {
				return fmt.Errorf("%s: %w", v.name, err)
			}
		}
		if err := fillModules(ctx, p); err != nil {
			return err
		}
		for _, l := range moduleLoads() {
			if !b.includes(l.name) || b.journal.has(l.name, vedetteSide, pair) {
				continue
			}
			if b.quick {
				l.requests /= 50
			}
			all, err := p.compare(ctx, l)
			if err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
			for _, side := range sides(pair) {
				if err := b.journal.add(l.name, side, pair, all[side]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// fillModules creates the keys that the workloads read and modify.
func fillModules(ctx context.Context, p *process) error {
	c := p.client()
	defer c.Close()
	for _, args := range [][]any{{"FLUSHALL"}, {"JSON.SET", "doc", "$", kilobyteOfJSON()}, {"SET", "text", kilobyteOfJSON()},
		// newRequestPool sends one trial request with the placeholder unexpanded, so that key must
		// exist.
		{"SET", "item:" + randPlaceholder, "xxxxxxxxxx"},
		{"BF.RESERVE", "seen", "0.01", "1000000"}} {
		if err := c.Do(ctx, args...).Err(); err != nil {
			return err
		}
	}
	n := moduleLoads()[0].randRange
	for _, command := range []string{"SET item:%012d xxxxxxxxxx", "TS.CREATE series:%012d", "BF.ADD seen item:%012d"} {
		if err := fillKey(ctx, p.Addr(), command, n); err != nil {
			return err
		}
	}
	return nil
}

func reportModules(t *table, j *journal, cases []benchCase) {
	t.head = []string{"pipeline 16", "requests/s", "baseline", "throughput, ratio", "CPU per request, µs", "baseline"}
	for _, c := range cases {
		if len(j.values(c.name, vedetteSide, "rps")) > 0 {
			t.row(c.title, formatMedian(j.values(c.name, vedetteSide, "rps"), 0), formatMedian(j.values(c.name, redisSide, "rps"), 0), formatQuartiles(j.ratios(c.name, "rps"), 2),
				formatMedian(j.values(c.name, vedetteSide, "cpu_us"), 2), formatMedian(j.values(c.name, redisSide, "cpu_us"), 2))
		}
	}
	for _, c := range cases {
		if each := j.values(c.name, vedetteSide, "bytes"); len(each) > 0 {
			t.note("* %s: %s", c.title, formatMedian(each, 2))
		}
	}
	t.note("The baseline is GET or SET, run alternately on the same server.")
}
