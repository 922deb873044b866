package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/child"
)

// scale is a case in which three sentinels monitor many replica sets, some of whose masters are killed.
type scale struct {
	name, title  string
	sets, killed int
	vedetteOnly  bool
}

func scales(o *options) []scale {
	if o.quick {
		return []scale{{name: "idle-1", title: "1 master", sets: 1}, {name: "death-30", title: "30 masters, 10 fail simultaneously", sets: 30, killed: 10}}
	}
	return []scale{
		{name: "idle-1", title: "1 master", sets: 1},
		{name: "idle-100", title: "100 masters", sets: 100},
		{name: "death-1000", title: "1000 masters, 100 fail simultaneously", sets: 1000, killed: 100, vedetteOnly: true},
	}
}

func sentinelsSuite() suite {
	return suite{
		name: "sentinels", title: "Many masters", run: runSentinels, report: reportSentinels,
		cases: func(o *options) (cases []benchCase) {
			for _, s := range scales(o) {
				cases = append(cases, benchCase{s.name, s.title})
			}
			return cases
		},
	}
}

const (
	discoveryTimeout    = 3 * time.Minute  // for all sentinels to discover all instances
	idleDuration        = 10 * time.Second // one INFO period; the sentinels settle for as long first
	massFailoverTimeout = time.Minute      // for all sentinels to report all failovers
)

