package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/internal/platform/child"
)

// The overredis suite runs the same Redis servers under Redis Sentinel ([redisSide]), under Vedette's sentinels
// ([asyncOverRedis]), and in no-loss mode behind a proxy ([vedetteSide]).

const (
	asyncOverRedis = "asynchronous"
	// isolationTime is how long the master and the application are partitioned from the other hosts.
	isolationTime = 6 * time.Second
	// overRedisGiveUp allows for Redis Sentinel, which takes over ten seconds to demote an old master.
	overRedisGiveUp = 30 * time.Second
)

func overRedisSides() []string { return []string{redisSide, asyncOverRedis, vedetteSide} }

func overRedisShape() shape { return shape{opSet, 100, 50, 1} }

// overRedisFault is one row of the suite.
type overRedisFault struct {
	benchCase
	inject       func(ctx context.Context, s *site, victim int) error
	demotes      bool // the old master survives, and the run lasts until it is a replica
	crashTimeout bool // Vedette has crash-down-after-milliseconds, which Redis Sentinel lacks
}

func overRedisFaults() []overRedisFault {
	return []overRedisFault{
		{benchCase: benchCase{"planned", "Planned failover"}, inject: requestFailover, demotes: true},
		{benchCase: benchCase{"kill", "Master killed"}, inject: killServer},
		{benchCase: benchCase{"kill-fast", "The same, with `crash-down-after-milliseconds 20`"}, inject: killServer, crashTimeout: true},
		{benchCase: benchCase{"isolate", fmt.Sprintf("Master and application partitioned for %.0f s", isolationTime.Seconds())}, inject: isolateApplication, demotes: true},
	}
}

func isolateApplication(ctx context.Context, s *site, host int) error {
	heal, err := s.network.Drop(sandbox.Between([]int{host, applicationHost}, []int{replicaHost, otherHost}))
	if err != nil {
		return err
	}
	return errors.Join(sleep(ctx, isolationTime), heal())
}

func overRedisSuite() suite {
	return suite{
		name: "overredis", title: "The same Redis servers", run: runOverRedis, report: reportOverRedis,
		cases: func(*options) (cases []benchCase) {
			for _, f := range overRedisFaults() {
				cases = append(cases, f.benchCase)
			}
			return append(cases, shapeCases([]shape{overRedisShape()})...)
		},
	}
}

func runOverRedis(ctx context.Context, b *bench) (err error) {
	for pair := range b.pairs {
		for _, f := range overRedisFaults() {
			for _, side := range rotated(overRedisSides(), pair) {
				if err == nil && (side != redisSide || !f.crashTimeout) {
					err = b.record(f.name, side, pair, func() (metrics, error) { return f.measure(ctx, b, side) })
				}
			}
		}
		for _, side := range rotated(overRedisSides(), pair) {
			if err == nil {
				err = b.record(overRedisShape().name(), side, pair, func() (metrics, error) { return b.measureOverRedis(ctx, side) })
			}
		}
	}
	return err
}

// startOverRedis starts the site of one side. With proxied, Vedette has a proxy even without no-loss mode.
func (b *bench) startOverRedis(ctx context.Context, side string, proxied bool) (*site, error) {
	noLoss, replaced := side == vedetteSide, side != redisSide
	s, err := b.startSite(ctx, redisSide, "overredis", siteSettings{downAfter: silentDetection, vedetteSentinels: replaced, proxy: noLoss || (replaced && proxied)})
	if err != nil || !noLoss {
		return s, err
	}
	err = s.await(ctx, func() error {
		m, err := s.sentinel(ctx, otherHost, "MASTER", masterName)
		if state := field(m, "no-loss-state"); err == nil && state != "safe" {
			_, err = s.sentinel(ctx, otherHost, "SET", masterName, "no-loss", "yes")
			return cmp.Or(err, fmt.Errorf("no-loss-state is %q", state))
		}
		return err
	})
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// replaceSentinels runs Vedette with the configuration files of the site's Redis Sentinels, and may add a proxy.
func (s *site) replaceSentinels(binary string, proxy bool) {
	var addrs []string
	for host, p := range s.sentinels {
		p.Program, p.Args = binary, []string{"sentinel", p.Args[0]}
		addrs = append(addrs, s.sentinelAddr(host))
	}
	if proxy {
		s.proxy = &child.Process{Program: binary, Dir: s.dir, Args: []string{"proxy", "--master", masterName, "--sentinel", strings.Join(addrs, ","), "--port", serverPort}}
	}
}

func (f overRedisFault) measure(ctx context.Context, b *bench, side string) (metrics, error) {
	s, err := b.startOverRedis(ctx, side, false)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if f.crashTimeout {
		if _, err := s.sentinel(ctx, otherHost, "SET", masterName, "crash-down-after-milliseconds", 20); err != nil {
			return nil, err
		}
	}
	fault := siteFault{name: f.name, replaces: true, demotes: f.demotes, inject: f.inject}
	return fault.injectUnderLoad(ctx, s, false, overRedisGiveUp)
}

// measureOverRedis measures the throughput of one side. Both of Vedette's go through the proxy.
func (b *bench) measureOverRedis(ctx context.Context, side string) (m metrics, err error) {
	s, err := b.startOverRedis(ctx, side, true)
	if err != nil {
		return nil, err
	}
	defer s.close()
	time.Sleep(steadyTime) // for the proxy to learn of the mode
	err = s.network.Hosts[applicationHost].Do(func() (err error) {
		m, err = overRedisShape().measure(ctx, s.endpoint(), b.scaled(2*shapeTime))
		return err
	})
	return m, err
}

func reportOverRedis(t *table, j *journal, _ []benchCase) {
	const anomalies = "errors, lost, duplicates"
	t.head = []string{"longest pause, ms", "Redis Sentinel", anomalies, "Vedette, asynchronous", anomalies, "Vedette, no-loss mode", anomalies}
	for _, f := range overRedisFaults() {
		cells := []string{f.title}
		for _, side := range overRedisSides() {
			cells = append(cells, formatPause(j, f.name, side), formatAnomalies(j, side, f.name))
		}
		if j.pairs(f.name) > 0 {
			t.row(cells...)
		}
	}
	t.note("Median and range; the counts are totals of the runs that recovered. The hosts and the %d default clients are those of the faults suite. "+
		"They are failover clients, except in no-loss mode, where they use a local proxy. All sentinels start from the same file, with `down-after-milliseconds %d`. "+
		"The servers have no TLS, password or persistence.", faultClients, silentDetection.Milliseconds())
	if name := overRedisShape().name(); j.pairs(name) > 0 {
		rate := func(side string) string { return formatMedian(j.values(name, side, "rps"), 0) }
		t.row(overRedisShape().title()+": requests/s", rate(redisSide), "", rate(asyncOverRedis), "", rate(vedetteSide), "")
		t.note("For throughput, both of Vedette's columns use the proxy. No-loss mode reaches %s times the asynchronous rate.",
			formatQuartiles(j.ratiosBetween(name, vedetteSide, asyncOverRedis, "rps"), 2))
	}
}
