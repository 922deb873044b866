package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// scenario is a fault together with the configuration under which it is injected.
type scenario struct {
	name, title string
	fault       fault
	vedetteOnly bool
	conf        []string      // extra sentinel.conf lines; "%s" is the master name
	env         []string      // environment of the Vedette sentinels
	fsync       time.Duration // delay added to each sentinel fsync after the warm-up; 0 for none
}

// fault is a kind of failure injected into the replica set.
type fault int

const (
	killMaster         fault = iota
	freezeMaster             // SIGSTOP, and SIGCONT later
	killFailoverLeader       // kill -9 of the master, then of the sentinel that emits +elected-leader
	killRaftLeader           // kill -9 of the master and the Raft leader together
	manual                   // SENTINEL FAILOVER
	isolate                  // partition the master and one client from everything else
)

// slowStore makes each write of the sentinel's Raft store take ten milliseconds longer.
const slowStore = "VEDETTE_TEST_STORE_DELAY=10ms"

func scenarios() []scenario {
	crash := []string{"sentinel crash-down-after-milliseconds %s 200"}
	slow := []string{slowStore}
	return []scenario{
		{name: "kill", title: "(a) kill -9 of the master", fault: killMaster},
		{name: "freeze", title: "(b) SIGSTOP of the master", fault: freezeMaster},
		{name: "claimant", title: "(c) kill -9 of the master, then of the failover leader", fault: killFailoverLeader},
		{name: "manual", title: "(d) SENTINEL FAILOVER", fault: manual},
		{name: "isolate", title: "(e) master and one client partitioned", fault: isolate},
		{name: "fsync-400", title: "(f) kill -9 of the master, 400 ms per fsync", fault: killMaster, fsync: 400 * time.Millisecond},
		{name: "fsync-400-leader", title: "(g) as (f), also killing the Raft leader (Redis: one sentinel)", fault: killRaftLeader, fsync: 400 * time.Millisecond},
		{name: "crash-200", title: "(a) with crash-down-after-milliseconds 200", fault: killMaster, vedetteOnly: true, conf: crash},
		{name: "kill-slow", title: "(a), slow Raft store", fault: killMaster, vedetteOnly: true, env: slow},
		{name: "crash-200-slow", title: "(a) with crash-down-after-milliseconds 200, slow Raft store", fault: killMaster, vedetteOnly: true, conf: crash, env: slow},
		{name: "freeze-slow", title: "(b), slow Raft store", fault: freezeMaster, vedetteOnly: true, env: slow},
		{name: "claimant-slow", title: "(c), slow Raft store", fault: killFailoverLeader, vedetteOnly: true, env: slow},
		{name: "manual-slow", title: "(d), slow Raft store", fault: manual, vedetteOnly: true, env: slow},
	}
}

func failoverSuite() suite {
	return suite{
		name: "failover", title: "Failover", run: runFailover, report: reportFailover,
		cases: func(*options) []benchCase {
			var cases []benchCase
			for _, s := range scenarios() {
				cases = append(cases, benchCase{s.name, s.title})
			}
			return cases
		},
	}
}

