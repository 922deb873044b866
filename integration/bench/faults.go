package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
)

// faultOptions holds the flags of the suites faults and soak.
type faultOptions struct {
	noRedis, idleBurners bool
	giveUp, soak         time.Duration
}

func (o *faultOptions) register(fs *flag.FlagSet) {
	fs.BoolVar(&o.noRedis, "no-redis", false, "measure only Vedette in the faults and recovery suites")
	fs.DurationVar(&o.giveUp, "give-up", 30*time.Second, "how long the faults suite waits for writes to resume")
	fs.DurationVar(&o.soak, "soak", 30*time.Minute, "duration of the soak suite")
	fs.BoolVar(&o.idleBurners, "idle-burners", false, "give the soak suite's CPU burners only idle time, for a host that has other work")
}

const (
	// Redis Sentinel's down-after-milliseconds: about what Vedette waits for a silent host, or a hung disk.
	silentDetection, diskDetection = 500 * time.Millisecond, 2 * time.Second
	// steadyTime is how long writes must be normal again before a run ends.
	steadyTime = time.Second
	slowFsync  = 150 * time.Millisecond
	// onVictim is the suffix of the cases in which the Raft leader is on the host that the fault hits.
	onVictim = "-leader"
)

// siteFault is one row of the faults suite.
type siteFault struct {
	name, title string
	victim      int  // the host that the fault hits, or applicationHost if the Raft leader's place is irrelevant
	replaces    bool // the run lasts until there is a new master
	demotes     bool // and until the old one is a replica
	disk        bool // Redis needs an AOF to notice it
	idle        int  // TLS connections to the data hosts' proxy ports
	inject      func(ctx context.Context, s *site, victim int) error
}

const slowReplicaCase, proxyCase = "slow-replica", "proxy-exit"

func siteFaults() []siteFault {
	return []siteFault{
		{name: "planned", title: "Planned failover", replaces: true, inject: requestFailover},
		{name: "planned-idle", title: "The same, with 2000 idle TLS connections to the hosts' proxy ports", replaces: true, idle: 2000, inject: requestFailover},
		{name: "kill", title: "Master killed", replaces: true, inject: killServer},
		{name: "kill-both", title: "Master and its sentinel killed", replaces: true, inject: killProcesses},
		{name: "freeze", title: "Master's host frozen", replaces: true, inject: freezeProcesses},
		{name: "power-off", title: "Master's host powered off", replaces: true, inject: powerOff},
		{name: "partition", title: "Master's host partitioned", replaces: true, inject: partitionHost},
		{name: "replica-host", title: "A replica's host powered off", victim: replicaHost, inject: powerOff},
		{name: "link", title: "The link between the master's host and a replica's fails", victim: replicaHost, inject: cutLink},
		{name: "app-link", title: "The link between the master's host and the application's fails", victim: applicationHost, inject: cutLink},
		{name: "app-reject", title: "The same, and a firewall rejects the packets", victim: applicationHost, inject: rejectLink},
		{name: "disk-error", title: "Master's disk rejects writes", replaces: true, disk: true, inject: failDisk},
		{name: "hung-disk", title: "Master's disk stutters once, then hangs", replaces: true, disk: true, inject: hangDisk},
		{name: "replica-disk", title: "A replica's disk stutters once, then hangs", victim: replicaHost, disk: true, inject: hangDisk},
		{name: "forget-servers", title: "A firewall forgets the connections between data hosts", victim: applicationHost, inject: forget(dataHosts()...)},
		{name: "forget-all", title: "The same, and those of the application host", victim: applicationHost, inject: forget(append(dataHosts(), applicationHost)...)},
		{name: "stall", title: "All sentinels stall for 2.6 s, then a replica is killed", victim: applicationHost, inject: stallThenKillReplica},
		{name: proxyCase, title: "The local proxy is killed, and restarted after 100 ms", victim: applicationHost, inject: restartProxy},
		{name: slowReplicaCase, title: "A replica's fsync takes 150 ms", victim: replicaHost, disk: true, inject: slowDown},
	}
}

func requestFailover(ctx context.Context, s *site, _ int) error {
	_, err := s.sentinel(ctx, otherHost, "FAILOVER", masterName)
	return err
}

func killServer(_ context.Context, s *site, host int) error {
	s.servers[host].Kill()
	return nil
}

func killProcesses(_ context.Context, s *site, host int) error {
	return errors.Join(s.sentinels[host].Signal(sigKill), s.servers[host].Signal(sigKill))
}

// freezeProcesses leaves the host's kernel running, which acknowledges packets and accepts connections.
func freezeProcesses(_ context.Context, s *site, host int) error {
	return errors.Join(s.sentinels[host].Signal(sigStop), s.servers[host].Signal(sigStop))
}

func partitionHost(_ context.Context, s *site, host int) error {
	_, err := s.network.Drop(sandbox.Between([]int{host}, append(dataHosts(), applicationHost)))
	return err
}

func cutLink(_ context.Context, s *site, host int) error {
	_, err := s.network.Drop(sandbox.Between([]int{masterHost}, []int{host}))
	return err
}

