package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
)

// recoveryEvent is one row of the recovery suite. run returns once all processes are running again.
type recoveryEvent struct {
	name, title string
	run         func(*fullSite, context.Context) error
}

func recoveryEvents() []recoveryEvent {
	return []recoveryEvent{
		{"steady", "No fault, 70 s", func(s *fullSite, ctx context.Context) error { return s.pass(ctx, 70*time.Second) }},
		{"restart", "A replica restarts cleanly", (*fullSite).restartReplica},
		{"kill", "The master is killed and restarted", (*fullSite).crashMaster},
		{"reboot", "A replica's host is down for 60 s", (*fullSite).rebootReplicaHost},
		{"freeze", "The master freezes for 1.5 s", (*fullSite).freezeMaster},
		{"wait", "Planned failover while a client repeats `WAIT 3 1`", (*fullSite).failOverDuringWait},
		{"torn", "A replica's last AOF write is torn", (*fullSite).tearLastWrite},
		{"missed", "A replica misses two failovers", (*fullSite).missTwoFailovers},
		{"kill-all", "All servers and sentinels are killed and restarted", (*fullSite).crashAll},
		{"rewrite", "The master rewrites its AOF", (*fullSite).rewrite},
	}
}

func (e recoveryEvent) caseName(mb int) string { return fmt.Sprintf("%s-%d", e.name, mb) }

func (o *options) recoverySizes() []int {
	if o.quick {
		return []int{10}
	}
	return o.recoveryMB
}

func recoverySuite() suite {
	return suite{
		name: "recovery", title: "Recovery with data", run: runRecovery, report: reportRecovery,
		cases: func(o *options) (cases []benchCase) {
			for _, e := range recoveryEvents() {
				for _, mb := range o.recoverySizes() {
					cases = append(cases, benchCase{e.caseName(mb), fmt.Sprintf("%s; %d MB", e.title, mb)})
				}
			}
			return cases
		},
	}
}

func runRecovery(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, mb := range b.recoverySizes() {
			for _, side := range sides(pair) {
				if err := b.runRecoveryEvents(ctx, side, mb, pair); err != nil {
					return fmt.Errorf("%d MB with %s: %w", mb, side, err)
				}
			}
		}
	}
	return nil
}

