package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// The sides of this suite. nearSite is a standby without the delay, which shows the cost of sharing the CPUs.
const oneSite, nearSite, asyncSite, syncSite = "one-site", "near", vedetteSide, "synchronous"

const siteRoundTrip = 50 * time.Millisecond

func standbyLoads() []load {
	return []load{{"set", 100, 1, 1, servingKeys}, {"set", 100, 50, 1, servingKeys}}
}

func standbySuite() suite {
	return suite{
		name: "standby", title: "Distant standby", run: runStandby, report: reportStandby,
		cases: func(*options) (cases []benchCase) {
			for _, l := range standbyLoads() {
				cases = append(cases, benchCase{l.name(), l.title()})
			}
			return cases
		},
	}
}

func runStandby(ctx context.Context, b *bench) error {
	order := []string{oneSite, nearSite, asyncSite, syncSite}
	for pair := range b.pairs {
		for i := range order {
			side := order[(pair+i)%len(order)]
			if err := b.measureSites(ctx, side, pair); err != nil {
				return fmt.Errorf("%s: %w", side, err)
			}
		}
	}
	return nil
}

func (b *bench) measureSites(ctx context.Context, side string, pair int) error {
	loads := slices.DeleteFunc(standbyLoads(), func(l load) bool { return !b.includes(l.name()) || b.journal.has(l.name(), side, pair) })
	if len(loads) == 0 {
		return nil
	}
	set, err := loopback.Start(ctx, b.referenceConfig(vedetteSide))
	if err != nil {
		return err
	}
	defer set.Close()
	if side != oneSite {
		if err := b.addSite(ctx, set, side); err != nil {
			return err
		}
	}
	for _, l := range loads {
		n := l.requests(b.quick) / 8
		if side == syncSite {
			n = 20 * l.conns
		}
		m, err := l.run(ctx, &process{set.Proxy}, n, "-a", set.Password())
		if err == nil {
			err = b.journal.add(l.name(), side, pair, m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addSite adds two servers to set, which reach the master through a slow relay.
func (b *bench) addSite(ctx context.Context, set *loopback.Set, side string) error {
	d, master := admin.Open(set.Admin), set.Servers[0]
	defer d.Close()
	ln, err := net.Listen("tcp", child.Host+":0")
	if err != nil {
		return err
	}
	if side != nearSite {
		ln = distantListener{ln}
	}
	set.Relays = append(set.Relays, loopback.StartRelay(ln, master.Addr(), nil))
	// Each step is repeated until it succeeds. After a timeout, the rest is skipped.
	until := func(f func() error) {
		if err == nil {
			err = master.Until(ctx, time.Minute, f)
		}
	}
	send := func(p *child.Process, args ...any) {
		until(func() error { _, err := d.Data(ctx, p.Addr(), args...); return err })
	}
	configure := func(option string, value any) {
		until(func() error { _, err := d.Any(ctx, "SENTINEL", "SET", set.Name, option, value); return err })
	}
	await := func(p *child.Process, text string, count int) (fields map[string]string) {
		until(func() error {
			v, _ := d.Data(ctx, p.Addr(), "INFO", "replication")
			if fields = info.Map(v.Text()); strings.Count(v.Text(), text) != count {
				return fmt.Errorf("want %d of %q in %s", count, text, v.Text())
			}
			return nil
		})
		return fields
	}
	for _, p := range set.Servers {
		send(p, "CONFIG", "SET", "availability-zone", "east", "repl-diskless-sync-delay", 0)
	}
	for range 2 {
		until(func() error { return b.addDistantServer(set) })
	}
	term := await(master, "copy=in", 4)["noloss_term"]
	configure("failover-timeout", time.Hour.Milliseconds()) // for so long, the sentinels leave the relay in place
	for _, p := range set.Servers[loopback.Members:] {
		send(p, "NOLOSS", "FOLLOW", term, child.Host, ln.Addr().(*net.TCPAddr).Port)
		await(p, "master_link_status:up", 1)
	}
	if await(master, "copy=in", 4); side != syncSite {
		configure("distant-zones", "west")
		await(master, "copy=standby", 2)
	}
	return err
}

// addDistantServer starts a replica with the configuration of an existing one, but without an AOF.
func (b *bench) addDistantServer(set *loopback.Set) error {
	model := set.Servers[1]
	text, err := os.ReadFile(filepath.Join(model.Dir, model.Args[1]))
	if err != nil {
		return err
	}
	p := &child.Process{Program: model.Program, Env: model.Env}
	if p.Port, err = b.ports.Free(); err != nil {
		return err
	}
	if p.Dir, err = os.MkdirTemp(set.Dir, "west"); err != nil {
		return err
	}
	port := strconv.Itoa(p.Port)
	p.Args = append(slices.Clone(model.Args), "--dir", p.Dir, "--tls-port", port, "--replica-announce-port", port, "--availability-zone", "west", "--appendonly", "no")
	if err := os.WriteFile(filepath.Join(p.Dir, p.Args[1]), text, 0o600); err != nil {
		return err
	}
	set.Servers = append(set.Servers, p)
	return p.Start()
}

// distantListener delays all that is written to its connections by siteRoundTrip.
type distantListener struct{ net.Listener }

func (l distantListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &distantConn{conn, make(chan delayedWrite, 1<<14), ctx.Done(), cancel}
	go c.deliver()
	return c, nil
}

type distantConn struct {
	net.Conn
	queue  chan delayedWrite
	closed <-chan struct{}
	cancel func()
}

type delayedWrite struct {
	data []byte
	due  time.Time
}

func (c *distantConn) Write(p []byte) (int, error) {
	select {
	case c.queue <- delayedWrite{slices.Clone(p), time.Now().Add(siteRoundTrip)}:
		return len(p), nil
	case <-c.closed:
		return 0, net.ErrClosed
	}
}

func (c *distantConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}

func (c *distantConn) deliver() {
	for {
		select {
		case w := <-c.queue:
			time.Sleep(time.Until(w.due))
			_, _ = c.Conn.Write(w.data) // the relay's read fails too
		case <-c.closed:
			return
		}
	}
}

func reportStandby(t *table, j *journal, cases []benchCase) {
	t.head = []string{"latency, ms", "one site", "standby, 0 ms", "standby, 50 ms", "in sync, 50 ms", "50 ms/one site", "50 ms/0 ms"}
	for _, c := range cases {
		for _, quantile := range []string{"p50", "p99"} {
			if metric := quantile + "_ms"; j.pairs(c.name) > 0 {
				median := func(side string) string { return formatMedian(j.values(c.name, side, metric), 2) }
				t.row(c.title+": "+quantile, median(oneSite), median(nearSite), median(asyncSite), median(syncSite),
					formatQuartiles(j.ratiosBetween(c.name, asyncSite, oneSite, metric), 2), formatQuartiles(j.ratiosBetween(c.name, asyncSite, nearSite, metric), 2))
			}
		}
	}
	t.note("Both sites, the delaying relay and the clients share one host's CPUs. The second site has no AOF, because it would share the disk too.")
}