// rejectLink makes the firewall of the master's host reset the TCP connections of another host.
func rejectLink(ctx context.Context, s *site, host int) error {
	rules := "table ip fault {\nchain input {\ntype filter hook input priority 0;\nip saddr " + s.ips[host] + " ip protocol tcp reject with tcp reset\n}\n}\n"
	_, err := s.network.Hosts[masterHost].Run(ctx, rules, "nft", "-f", "-")
	return err
}

func failDisk(_ context.Context, s *site, host int) error {
	return failFileWrites(s.servers[host].PID())
}

// restartProxy waits for the RestartSec of the proxy's systemd unit.
func restartProxy(_ context.Context, s *site, host int) error {
	s.proxy.Kill()
	time.Sleep(100 * time.Millisecond)
	return s.network.Hosts[host].Do(s.proxy.Start)
}

// powerOff partitions the host first, so that its kernel cannot close the connections.
func powerOff(ctx context.Context, s *site, host int) error {
	return errors.Join(partitionHost(ctx, s, host), killProcesses(ctx, s, host))
}

// hangDisk first delays fsync briefly, which makes a server move it off the event loop. The server then
// still replies to PING while the disk hangs.
func hangDisk(ctx context.Context, s *site, host int) error {
	const stutter = 50 * time.Millisecond
	h := s.network.Hosts[host]
	h.AddFsyncDelay(stutter)
	err := sleep(ctx, 2*stutter)
	h.AddFsyncDelay(time.Hour)
	return err
}

func forget(hosts ...int) func(context.Context, *site, int) error {
	return func(_ context.Context, s *site, _ int) error {
		_, err := s.network.Forget(sandbox.Between(hosts, hosts))
		return err
	}
}

func stallThenKillReplica(ctx context.Context, s *site, _ int) (err error) {
	for _, p := range s.sentinels {
		err = errors.Join(err, p.Signal(sigStop))
	}
	time.Sleep(2600 * time.Millisecond)
	for _, p := range s.sentinels {
		err = errors.Join(err, p.Signal(sigCont))
	}
	time.Sleep(200 * time.Millisecond)
	return errors.Join(err, killServer(ctx, s, replicaHost))
}

func slowDown(_ context.Context, s *site, host int) error {
	s.network.Hosts[host].AddFsyncDelay(slowFsync)
	return nil
}

// caseNames returns the names of the fault's cases, one for each place of the Raft leader.
func (f siteFault) caseNames() []string {
	if f.victim == applicationHost {
		return []string{f.name}
	}
	return []string{f.name, f.name + onVictim}
}

func faultsSuite() suite {
	return suite{
		name: "faults", title: "Faults", run: runFaults, report: reportFaults,
		cases: func(*options) (cases []benchCase) {
			for _, f := range siteFaults() {
				for _, name := range f.caseNames() {
					cases = append(cases, benchCase{name, f.title})
				}
			}
			return cases
		},
	}
}

