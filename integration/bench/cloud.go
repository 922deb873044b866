package main

import (
	"cmp"
	"context"
	"strconv"
	"time"
)

// leaseSide is the reference deployment with `no-loss-reads lease`. [vedetteSide] has `confirm`.
const leaseSide = "lease"

const (
	cloudFsync, cloudRoundTrip = 2 * time.Millisecond, time.Millisecond
	// costStep is added to each fsync or round trip to count them. It is long compared with scheduling
	// noise, and too short to make a replica leave the in-sync set.
	costStep    = 10 * time.Millisecond
	costSamples = 11
	// maxCostDepth excludes bulk loads, whose batches grow with the delay, so that the count would be wrong.
	maxCostDepth = 100
)

func cloudSides() []string { return []string{vedetteSide, leaseSide, redisSide} }

func cloudShapes() []shape {
	return []shape{
		{opGet, 100, 1, 1}, {opSet, 100, 1, 1}, {opMSet, 100, 1, 1}, {opMulti, 100, 1, 1}, {opScript, 100, 1, 1}, {opQueue, 100, 1, 1},
		{opGet, 100, 1, 100}, {opMixed, 100, 1, 100}, {opSet, 500, 1, 1000},
		{opReconnect, 100, 1, 1}, {opGet, 100, 50, 1}, {opSet, 100, 50, 1}, {opSet, 20_000, 10, 1},
	}
}

func cloudSuite() suite {
	return suite{
		name: "cloud", title: "Cloud latencies", run: runCloud, report: reportCloud,
		cases: func(*options) []benchCase { return shapeCases(cloudShapes()) },
	}
}

func runCloud(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, side := range rotated(cloudSides(), pair) {
			if err := b.measureCloud(ctx, side, pair); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b *bench) measureCloud(ctx context.Context, side string, pair int) error {
	if len(b.pendingCases(pair, side)) == 0 {
		return nil
	}
	program := side
	if side == leaseSide {
		program = vedetteSide
	}
	s, err := b.startSite(ctx, program, "cloud", siteSettings{downAfter: diskDetection, aof: true, fsync: cloudFsync, roundTrip: cloudRoundTrip})
	if err != nil {
		return err
	}
	defer s.close()
	if side == leaseSide {
		if _, err := s.sentinel(ctx, otherHost, "SET", masterName, "no-loss-reads", "lease"); err != nil {
			return err
		}
	}
	time.Sleep(steadyTime) // for the master to receive its settings
	return s.network.Hosts[applicationHost].Do(func() error {
		for _, traffic := range cloudShapes() {
			if err := b.record(traffic.name(), side, pair, func() (metrics, error) { return s.measureShape(ctx, traffic, b.scaled(shapeTime/2)) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// endpoint returns where clients on the application host connect.
func (s *site) endpoint() endpoint {
	e := endpoint{process: &process{s.proxy}, password: s.password}
	if s.proxy == nil {
		e = endpoint{process: &process{s.servers[masterHost]}, host: s.ips[masterHost]}
	}
	e.Port, _ = strconv.Atoi(serverPort)
	return e
}

// measureShape measures throughput. For one lasting connection, it also counts the fsyncs and round trips
// that a pipeline waits for in sequence, from how its latency grows with their duration.
func (s *site) measureShape(ctx context.Context, traffic shape, d time.Duration) (metrics, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*siteTimeout)
	defer cancel()
	m, err := traffic.measure(ctx, s.endpoint(), d)
	if err != nil || traffic.conns > 1 || traffic.pipeline > maxCostDepth || traffic.op.reconnects {
		return m, err
	}
	latencyInSteps := func(add func(time.Duration)) float64 {
		add(costStep)
		defer add(-costStep)
		slowed, failure := traffic.sendCounted(ctx, s.endpoint(), costSamples*traffic.pipeline)
		err = cmp.Or(err, failure)
		return slowed["p50_ms"] / milliseconds(costStep)
	}
	base := latencyInSteps(func(time.Duration) {})
	m["fsyncs"] = max(0, latencyInSteps(s.addFsyncDelay)-base)
	m["round_trips"] = max(0, latencyInSteps(s.latency.AddRoundTrip)-base)
	return m, err
}

func reportCloud(t *table, j *journal, cases []benchCase) {
	t.head = []string{"load", "requests/s: `confirm`", "`lease`", "Redis", "ratio, `confirm`", "fsyncs + round trips: `confirm`", "`lease`", "Redis"}
	for _, c := range cases {
		rates, costs := []string{c.title}, []string{formatQuartiles(j.ratios(c.name, "rps"), 2)}
		for _, side := range cloudSides() {
			cost := formatMedian(j.values(c.name, side, "fsyncs"), 1)
			if trips := j.values(c.name, side, "round_trips"); len(trips) > 0 {
				cost += " + " + formatMedian(trips, 1)
			}
			rates, costs = append(rates, formatMedian(j.values(c.name, side, "rps"), 0)), append(costs, cost)
		}
		if j.pairs(c.name) > 0 {
			t.row(append(rates, costs...)...)
		}
	}
	t.note(durableSidesNote+" Each fsync is replaced by a delay of %v. A relay adds %v to the round trip between any two hosts, including the application's. All share one machine.", cloudFsync, cloudRoundTrip)
	t.note("Fsyncs and round trips are those that a whole pipeline waits for in sequence: the growth of its median latency when each takes %v longer, divided by that time.", costStep)
}