func runFailover(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, s := range scenarios() {
			if !b.includes(s.name) {
				continue
			}
			for _, side := range sides(pair) {
				if s.vedetteOnly && side == redisSide || b.journal.has(s.name, side, pair) {
					continue
				}
				f, err := s.run(ctx, b, side)
				if err != nil {
					return fmt.Errorf("%s with %s: %w", s.name, side, err)
				}
				if err := b.journal.add(s.name, side, pair, f); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

const (
	warmUp = 2 * time.Second // how long the writers run before the fault
	// switchTimeout bounds the wait for a failover. Redis takes 22 s in the slowest scenario.
	switchTimeout = 60 * time.Second
	// downTime is how long the old master stays down after all sentinels report the new one.
	downTime = 2 * time.Second
	// rejoinTimeout bounds the wait for the old master to rejoin as a replica.
	rejoinTimeout = 60 * time.Second
	// observationTime is how long to watch for a spurious second failover after the old master rejoins.
	observationTime = 3 * time.Second
)

// run starts a deployment, injects the fault while two clients write, and repairs it. It returns the
// timings and the number of lost writes.
func (s scenario) run(ctx context.Context, b *bench, side string) (metrics, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var disk slowDisk
	if s.fsync > 0 {
		slow, release, err := newSlowDisk()
		if err != nil {
			return nil, err
		}
		defer release()
		disk = slow
	}
	d, err := startDeployment(ctx, b, side, s, disk)
	if err != nil {
		return nil, err
	}
	defer d.stop()
	w := d.observe(ctx)
	defer w.close()
	writers := d.startWriters(ctx)
	if disk != nil {
		time.Sleep(warmUp) // let the sentinels persist what they have discovered
		disk.AddFsyncDelay(s.fsync)
		time.Sleep(rand.N(warmUp)) // jitter, so that the fault is not in phase with periodic writes
	}
	time.Sleep(warmUp)
	f, err := s.execute(ctx, d, w)
	stop()
	for _, writer := range writers {
		<-writer.done
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nevents:\n%s", err, w)
	}
	return f, d.countLost(context.Background(), f, writers, w)
}

// execute injects the fault, waits for the failover, repairs the fault and waits for the old master to
// rejoin.
func (s scenario) execute(ctx context.Context, d *deployment, w *observer) (metrics, error) {
	if s.fault == killFailoverLeader {
		w.onElected = d.killSentinel
	}
	if s.fault == killRaftLeader {
		w.dead = d.raftLeader(ctx)
		d.killSentinel(w.dead)
	}
	w.begin()
	if err := s.inject(ctx, d); err != nil {
		return nil, err
	}
	if err := w.waitNewMaster(ctx, switchTimeout); err != nil {
		return nil, err
	}
	if err := sleep(ctx, downTime); err != nil {
		return nil, err
	}
	repairedAt := w.start // in a manual failover the old master never goes down
	if s.fault != manual {
		repairedAt = time.Now()
		if err := s.repair(d); err != nil {
			return nil, err
		}
	}
	role, link, err := d.waitRejoin(ctx, w.newAddr())
	if err != nil && w.metrics()["false_failovers"] == 0 {
		return nil, err
	}
	rejoined := err == nil // after a spurious second failover, the old master replicates from another node
	if err := sleep(ctx, observationTime); err != nil {
		return nil, err
	}
	f := w.metrics()
	if s.fsync > 0 {
		f["fsyncs"] = (f["switch_ms"] - f["odown_ms"]) / milliseconds(s.fsync)
	}
	if s.fault != manual && rejoined {
		f["return_role_ms"] = milliseconds(role.Sub(repairedAt))
		f["return_link_ms"] = milliseconds(link.Sub(repairedAt))
	}
	return f, nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// inject causes the scenario's fault.
func (s scenario) inject(ctx context.Context, d *deployment) error {
	switch s.fault {
	case killMaster, killFailoverLeader, killRaftLeader:
		d.nodes[0].Kill()
	case freezeMaster:
		return d.nodes[0].Signal(sigStop)
	case manual:
		c := d.sentinels[0].client()
		defer c.Close()
		return c.Do(ctx, "SENTINEL", "FAILOVER", masterName).Err()
	case isolate:
		d.set.Relays[0].Partition()
	}
	return nil
}

// repair undoes the fault.
func (s scenario) repair(d *deployment) error {
	switch s.fault {
	case killMaster, killFailoverLeader, killRaftLeader:
		return d.nodes[0].Start()
	case freezeMaster:
		return d.nodes[0].Signal(sigCont)
	case isolate:
		d.set.Relays[0].Heal()
	}
	return nil
}

// waitRejoin waits until the old master replicates from the new one. It returns when its role changed
// and when its replication link came up.
func (d *deployment) waitRejoin(ctx context.Context, master string) (role, link time.Time, err error) {
	_, port, _ := strings.Cut(master, ":")
	c := d.nodes[0].client()
	defer c.Close()
	err = d.nodes[0].Until(ctx, rejoinTimeout, func() error {
		text, err := c.Info(ctx, "replication").Result()
		if err != nil {
			return err
		}
		if !strings.Contains(text, "master_port:"+port+"\r\n") {
			return errors.New("the old master is not a replica of the new master")
		}
		if role.IsZero() {
			role = time.Now()
		}
		if !strings.Contains(text, "master_link_status:up") {
			return errors.New("the old master's replication link is down")
		}
		link = time.Now()
		return nil
	})
	return role, link, err
}

func reportFailover(t *table, j *journal, cases []benchCase) {
	t.head = []string{"fault", "side", "first +sdown", "first +switch-master",
		"write outage", "acknowledged writes lost", "old master resynced"}
	spurious := map[string]float64{}
	for _, c := range cases {
		for _, side := range []string{vedetteSide, redisSide} {
			if len(j.values(c.name, side, "outage_ms")) == 0 {
				continue
			}
			spurious[side] += sum(j.values(c.name, side, "false_failovers"))
			lost := formatRange(j.values(c.name, side, "lost"), 0)
			if isolated := j.values(c.name, side, "lost_isolated"); len(isolated) > 0 {
				lost += "; partitioned client: " + formatRange(isolated, 0)
			}
			cells := []string{c.title, map[string]string{vedetteSide: "Vedette", redisSide: "Redis"}[side]}
			for _, metric := range []string{"sdown_ms", "switch_ms"} {
				cells = append(cells, formatMedian(j.values(c.name, side, metric), 0))
			}
			t.row(append(cells, formatQuartiles(j.values(c.name, side, "outage_ms"), 0), lost, formatMedian(j.values(c.name, side, "return_link_ms"), 0))...)
		}
	}
	t.note("Median milliseconds since the fault (last column: since the old master returned). Parentheses give the quartiles of the outage and the range of lost writes. Spurious failovers in all runs: Vedette %.0f, Redis %.0f.",
		spurious[vedetteSide], spurious[redisSide])
	if fsyncs := j.values("fsync-400", vedetteSide, "fsyncs"); len(fsyncs) > 0 {
		t.note("Sequential fsyncs in (f), estimated as the time from first +odown to first +switch-master divided by 400 ms: Vedette %s, Redis %s.",
			formatQuartiles(fsyncs, 1), formatQuartiles(j.values("fsync-400", redisSide, "fsyncs"), 1))
	}
}

func sum(values []float64) float64 {
	total := 0.0
	for _, v := range values {
		total += v
	}
	return total
}
