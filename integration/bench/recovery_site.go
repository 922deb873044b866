package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/internal/info"
)

const (
	recoveryValueBytes = 500
	keysPerMB          = 1900
	// recoveryTimeout bounds filling a site, and each event with its recovery.
	recoveryTimeout = 15 * time.Minute
)

// fullSite is a site with a large dataset.
type fullSite struct {
	*site
	keys       int
	quick      bool
	masterHost int // as of the start of the current event
}

// store overwrites n keys with values that cannot be compressed.
func (s *fullSite) store(ctx context.Context, c *redis.Client, first, n int) error {
	values, args := make([]byte, n*recoveryValueBytes), make([]any, 0, 2*n)
	rand.Read(values)
	for i := range n {
		args = append(args, fmt.Sprint("data:", (first+i)%s.keys), values[i*recoveryValueBytes:][:recoveryValueBytes])
	}
	return c.MSet(ctx, args...).Err()
}

func (s *fullSite) fill(ctx context.Context) error {
	const batch = 950
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	c := s.applicationClient()
	defer c.Close()
	var g errgroup.Group
	g.SetLimit(4)
	for first := 0; first < s.keys && ctx.Err() == nil; first += batch {
		g.Go(func() error { return poll(ctx, func() error { return s.store(ctx, c, first, batch) }) })
	}
	return cmp.Or(g.Wait(), ctx.Err(), s.awaitReplicas(ctx, 2), s.awaitIdleDisks(ctx))
}

// repeat calls f at an interval until stop is called.
func repeat(ctx context.Context, interval time.Duration, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(interval); ctx.Err() == nil; <-tick {
			f(ctx)
		}
	})
	return func() { cancel(); running.Wait() }
}

// measure runs an event under steady writes. The pause includes the background work that the event causes.
func (s *fullSite) measure(ctx context.Context, e recoveryEvent) (m metrics, err error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	bulk, next := s.applicationClient(), 0
	defer bulk.Close()
	defer repeat(ctx, 10*time.Millisecond, func(ctx context.Context) {
		next += keysPerMB / 100
		_ = s.store(ctx, bulk, next, keysPerMB/100) // only the default clients are judged
	})()
	a := startApplication(ctx, e.name, s.applicationClient, retryAfter)
	defer a.stop()
	if err := a.awaitSteady(ctx, steadyTime); err != nil {
		return nil, err
	}
	if s.masterHost, err = s.master(ctx); err != nil {
		return nil, err
	}
	before, began := s.records(), time.Now()
	if err := e.run(s, ctx); err != nil {
		return nil, err
	}
	healed := time.Now()
	err = s.awaitReplicas(ctx, 2)
	m = metrics{"redundant_s": time.Since(healed).Seconds()}
	if err := cmp.Or(err, s.awaitIdleDisks(ctx), a.awaitSteady(ctx, steadyTime)); err != nil {
		return nil, err
	}
	ended := time.Now()
	a.stop()
	m["pause_ms"] = milliseconds(a.longestPause(began, ended))
	for host, now := range s.records() {
		now.addSince(before[host], m)
	}
	return m, s.verify(ctx, a, m)
}

// awaitReplicas waits until n replicas follow the master, by their own account and by the master's.
func (s *fullSite) awaitReplicas(ctx context.Context, n int) error {
	return poll(ctx, func() error {
		master, err := s.master(ctx)
		if err != nil {
			return err
		}
		following := 0
		for _, host := range dataHosts() {
			v, _ := s.server(ctx, host, "INFO", "replication")
			if f := info.Map(v.Text()); f["master_host"] == s.ips[master] && f["master_link_status"] == "up" {
				following++
			}
		}
		if following < n {
			return fmt.Errorf("%d replicas follow the master", following)
		}
		return s.checkReplicas(ctx, master, n)
	})
}

var savingPattern = regexp.MustCompile(`(rdb_bgsave_in_progress|aof_rewrite_in_progress|aof_rewrite_scheduled):1`)

// awaitIdleDisks waits until no server is writing a snapshot.
func (s *fullSite) awaitIdleDisks(ctx context.Context) error {
	return poll(ctx, func() error {
		for _, host := range dataHosts() {
			if v, err := s.server(ctx, host, "INFO", "persistence"); err != nil || savingPattern.MatchString(v.Text()) {
				return cmp.Or(err, fmt.Errorf("server %d is saving", host))
			}
		}
		return nil
	})
}

// serverRecord is what a server has done so far. Its log file, unlike its counters, survives a restart.
type serverRecord struct {
	log          []byte
	pid          int
	writtenBytes int64
}

func (s *fullSite) records() (all []serverRecord) {
	for _, p := range s.servers {
		log, _ := os.ReadFile(filepath.Join(p.Dir, "log"))
		io, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", p.PID()))
		r := serverRecord{log: log, pid: p.PID()}
		_, rest, _ := strings.Cut(string(io), "\nwrite_bytes:")
		_, _ = fmt.Sscan(rest, &r.writtenBytes) // missing without the kernel's I/O accounting
		all = append(all, r)
	}
	return all
}

var loadPattern = regexp.MustCompile(`DB loaded from append only file: ([0-9.]+) seconds`)

func (r serverRecord) addSince(before serverRecord, m metrics) {
	if r.pid == before.pid {
		r.writtenBytes -= before.writtenBytes
	}
	log := r.log[len(before.log):]
	m["written_mb"] += float64(r.writtenBytes) / 1e6
	m["full_syncs"] += float64(bytes.Count(log, []byte("Full resync from master")))
	m["rescue_files"] += float64(bytes.Count(log, []byte("saving a rescue file")))
	for _, match := range loadPattern.FindAllSubmatch(log, -1) {
		seconds, _ := strconv.ParseFloat(string(match[1]), 64)
		m["load_s"] = max(m["load_s"], seconds)
	}
}