func runSentinels(ctx context.Context, b *bench) error {
	raiseFileLimit()
	for pair := range b.pairs {
		for _, side := range sides(pair) {
			for _, s := range scales(b.options) {
				if !containsCase(b.pendingCases(pair, side), s.name) || s.vedetteOnly && side == redisSide {
					continue
				}
				f, err := s.run(ctx, b, side)
				if err != nil {
					return fmt.Errorf("sentinels: %s with %s: %w", s.name, side, err)
				}
				if err := b.journal.add(s.name, side, pair, f); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func containsCase(cases []benchCase, name string) bool {
	for _, c := range cases {
		if c.name == name {
			return true
		}
	}
	return false
}

func (s scale) run(ctx context.Context, b *bench, side string) (metrics, error) {
	f, err := startFakes(s.sets)
	if err != nil {
		return nil, err
	}
	defer f.stop()
	d := &deployment{side: side}
	defer d.stop()
	began := time.Now()
	for range 3 {
		if err := s.startSentinel(b, d, f); err != nil {
			return nil, err
		}
	}
	for _, p := range d.sentinels {
		if err := p.Until(ctx, discoveryTimeout, func() error { return s.checkDiscovery(ctx, p) }); err != nil {
			return nil, err
		}
	}
	got := metrics{"form_s": time.Since(began).Seconds()}
	if err := sleep(ctx, b.scaled(idleDuration)); err != nil {
		return nil, err
	}
	if err := idleCost(ctx, d, got); err != nil {
		return nil, err
	}
	if s.killed > 0 {
		err = s.kill(ctx, d, f, got)
	}
	return got, err
}

func (s scale) startSentinel(b *bench, d *deployment, f *fakes) error {
	port, err := b.ports.Free()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.dir, "sentinel")
	if err != nil {
		return err
	}
	var conf strings.Builder
	fmt.Fprintf(&conf, "port %d\nbind 127.0.0.1\ndir %s\n", port, dir)
	for i, set := range f.sets {
		fmt.Fprintf(&conf, "sentinel monitor m%d 127.0.0.1 %d 2\nsentinel down-after-milliseconds m%d 5000\n", i, set.nodes[0].port, i)
	}
	file := filepath.Join(dir, "sentinel.conf")
	if err := os.WriteFile(file, []byte(conf.String()), 0o644); err != nil {
		return err
	}
	p := &process{&child.Process{Port: port, Dir: dir, Program: b.binary(d.side), Args: []string{file, "--sentinel"}}}
	if err := p.Start(); err != nil {
		return err
	}
	d.sentinels = append(d.sentinels, p)
	return nil
}

// checkDiscovery returns nil if sentinel p has discovered both replicas and both peers for every
// master.
func (s scale) checkDiscovery(ctx context.Context, p *process) error {
	time.Sleep(200 * time.Millisecond) // poll slowly: INFO is expensive with 1000 masters
	c := p.client()
	defer c.Close()
	text, err := c.Info(ctx, "sentinel").Result()
	if err != nil {
		return err
	}
	if n := strings.Count(text, ",slaves=2,sentinels=3\r\n"); n != s.sets {
		return fmt.Errorf("discovery is complete for only %d of %d masters", n, s.sets)
	}
	return nil
}

// idleCost measures the average CPU use and RSS of an idle sentinel.
func idleCost(ctx context.Context, d *deployment, got metrics) error {
	total := func() (sum time.Duration, err error) {
		for _, p := range d.sentinels {
			cpu, err := p.cpu()
			if err != nil {
				return 0, err
			}
			sum += cpu
		}
		return sum, nil
	}
	before, err := total()
	if err != nil {
		return err
	}
	start := time.Now()
	if err := sleep(ctx, idleDuration); err != nil {
		return err
	}
	after, err := total()
	if err != nil {
		return err
	}
	n := float64(len(d.sentinels))
	got["idle_core_percent"] = 100 * (after - before).Seconds() / time.Since(start).Seconds() / n
	for _, p := range d.sentinels {
		rss, err := p.rss()
		if err != nil {
			return err
		}
		got["rss_mb"] += rss / megabyte / n
	}
	return nil
}

// kill kills s.killed masters simultaneously and waits until all sentinels report their replacements.
func (s scale) kill(ctx context.Context, d *deployment, f *fakes, got metrics) error {
	start := time.Now()
	for _, set := range f.sets[:s.killed] {
		set.nodes[0].kill()
	}
	for _, p := range d.sentinels {
		if err := p.Until(ctx, massFailoverTimeout, func() error { return s.switched(ctx, p, f) }); err != nil {
			return err
		}
	}
	got["switched_s"] = time.Since(start).Seconds()
	return nil
}

func (s scale) switched(ctx context.Context, p *process, f *fakes) error {
	time.Sleep(100 * time.Millisecond)
	c := p.client()
	defer c.Close()
	text, err := c.Info(ctx, "sentinel").Result()
	if err != nil {
		return err
	}
	addrs := map[string]string{} // an overloaded sentinel may list no master, which must not count as success
	for line := range strings.Lines(text) {
		if _, rest, ok := strings.Cut(line, ":name="); ok {
			if fields := strings.Split(rest, ","); len(fields) > 2 {
				addrs[fields[0]] = strings.TrimPrefix(fields[2], "address=")
			}
		}
	}
	left := 0
	for i, set := range f.sets[:s.killed] {
		promoted := func(n *fakeNode) bool { return addrs["m"+strconv.Itoa(i)] == n.host+":"+strconv.Itoa(n.port) }
		if !slices.ContainsFunc(set.nodes[1:], promoted) {
			left++
		}
	}
	if left > 0 {
		return errors.New(strconv.Itoa(left) + " killed masters have not been failed over")
	}
	return nil
}

func reportSentinels(t *table, j *journal, cases []benchCase) {
	t.head = []string{"monitored", "side", "CPU per sentinel, % of a core", "RSS, MiB", "startup and discovery, s", "all failovers complete, s"}
	for _, c := range cases {
		for _, side := range []string{vedetteSide, redisSide} {
			runs := j.values(c.name, side, "rss_mb")
			if len(runs) == 0 {
				continue
			}
			t.row(c.title, map[string]string{vedetteSide: "Vedette", redisSide: "Redis"}[side],
				formatMedian(j.values(c.name, side, "idle_core_percent"), 2), formatMedian(runs, 0),
				formatMedian(j.values(c.name, side, "form_s"), 1), formatMedian(j.values(c.name, side, "switched_s"), 1))
		}
	}
	t.note("Failover time includes `down-after-milliseconds 5000`. The benchmark process simulates the data servers.")
}
