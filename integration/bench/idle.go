package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/child"
)

const (
	idleSiteCase     = "idle"
	idleSiteInterval = 15 * time.Second
)

func idleSuite() suite {
	return suite{name: "idle", title: "Idle cost", run: runIdle, report: reportIdle,
		cases: func(*options) []benchCase { return []benchCase{{idleSiteCase, "Idle deployment"}} }}
}

func runIdle(ctx context.Context, b *bench) error {
	counters := map[string]func() (metrics, error){}
	for _, side := range sides(0) {
		s, err := b.startSite(ctx, side, idleSiteCase, siteSettings{downAfter: silentDetection, aof: true})
		if err != nil {
			return err
		}
		defer s.close()
		counters[side] = s.usage
	}
	return b.recordRates(ctx, idleSiteCase, b.scaled(idleSiteInterval), counters)
}

// recordRates records the growth per second of each side's counters, over the same intervals. The
// deployments settle during a first interval.
func (b *bench) recordRates(ctx context.Context, name string, interval time.Duration, counters map[string]func() (metrics, error)) error {
	if err := sleep(ctx, interval); err != nil {
		return err
	}
	for pair := range b.pairs {
		if len(b.pendingCases(pair, vedetteSide))+len(b.pendingCases(pair, redisSide)) == 0 {
			continue
		}
		rates := map[string]metrics{vedetteSide: {}, redisSide: {}}
		sample := func(sign float64) error {
			for side, read := range counters {
				m, err := read()
				if err != nil {
					return err
				}
				for metric, count := range m {
					rates[side][metric] += sign * count / interval.Seconds()
				}
			}
			return nil
		}
		if err := errors.Join(sample(-1), sleep(ctx, interval), sample(1)); err != nil {
			return err
		}
		for side, m := range rates {
			if err := b.record(name, side, pair, func() (metrics, error) { return m, nil }); err != nil {
				return err
			}
		}
	}
	return nil
}

// usage returns the site's cumulative TCP counters, and its CPU time in hundredths of a second.
func (s *site) usage() (m metrics, err error) {
	m = metrics{}
	groups := map[string][]*child.Process{"servers_cpu": s.servers, "sentinels_cpu": s.sentinels}
	if s.proxy != nil {
		groups["proxy_cpu"] = []*child.Process{s.proxy}
	}
	for name, group := range groups {
		for _, p := range group {
			used, failure := (&process{p}).cpu()
			m[name] += 100 * used.Seconds()
			err = errors.Join(err, failure)
		}
		m["cpu"] += m[name]
	}
	for _, h := range s.network.Hosts {
		err = errors.Join(err, h.Do(func() error { return addTCPCounters(m) }))
	}
	return m, err
}

// addTCPCounters adds the counters of the calling thread's network namespace to m.
func addTCPCounters(m metrics) error {
	const file = "/proc/thread-self/net/snmp"
	text, err := os.ReadFile(file)
	parts := strings.Split(string(text), "\nTcp:")
	if len(parts) != 3 {
		return errors.Join(err, fmt.Errorf("no TCP counters in %s", file))
	}
	names, counts := strings.Fields(parts[1]), strings.Fields(parts[2])
	for metric, name := range map[string]string{"connections": "ActiveOpens", "segments": "OutSegs"} {
		n, err := strconv.ParseFloat(counts[slices.Index(names, name)], 64)
		if err != nil {
			return err
		}
		m[metric] += n
	}
	return nil
}

func reportIdle(t *table, j *journal, _ []benchCase) {
	t.head = []string{"all hosts together", "Vedette", "Redis", "ratio"}
	for _, r := range [][2]string{
		{"cpu", "CPU, % of a core"}, {"servers_cpu", "The same: three servers"}, {"sentinels_cpu", "The same: three sentinels"}, {"proxy_cpu", "The same: local proxy"},
		{"connections", "New connections/s"}, {"segments", "TCP segments sent/s"},
	} {
		t.compare(j, idleSiteCase, r[0], r[1], 1)
	}
	t.note(durableSidesNote+" Redis Sentinel has `down-after-milliseconds %d`. Neither side has clients, and both are sampled over the same intervals of %v.", silentDetection.Milliseconds(), idleSiteInterval)
}
