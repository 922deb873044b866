package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	soakCase          = "soak"
	soakLossPercent   = 1
	soakValueBytes    = 100e6
	soakWriteInterval = 20 * time.Millisecond

	lossyCase        = "lossy-link"
	lossyLinkPercent = 10
	lossyLinkTime    = 30 * time.Second
)

// A stressor repeats a demanding operation that is not a failure.
type stressor struct {
	name, title string
	every       time.Duration // on average, so that stressors sometimes overlap
	run         func(ctx context.Context, s *site, c *redis.Client) error
}

func stressors() []stressor {
	largeValue := sync.OnceValue(func() []byte {
		value := make([]byte, soakValueBytes)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value) // incompressible; cannot fail
		return value
	})
	return []stressor{
		{"commands", "Commands of 3 s", 15 * time.Second, func(ctx context.Context, s *site, _ *redis.Client) error {
			// Unlike a script, DEBUG SLEEP takes the same time however little CPU the server gets.
			master, err := s.master(ctx)
			if err == nil {
				_, err = s.server(ctx, master, "DEBUG", "SLEEP", 3)
			}
			return err
		}},
		{"snapshots", "Snapshots and AOF rewrites", 10 * time.Second, func(ctx context.Context, s *site, _ *redis.Client) error {
			_, err := s.server(ctx, rand.N(applicationHost), []string{"BGSAVE", "BGREWRITEAOF"}[rand.N(2)])
			if err != nil && strings.HasPrefix(err.Error(), "ERR") {
				return errSkipped // another one is in progress
			}
			return err
		}},
		{"values", "Writes and reads of 100 MB", 30 * time.Second, func(ctx context.Context, _ *site, c *redis.Client) error {
			return errors.Join(c.Set(ctx, "large", largeValue(), 0).Err(), c.Get(ctx, "large").Err())
		}},
	}
}

var errSkipped = errors.New("skipped")

func soakSuite() suite {
	return suite{
		name: "soak", title: "False failovers", report: reportSoak,
		run:   func(ctx context.Context, b *bench) error { return errors.Join(runLossyLink(ctx, b), runSoak(ctx, b)) },
		cases: func(*options) []benchCase { return []benchCase{{soakCase, "Soak"}, {lossyCase, "Lossy link"}} },
	}
}

// runSoak overloads one site and counts its failovers. It runs once, whatever the number of pairs.
func runSoak(ctx context.Context, b *bench) error {
	if !b.includes(soakCase) || b.journal.has(soakCase, vedetteSide, 0) {
		return nil
	}
	s, err := b.startSite(ctx, vedetteSide, soakCase, siteSettings{serverArgs: []string{"--enable-debug-command", "yes"}})
	if err != nil {
		return err
	}
	defer s.close()
	a := startApplication(ctx, "writer", s.applicationClient, soakWriteInterval)
	defer a.stop()
	began := time.Now()
	m, err := b.overload(ctx, s)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()
	if err := a.awaitWrites(limited); err != nil {
		return fmt.Errorf("%w, after %v", err, m)
	}
	ended := time.Now()
	a.stop()
	m["pause_ms"] = milliseconds(a.longestPause(began, ended))
	for _, w := range a.writers {
		for _, write := range w.timedOut {
			logOperation(w.prefix, write.sent, write.took, write.err)
		}
	}
	// Every attempt counts, even if it was aborted: it can have paused the clients.
	history, err := s.sentinel(ctx, otherHost, "HISTORY", masterName)
	m["failovers"] = float64(len(history.Array))
	for _, record := range history.Array {
		logFailover(record)
	}
	m["timeout_errors"], m["timeout_duplicates"] = 0, 0
	if err := errors.Join(err, s.verify(ctx, a, m)); err != nil {
		return fmt.Errorf("%w, after %v", err, m)
	}
	return b.journal.add(soakCase, vedetteSide, 0, m)
}

// logOperation prints a line of the timeline that attributes the clients' timeouts to the stressors.
func logOperation(name string, began time.Time, took time.Duration, err error) {
	fmt.Fprintf(os.Stderr, "%s %s took %v, error: %v\n", began.Format("15:04:05.000"), name, took.Round(time.Millisecond), err)
}

// logFailover prints a record of SENTINEL HISTORY, which has the time and the verdict of a false failover.
func logFailover(record resp.Value) {
	var fields []string
	for pair := range slices.Chunk(record.Array, 2) {
		fields = append(fields, pair[0].Text()+"="+strconv.Quote(pair[len(pair)-1].Text()))
	}
	fmt.Fprintln(os.Stderr, "failover:", strings.Join(fields, " "))
}

// runLossyLink drops packets between the master's host and a replica's, with the Raft leader on each host in turn.
func runLossyLink(ctx context.Context, b *bench) error {
	for pair := range min(b.pairs, len(dataHosts())) {
		if !b.includes(lossyCase) || b.journal.has(lossyCase, vedetteSide, pair) {
			continue
		}
		m, err := b.measureLossyLink(ctx, (replicaHost+pair)%len(dataHosts()))
		if err == nil {
			err = b.journal.add(lossyCase, vedetteSide, pair, m)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", lossyCase, err)
		}
	}
	return nil
}