// runRecoveryEvents runs the events one after another on one site, because filling it takes longer than most of them.
func (b *bench) runRecoveryEvents(ctx context.Context, side string, mb, pair int) error {
	events := slices.DeleteFunc(recoveryEvents(), func(e recoveryEvent) bool {
		return !b.includes(e.caseName(mb)) || b.journal.has(e.caseName(mb), side, pair)
	})
	if len(events) == 0 || side == redisSide && b.faults.noRedis {
		return nil
	}
	empty, err := b.startSite(ctx, side, "recovery", siteSettings{downAfter: diskDetection, aof: true})
	if err != nil {
		return err
	}
	defer empty.close()
	s := &fullSite{site: empty, keys: mb * keysPerMB, quick: b.quick}
	if err := s.fill(ctx); err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	for _, e := range events {
		m, err := s.measure(ctx, e)
		if side == redisSide && errors.Is(err, context.DeadlineExceeded) {
			// With its default output buffer limit, Redis can repeat full syncs indefinitely.
			fmt.Fprintf(os.Stderr, "%s: Redis did not recover, so its remaining events are skipped: %v\n", e.caseName(mb), err)
			return nil
		}
		if err == nil {
			err = b.journal.add(e.caseName(mb), side, pair, m)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// pass lets a long time pass, or a short one in a test of the harness.
func (s *fullSite) pass(ctx context.Context, d time.Duration) error {
	if s.quick {
		d = 2 * time.Second
	}
	return sleep(ctx, d)
}

func (s *fullSite) replica() int { return (s.masterHost + 1) % len(s.servers) }

func (s *fullSite) startServer(host int) error {
	return s.network.Hosts[host].Do(s.servers[host].Start)
}

func (s *fullSite) startHost(host int) error {
	return errors.Join(s.startServer(host), s.network.Hosts[host].Do(s.sentinels[host].Start))
}

func (s *fullSite) stopServer(ctx context.Context, host int) error {
	if err := s.servers[host].Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-s.servers[host].Done():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *fullSite) restartReplica(ctx context.Context) error {
	if err := s.stopServer(ctx, s.replica()); err != nil {
		return err
	}
	return s.startServer(s.replica())
}

func (s *fullSite) crashMaster(ctx context.Context) error {
	s.servers[s.masterHost].Kill()
	return cmp.Or(s.awaitSuccessor(ctx, s.masterHost), s.startServer(s.masterHost))
}

func (s *fullSite) rebootReplicaHost(ctx context.Context) error {
	host := s.replica()
	heal, err := s.network.Drop(sandbox.Between([]int{host}, append(dataHosts(), applicationHost)))
	if err != nil {
		return err
	}
	s.sentinels[host].Kill()
	s.servers[host].Kill()
	return cmp.Or(s.pass(ctx, time.Minute), heal(), s.startHost(host))
}

func (s *fullSite) freezeMaster(ctx context.Context) error {
	master := s.servers[s.masterHost]
	return cmp.Or(master.Signal(sigStop), sleep(ctx, 1500*time.Millisecond), master.Signal(sigCont))
}

func (s *fullSite) failOverDuringWait(ctx context.Context) error {
	c := s.applicationClient()
	defer c.Close()
	defer repeat(ctx, time.Millisecond, func(ctx context.Context) { c.Wait(ctx, 3, time.Millisecond) })()
	return cmp.Or(sleep(ctx, 200*time.Millisecond), s.failOver(ctx))
}

func (s *fullSite) failOver(ctx context.Context) error {
	old, err := s.master(ctx)
	if err == nil {
		err = s.await(ctx, func() error { return requestFailover(ctx, s.site, 0) })
	}
	if err != nil {
		return err
	}
	return s.awaitSuccessor(ctx, old)
}

func (s *fullSite) awaitSuccessor(ctx context.Context, old int) error {
	return s.await(ctx, func() error {
		if master, err := s.master(ctx); err != nil || master != old {
			return err
		}
		return errors.New("the master has not changed")
	})
}

// tearLastWrite stands in for a power failure. The host's boot ID stays the same.
func (s *fullSite) tearLastWrite(context.Context) error {
	p := s.servers[s.replica()]
	p.Kill()
	files, _ := filepath.Glob(filepath.Join(p.Dir, "appendonlydir", "*.incr.aof"))
	if len(files) == 0 {
		return fmt.Errorf("%s has no AOF", p.Dir)
	}
	last := slices.MaxFunc(files, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	stat, err := os.Stat(last)
	if err != nil {
		return err
	}
	return cmp.Or(os.Truncate(last, max(stat.Size()-30, 0)), s.startServer(s.replica()))
}

func (s *fullSite) missTwoFailovers(ctx context.Context) error {
	err := s.stopServer(ctx, s.replica())
	for i := 0; i < 2 && err == nil; i++ {
		err = cmp.Or(sleep(ctx, 3*time.Second), s.awaitReplicas(ctx, 1), s.failOver(ctx))
	}
	return cmp.Or(err, s.startServer(s.replica()))
}

func (s *fullSite) crashAll(ctx context.Context) (err error) {
	for _, host := range dataHosts() {
		err = errors.Join(err, killProcesses(ctx, s.site, host))
	}
	for _, p := range slices.Concat(s.servers, s.sentinels) {
		<-p.Done()
	}
	for _, host := range dataHosts() {
		err = errors.Join(err, s.startHost(host))
	}
	return err
}

func (s *fullSite) rewrite(ctx context.Context) error {
	if _, err := s.server(ctx, s.masterHost, "BGREWRITEAOF"); err != nil {
		return err
	}
	return s.awaitIdleDisks(ctx)
}

func reportRecovery(t *table, j *journal, cases []benchCase) {
	t.head = []string{"Vedette / Redis", "longest pause, ms", "load, s", "three copies after, s", "full syncs", "rescue files", "written to disk, MB", "errors, lost, duplicates"}
	for _, c := range cases {
		both := func(metric string, digits int) string {
			return formatRange(j.values(c.name, vedetteSide, metric), digits) + " / " + formatRange(j.values(c.name, redisSide, metric), digits)
		}
		if j.pairs(c.name) > 0 {
			t.row(c.title, both("pause_ms", 0), both("load_s", 1), both("redundant_s", 1), both("full_syncs", 0), formatRange(j.values(c.name, vedetteSide, "rescue_files"), 0),
				both("written_mb", 0), formatAnomalies(j, vedetteSide, c.name)+" / "+formatAnomalies(j, redisSide, c.name))
		}
	}
	t.note("The hosts and the %d default clients are those of the faults suite. One more client overwrites 1 MB of random %d-byte values per second. "+
		"The load is the longest that a server logged, and the time until three copies counts from the last process's start. Disk writes are those of the three servers, without any before a restart.", faultClients, recoveryValueBytes)
	t.note("Redis replicates asynchronously without TLS or save points, and has `appendfsync always` and `down-after-milliseconds %d`, so it does not fail over during the freeze.", diskDetection.Milliseconds())
}
