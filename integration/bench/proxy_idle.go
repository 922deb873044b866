package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// withoutIdle is the baseline of an [idleFault]: only the active clients are connected.
const withoutIdle = "no-idle"

// idleFault is a fault that replaces the master of the reference deployment, while many connections to its
// proxy, or many other proxies, are idle.
type idleFault struct {
	benchCase
	conns  int
	inject func(context.Context, *loopback.Set, *admin.Deployment) error
	crowd  crowd // only in the fleet suite
}

func failOverAsPlanned(ctx context.Context, s *loopback.Set, a *admin.Deployment) error {
	_, err := a.Sentinel(ctx, s.Sentinels[0].Addr(), "SENTINEL", "FAILOVER", s.Name)
	return err
}

func killFirstServer(_ context.Context, s *loopback.Set, _ *admin.Deployment) error {
	return s.Servers[0].Signal(sigKill)
}

func freezeFirstServer(_ context.Context, s *loopback.Set, _ *admin.Deployment) error {
	return s.Servers[0].Signal(sigStop)
}

func idleFaults() []idleFault {
	return []idleFault{
		{benchCase: benchCase{"idle-planned", "Planned failover"}, conns: 2000, inject: failOverAsPlanned},
		{benchCase: benchCase{"idle-kill", "Master killed"}, conns: 10_000, inject: killFirstServer},
		{benchCase: benchCase{"idle-freeze", "Master frozen"}, conns: 10_000, inject: freezeFirstServer},
	}
}

func runIdleFaults(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		for _, f := range idleFaults() {
			for _, side := range rotated([]string{withoutIdle, vedetteSide}, pair) {
				if !b.includes(f.name) || b.journal.has(f.name, side, pair) {
					continue
				}
				m, err := f.measure(ctx, b, side)
				if err == nil {
					err = b.journal.add(f.name, side, pair, m)
				}
				if err != nil {
					return fmt.Errorf("%s with %s: %w", f.name, side, err)
				}
			}
		}
	}
	return nil
}

// idleCount returns the number of idle connections. A proxy reserves two file descriptors for each.
func (f idleFault) idleCount(b *bench, side string) int {
	switch {
	case side == withoutIdle:
		return 0
	case b.quick:
		return f.conns / 50
	}
	return min(f.conns, frontend.MaxClientsForFileLimit()/2-100)
}

// measure starts a deployment with the idle connections or proxies, and injects the fault while default clients write.
func (f idleFault) measure(ctx context.Context, b *bench, side string) (metrics, error) {
	n := f.idleCount(b, side)
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	c, maxClients := b.referenceConfig(vedetteSide), strconv.Itoa(f.conns+f.conns/8+100+4*f.crowd.count) // one host gets nine tenths
	c.ServerLines = []string{"maxclients " + maxClients}
	set, err := b.startReference(ctx, c, "--maxclients", maxClients)
	if err != nil {
		return nil, err
	}
	defer set.Close()
	if f.crowd.kind != "" {
		if err := endpointOf(set).fill(ctx, fleetDataset()); err != nil {
			return nil, err
		}
	}
	fleet, err := f.crowd.start(ctx, b, set)
	for _, p := range fleet {
		defer p.Kill()
	}
	if err != nil {
		return nil, err
	}
	crowdClients, err := f.crowd.connectClients(ctx, set, fleet)
	defer crowdClients.close()
	if err != nil {
		return nil, err
	}
	operator, idle, m := admin.Open(set.Admin), make(idleConns, n), metrics{"connections": float64(n)}
	defer operator.Close()
	defer idle.close()
	if err := idle.open(ctx, set, m); err != nil {
		return nil, err
	}
	writing, abort := context.WithCancel(ctx)
	a := startApplication(writing, "writer", func() *redis.Client {
		return redis.NewClient(&redis.Options{Addr: set.Proxy.Addr(), Password: set.Password()})
	}, retryAfter)
	defer a.stop()
	defer abort()
	if err := a.awaitSteady(ctx, steadyTime); err != nil {
		return nil, err
	}
	if master, err := set.Master(ctx); err != nil || master != 0 {
		return nil, cmp.Or(err, errors.New("the sentinels failed over before the fault"))
	}
	if err := f.crowd.beginRush(fleet); err != nil {
		return nil, err
	}
	injected := time.Now()
	if err := f.inject(ctx, set, operator); err != nil {
		return nil, err
	}
	if err := awaitResumed(ctx, set, operator, n+len(crowdClients)+faultClients); err != nil {
		return nil, err
	}
	m["resume_ms"] = milliseconds(time.Since(injected))
	if err := a.awaitSteady(ctx, steadyTime); err != nil {
		return nil, err
	}
	ended := time.Now()
	a.stop()
	m["pause_ms"], m["anomalies"] = milliseconds(a.longestPause(injected, ended)), float64(idle.countAnomalies(ctx)+crowdClients.countAnomalies(ctx))
	for _, w := range a.writers {
		m["anomalies"] += float64(w.sent - len(w.acks))
	}
	return m, nil
}