func runFaults(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, f := range siteFaults() {
			for _, name := range f.caseNames() {
				for _, side := range sides(pair) {
					skipsRedis := b.faults.noRedis || name != f.name || name == proxyCase || f.idle > 0 // Redis has no standing leader, and no proxy
					if side == redisSide && skipsRedis {
						continue
					}
					if err := b.record(name, side, pair, func() (metrics, error) { return f.measure(ctx, b, side, name) }); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

// measure starts a site, and injects the fault while default clients write.
func (f siteFault) measure(ctx context.Context, b *bench, side, name string) (metrics, error) {
	settings := siteSettings{downAfter: silentDetection}
	if f.disk {
		settings = siteSettings{downAfter: diskDetection, aof: true}
	}
	s, err := b.startSite(ctx, side, name, settings)
	if err != nil {
		return nil, err
	}
	defer s.close()
	return f.injectUnderLoad(ctx, s, name != f.name, b.faults.giveUp)
}

// injectUnderLoad injects the fault while default clients write, and waits up to giveUp for them to recover.
func (f siteFault) injectUnderLoad(ctx context.Context, s *site, leaderOnVictim bool, giveUp time.Duration) (metrics, error) {
	idle := make(idleConns, f.idle)
	defer idle.close()
	if err := idle.connect(ctx, s.dialHostProxy); err != nil {
		return nil, err
	}
	writing, abort := context.WithCancel(ctx)
	a := startApplication(writing, "writer", s.applicationClient, retryAfter)
	defer a.stop()
	defer abort()
	if err := f.prepare(ctx, s, a, leaderOnVictim); err != nil {
		return nil, err
	}
	injected := time.Now()
	if err := f.inject(ctx, s, f.victim); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, giveUp)
	defer cancel()
	m := metrics{}
	err := f.awaitRecovery(limited, s, a, injected, m)
	ended := time.Now()
	if err != nil {
		abort()
	}
	a.stop()
	if m["pause_ms"] = milliseconds(a.longestPause(injected, ended)); err != nil && limited.Err() != nil {
		m["gave_up"] = 1 // a blocked master would not reply to the reads of verify
		return m, ctx.Err()
	}
	err = cmp.Or(err, s.verify(ctx, a, m))
	m["errors"] += float64(idle.countAnomalies(ctx))
	return m, err
}

// prepare warms the site up and places the Raft leader. The sentinels may move the leadership off the
// master's host by themselves, so the fault follows a transfer to the victim immediately.
func (f siteFault) prepare(ctx context.Context, s *site, a *application, leaderOnVictim bool) error {
	if s.side == vedetteSide && f.victim != applicationHost && !leaderOnVictim {
		others := slices.DeleteFunc(dataHosts()[1:], func(host int) bool { return host == f.victim })
		if err := s.moveRaftLeader(ctx, others[rand.N(len(others))]); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()
	if err := a.awaitWrites(limited); err != nil {
		return err
	}
	time.Sleep(time.Second + rand.N(time.Second)) // out of phase with the sentinels' timers
	if leaderOnVictim {
		if err := s.moveRaftLeader(ctx, f.victim); err != nil {
			return err
		}
	}
	if master, err := s.master(ctx); err != nil || master != masterHost {
		return cmp.Or(err, errors.New("the sentinels failed over before the fault"))
	}
	return nil
}

// awaitRecovery waits until writes are normal again. For a slow replica, it adds to m how long that took,
// and how long the replica needs to rejoin the in-sync set once its disk is fast.
func (f siteFault) awaitRecovery(ctx context.Context, s *site, a *application, injected time.Time, m metrics) error {
	for replaced := !f.replaces; !replaced; {
		if err := sleep(ctx, 500*time.Millisecond); err != nil { // frequent polling would slow the failover down
			return err
		}
		master, err := s.master(ctx)
		replaced = err == nil && master != masterHost
		if replaced && f.demotes {
			v, _ := s.server(ctx, masterHost, "INFO", "replication")
			replaced = strings.Contains(v.Text(), "role:slave")
		}
	}
	if err := a.awaitSteady(ctx, steadyTime); err != nil || f.name != slowReplicaCase || s.side == redisSide {
		return err
	}
	m["normal_ms"] = milliseconds(max(0, a.lastDisturbed().Sub(injected)))
	healed := time.Now()
	s.network.Hosts[f.victim].AddFsyncDelay(-slowFsync)
	if err := s.await(ctx, func() error { return s.checkReplicas(ctx, masterHost, 2) }); err != nil {
		return err
	}
	m["return_ms"] = milliseconds(time.Since(healed))
	return nil
}

func reportFaults(t *table, j *journal, _ []benchCase) {
	t.head = []string{"longest pause, ms", "Vedette", "with the Raft leader on that host", "errors, lost, duplicates", "Redis", "errors, lost, duplicates"}
	for _, f := range siteFaults() {
		if j.pairs(f.name)+j.pairs(f.name+onVictim) == 0 {
			continue
		}
		t.row(f.title, formatPause(j, f.name, vedetteSide), formatPause(j, f.name+onVictim, vedetteSide), formatAnomalies(j, vedetteSide, f.caseNames()...),
			formatPause(j, f.name, redisSide), formatAnomalies(j, redisSide, f.name))
		for _, m := range [][2]string{{"normal_ms", "The same: until latency is normal"}, {"return_ms", "The same: from its recovery until it is in sync"}} {
			if elsewhere, there := j.values(f.name, vedetteSide, m[0]), j.values(f.name+onVictim, vedetteSide, m[0]); len(elsewhere)+len(there) > 0 {
				t.row(m[1], formatRange(elsewhere, 0), formatRange(there, 0), "", "", "")
			}
		}
	}
	t.note("Median and range. A pause is the longest time between two acknowledged writes of one of %d go-redis clients, which have default settings and wait %v between writes. "+
		"Errors and lost and duplicate writes are totals of the runs that recovered; Vedette's cover both of its columns.", faultClients, retryAfter)
	t.note("Vedette is what `vedette init` and `vedette install` write, behind a local proxy. Redis replicates asynchronously without TLS, its clients are failover clients, "+
		"and Redis Sentinel has `down-after-milliseconds %d`. For disk faults, it has %d and `appendfsync always`. Each host is a network namespace, and all share one machine.",
		silentDetection.Milliseconds(), diskDetection.Milliseconds())
}

func formatPause(j *journal, name, side string) string {
	text := formatRange(j.values(name, side, "pause_ms"), 0)
	if n := sum(j.values(name, side, "gave_up")); n > 0 {
		text += fmt.Sprintf("; no recovery in %.0f of %d runs", n, len(j.values(name, side, "pause_ms")))
	}
	return text
}

// formatAnomalies returns the total errors, lost writes and duplicates of the runs that recovered.
func formatAnomalies(j *journal, side string, names ...string) string {
	var failed, lost, duplicates []float64
	for _, name := range names {
		failed, lost = append(failed, j.values(name, side, "errors")...), append(lost, j.values(name, side, "lost")...)
		duplicates = append(duplicates, j.values(name, side, "duplicates")...)
	}
	if len(failed) == 0 {
		return "–"
	}
	return fmt.Sprintf("%.0f, %.0f, %.0f", sum(failed), sum(lost), sum(duplicates))
}