func (b *bench) measureLossyLink(ctx context.Context, leader int) (metrics, error) {
	s, err := b.startSite(ctx, vedetteSide, lossyCase, siteSettings{})
	if err != nil {
		return nil, err
	}
	defer s.close()
	a := startApplication(ctx, "writer", s.applicationClient, soakWriteInterval)
	defer a.stop()
	limited, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()
	if err := errors.Join(a.awaitWrites(limited), s.moveRaftLeader(ctx, leader)); err != nil {
		return nil, err
	}
	before, err1 := s.inSyncVersion(ctx)
	began := time.Now()
	heal, err2 := s.network.LoseOn(sandbox.Between([]int{masterHost}, []int{replicaHost}), lossyLinkPercent)
	if err := errors.Join(err1, err2, sleep(ctx, lossyLinkTime)); err != nil {
		return nil, err
	}
	after, err := s.inSyncVersion(ctx)
	ended := time.Now()
	if err := errors.Join(err, heal(), s.await(ctx, func() error { return s.checkReplicas(ctx, masterHost, 2) })); err != nil {
		return nil, err
	}
	m := metrics{"changes": after - before, "return_ms": milliseconds(time.Since(ended))}
	a.stop()
	m["pause_ms"] = milliseconds(a.longestPause(began, ended))
	return m, s.verify(ctx, a, m)
}

// inSyncVersion returns the version of the initial master's in-sync set, which counts its changes.
func (s *site) inSyncVersion(ctx context.Context) (version float64, err error) {
	v, err := s.server(ctx, masterHost, "INFO", "replication")
	if _, rest, _ := strings.Cut(v.Text(), "noloss_version:"); err == nil {
		_, err = fmt.Sscan(rest, &version)
	}
	return version, err
}

// overload applies the CPU burners, the packet loss and the stressors for the duration of the soak.
func (b *bench) overload(ctx context.Context, s *site) (metrics, error) {
	burn := []string{"sh", "-c", "while :; do :; done"}
	if b.faults.idleBurners {
		burn = append([]string{"chrt", "--idle", "0"}, burn...)
	}
	for range runtime.NumCPU() {
		burner := &child.Process{Program: burn[0], Args: burn[1:], Dir: s.dir}
		if err := burner.Start(); err != nil {
			return nil, err
		}
		defer burner.Kill()
	}
	heal, err := s.network.Lose(soakLossPercent)
	if err != nil {
		return nil, err
	}
	duration := b.faults.soak
	if b.quick {
		duration = min(duration, time.Minute)
	}
	o := s.applicationOptions()
	o.ReadTimeout, o.MaxRetries = time.Minute, -1
	c := redis.NewClient(o)
	defer c.Close()
	soaking, cancel := context.WithTimeout(ctx, duration)
	defer cancel()
	busyBefore, totalBefore, err1 := hostCPU()
	var running sync.WaitGroup
	var failures atomic.Int64
	done := make([]int, len(stressors()))
	for i, st := range stressors() {
		running.Go(func() {
			for sleep(soaking, rand.N(2*st.every)) == nil {
				began := time.Now()
				err := st.run(ctx, s, c)
				if logOperation(st.name, began, time.Since(began), err); err == nil {
					done[i]++
				} else if err != errSkipped {
					failures.Add(1)
				}
			}
		})
	}
	running.Wait()
	busy, total, err2 := hostCPU()
	m := metrics{"minutes": duration.Minutes(), "cpu_percent": 100 * (busy - busyBefore) / (total - totalBefore), "stressor_errors": float64(failures.Load())}
	for i, st := range stressors() {
		m[st.name] = float64(done[i])
	}
	return m, errors.Join(ctx.Err(), err1, err2, heal())
}

// hostCPU returns the busy and total time of all CPUs since boot, in ticks.
func hostCPU() (busy, total float64, err error) {
	const idle, ioWait, columns = 3, 4, 8 // see proc_stat(5)
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	for i, column := range strings.Fields(string(text))[1 : 1+columns] {
		ticks, err := strconv.ParseFloat(column, 64)
		if err != nil {
			return 0, 0, err
		}
		if total += ticks; i != idle && i != ioWait {
			busy += ticks
		}
	}
	return busy, total, nil
}

func reportSoak(t *table, j *journal, _ []benchCase) {
	t.head = []string{"measurement", "Vedette"}
	if j.pairs(soakCase) > 0 {
		reportOverload(t, j)
	}
	if j.pairs(lossyCase) == 0 {
		return
	}
	for _, r := range [][2]string{{"pause_ms", "longest pause, ms"}, {"changes", "changes of the in-sync set"}, {"return_ms", "from its repair until the replica is in sync, ms"}} {
		t.row("Lossy link: "+r[1], formatRange(j.values(lossyCase, vedetteSide, r[0]), 0))
	}
	t.row("Lossy link: errors, lost and duplicate writes", formatAnomalies(j, vedetteSide, lossyCase))
	t.note("The lossy link is a separate run without overload: %d %% packet loss between the master's host and a replica's for %v.", lossyLinkPercent, lossyLinkTime)
}

func reportOverload(t *table, j *journal) {
	rows := [][2]string{{"failovers", "Failovers, including aborted ones"}, {"minutes", "Duration, minutes"}, {"cpu_percent", "CPU utilization, %"}}
	for _, st := range stressors() {
		rows = append(rows, [2]string{st.name, st.title})
	}
	for _, r := range append(rows, [2]string{"stressor_errors", "Errors of those operations"}, [2]string{"pause_ms", "Default clients: longest pause, ms"}) {
		t.row(r[1], formatMedian(j.values(soakCase, vedetteSide, r[0]), 0))
	}
	t.row("Default clients: errors, lost and duplicate writes", formatAnomalies(j, vedetteSide, soakCase))
	t.row("Errors and duplicates of writes that outlasted the client's timeout", fmt.Sprintf("%.0f, %.0f",
		sum(j.values(soakCase, vedetteSide, "timeout_errors")), sum(j.values(soakCase, vedetteSide, "timeout_duplicates"))))
	t.note("The deployment of the faults suite, with %d %% packet loss between all hosts. The long command is `DEBUG SLEEP`, which the servers allow for this purpose.", soakLossPercent)
}