// awaitResumed waits until a former replica serves n proxy sessions.
func awaitResumed(ctx context.Context, set *loopback.Set, operator *admin.Deployment, n int) error {
	for sleep(ctx, 50*time.Millisecond) == nil {
		for _, p := range set.Servers[1:] {
			// The field is missing before the promotion, which also disconnects this client.
			v, _ := operator.Data(ctx, p.Addr(), "INFO", "replication")
			for _, f := range info.Parse(v.Text()) {
				if resumed, _ := strconv.Atoi(f.Value); f.Name == "proxy_connections" && resumed >= n {
					return nil
				}
			}
		}
	}
	return errors.New("the sessions were not resumed")
}

// idleConns are connections to a proxy, each of which has incremented its own key once.
type idleConns []*client.Conn

// idleBufferBytes keeps thousands of connections small.
const idleBufferBytes = 256

func (conns idleConns) connect(ctx context.Context, dial func(context.Context, int) (*client.Conn, error)) error {
	return cmp.Or(conns.each(func(i int) (err error) {
		if conns[i], err = dial(ctx, i); err == nil {
			_, err = conns[i].Do(ctx, "INCR", i)
		}
		return err
	})...)
}

// open connects them, and adds the proxy's memory use for each to m.
func (conns idleConns) open(ctx context.Context, set *loopback.Set, m metrics) error {
	proxy := &process{set.Proxy}
	before, err1 := proxy.rss()
	err := conns.connect(ctx, func(ctx context.Context, _ int) (*client.Conn, error) {
		return client.Dial(ctx, "tcp", proxy.Addr(), client.Options{Password: set.Password(), BufferBytes: idleBufferBytes})
	})
	after, err2 := proxy.rss()
	if len(conns) > 0 {
		m["kb"] = (after - before) / float64(len(conns)) / 1e3
	}
	return cmp.Or(err, err1, err2)
}

// countAnomalies returns how many connections are closed, or have lost or duplicated their write.
func (conns idleConns) countAnomalies(ctx context.Context) int {
	return len(conns.each(func(i int) error {
		v, err := conns[i].Do(ctx, "INCR", i)
		if err == nil && v.Int != 2 {
			err = fmt.Errorf("INCR returned %d", v.Int)
		}
		return err
	}))
}

// each calls do for every connection and returns the errors. The calls overlap, so that writes share fsyncs.
func (conns idleConns) each(do func(i int) error) (errs []error) {
	const workers = 16
	var mu sync.Mutex // guards errs
	var wg sync.WaitGroup
	for first := range workers {
		wg.Go(func() {
			for i := first; i < len(conns); i += workers {
				if err := do(i); err != nil {
					mu.Lock()
					errs = append(errs, err)
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	return errs
}

func (conns idleConns) close() {
	for _, c := range conns {
		if c != nil {
			c.Close()
		}
	}
}

func reportIdleFaults(t *table, j *journal) {
	for _, f := range idleFaults() {
		if j.pairs(f.name) == 0 {
			continue
		}
		title := fmt.Sprintf("%s, %s idle connections: ", f.title, formatMedian(j.values(f.name, vedetteSide, "connections"), 0))
		for _, m := range []struct {
			key, title string
			digits     int
		}{
			{"pause_ms", "longest pause of active clients, ms", 0}, {"resume_ms", "until all are resumed, ms", 0},
			{"anomalies", "errors, duplicates and losses", 0}, {"kb", "proxy RSS each, KB", 1},
		} {
			if len(j.values(f.name, vedetteSide, m.key)) == 0 {
				continue
			}
			t.row(title+m.title, formatRange(j.values(f.name, withoutIdle, m.key), m.digits), formatRange(j.values(f.name, vedetteSide, m.key), m.digits), "–", "–")
			title = "The same: "
		}
	}
}
