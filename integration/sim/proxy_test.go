package sim

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/proxy"
)

var proxySeeds = flag.Uint64("proxy-seeds", 1, "number of seeds with random faults behind a proxy, per mode")

// proxyIP is where applications reach the proxy; no fault affects it. The proxy's own connections start
// at the host c.
const proxyIP = "10.0.9.2"

// proxyTimeout exceeds every outage that a script causes.
const proxyTimeout = 3 * time.Minute

// proxyNode is a simulated proxy.
type proxyNode struct {
	c    *cluster
	host *memnet.Host
	log  logBuffer
	// While breaking is positive, each write to a data server decrements it, and the last one breaks its
	// connection: the proxy sees it fail immediately, but the bytes arrive after lateness.
	breaking, lateness atomic.Int64
	attaches           atomic.Int64
	background         sync.WaitGroup
}

// withProxy runs f against a converged deployment with a proxy.
func withProxy(t *testing.T, seed uint64, noLoss bool, f func(c *cluster, p *proxyNode)) {
	withUncheckedCluster(t, seed, func(c *cluster) {
		c.writer.end()
		c.throttle(time.Second)
		if noLoss {
			c.inject("durable") // the in-sync set survives any combination of crashes
		}
		failoverVariant{noLoss: noLoss}.prepare(c)
		p, stop := startProxy(c, proxyIP, "c")
		defer stop()
		c.command(c.currentMaster(), "SET", "large", strings.Repeat("v", 3*memnet.BufferBytes))
		f(c, p)
	})
}

// startProxy starts a proxy that listens at ip, and connects from the named host.
func startProxy(c *cluster, ip, host string, tune ...func(*proxy.Options)) (p *proxyNode, stop func()) {
	p = &proxyNode{c: c, host: c.host(host)}
	p.log.start = c.start
	o := proxy.Options{Master: "m", Sentinel: client.Options{Dial: p.host.Dial}, DialServer: p.dial, SecureServer: proxy.NoTLS,
		Bind: []string{ip}, Port: 6380, HoldTimeout: proxyTimeout, Log: p.log.logger(),
		Listen: func(_ context.Context, _ string, port, _ int) (net.Listener, error) {
			return c.net.Host(ip).Listen(fmt.Sprint(":", port))
		}}
	for _, s := range c.sentinels {
		o.Sentinels = append(o.Sentinels, s.addr())
	}
	for _, change := range tune {
		change(&o)
	}
	proc := &process{host: c.net.Host(ip)}
	c.launch("proxy", proc, proxy.New(o).Run)
	time.Sleep(time.Second)
	return p, func() {
		proc.kill(func() {})
		if p.background.Wait(); c.t.Failed() {
			c.t.Logf("Proxy log:\n%s", &p.log)
		}
	}
}

func (p *proxyNode) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := p.host.Dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &breakableConn{Conn: conn, p: p}, nil
}

// breakAt breaks the connection of the proxy's nth next write.
func (p *proxyNode) breakAt(nth int64, lateness time.Duration) {
	p.lateness.Store(int64(lateness))
	p.breaking.Store(nth)
}

// breakableConn is a connection that can fail for the proxy without the server noticing.
type breakableConn struct {
	net.Conn
	p       *proxyNode
	broken  atomic.Bool
	session bool // it serves a client, and is not a control connection
}

func (c *breakableConn) Write(b []byte) (int, error) {
	if c.broken.Load() {
		return len(b), nil
	}
	if n := bytes.Count(b, []byte("PROXY.ATTACH")); n > 0 { // a tunnel writes for many sessions
		c.session = true
		c.p.attaches.Add(int64(n))
	}
	if !c.session || c.p.breaking.Add(-1) != 0 {
		return c.Conn.Write(b)
	}
	c.broken.Store(true)
	late, lateness := string(b), time.Duration(c.p.lateness.Load())
	c.p.background.Go(func() {
		time.Sleep(lateness)
		_ = c.SetWriteDeadline(time.Time{})
		_, _ = c.Conn.Write([]byte(late)) // the server may have fenced the connection
		time.Sleep(time.Second)
		c.Conn.Close()
	})
	return len(b), c.SetReadDeadline(time.Now())
}

func (c *breakableConn) Close() error {
	if c.broken.Load() {
		return nil
	}
	return c.Conn.Close()
}

// application is a client of the proxy that never retries. It owns a list, to which it appends the
// numbers from 1 on, and a counter, so it can predict every reply.
type application struct {
	c               *cluster
	conn            *client.Conn
	key             string
	pushed, counted int
	expected        []expectedReply
}

type expectedReply struct {
	text  string
	write bool
}

func newApplication(c *cluster, key string) *application {
	conn, err := client.Dial(c.ctx, "tcp", proxyIP+":6380", client.Options{Dial: c.net.Host(observerIP).Dial})
	c.must(err)
	a := &application{c: c, conn: conn, key: key}
	a.send("G")
	c.must(a.receive(true))
	return a
}

// send pipelines one operation per letter: Get, Incr, a Large read, Push, a Transaction, a Script or a
// Blocking pop.
func (a *application) send(program string) {
	add := func(want any, args ...any) {
		a.expected = append(a.expected, expectedReply{fmt.Sprint(want), args[0] != "GET"})
		_ = a.conn.Send(args...) // receive reports a broken connection
	}
	for _, op := range program {
		if strings.ContainsRune("PTSB", op) {
			a.pushed++
		}
		switch op {
		case 'G':
			add(strings.TrimLeft(fmt.Sprint(a.counted), "0"), "GET", a.key+":n")
		case 'I':
			a.counted++
			add(a.counted, "INCR", a.key+":n")
		case 'L':
			add(strings.Repeat("v", 3*memnet.BufferBytes), "GET", "large")
		case 'P':
			add(a.pushed, "RPUSH", a.key, a.pushed)
		case 'T':
			add("OK", "MULTI")
			add("QUEUED", "RPUSH", a.key, a.pushed)
			add(a.pushed, "EXEC")
		case 'S':
			add(a.pushed, "EVAL", "return redis.call('RPUSH',KEYS[1],ARGV[1])", 1, a.key, a.pushed)
		case 'B':
			add(1, "LPUSH", a.key+":queue", a.pushed)
			add(a.pushed, "BLMOVE", a.key+":queue", a.key, "LEFT", "RIGHT", 100)
		}
	}
	_ = a.conn.Flush(a.c.ctx)
}

// receive reads the outstanding replies. If exact is set, they must be those of a fault-free server.
func (a *application) receive(exact bool) error {
	ctx, cancel := context.WithTimeout(a.c.ctx, proxyTimeout)
	defer cancel()
	for ; len(a.expected) > 0; a.expected = a.expected[1:] {
		v, err := a.conn.Receive(ctx)
		if v.Err() != nil {
			err = nil // an error reply is a wrong reply
		}
		if len(v.Array) == 1 {
			v = v.Array[0]
		}
		want := a.expected[0]
		if exact {
			a.c.invariants.ProxyReply(a.key, want.write, v.Text(), want.text, err)
		}
		if err != nil {
			return fmt.Errorf("%s was disconnected: %w", a.key, err)
		}
		if exact && v.Text() != want.text {
			return fmt.Errorf("%s got a wrong reply: %.100q, want %.20q", a.key, v.Text(), want.text)
		}
	}
	return nil
}

// checkData verifies on the master that no write was repeated and, if exact is set, that none was lost.
func (a *application) checkData(exact bool) {
	var list, counter resp.Value
	a.c.await(settleTime, "a read from the master", func() string {
		var err error
		if list, err = a.c.client.do(a.c.ctx, a.c.currentMaster(), "LRANGE", a.key, 0, -1); err == nil {
			counter, err = a.c.client.do(a.c.ctx, a.c.currentMaster(), "INCRBY", a.key+":n", 0)
		}
		if err != nil {
			return err.Error()
		}
		return ""
	})
	seen := map[string]bool{}
	for _, v := range list.Array {
		seen[v.Text()] = true
	}
	if n := int(counter.Int); len(seen) < len(list.Array) || n > a.counted || exact && (len(seen) != a.pushed || n != a.counted) {
		a.c.t.Errorf("%s has wrong data: %d elements, %d distinct, %d pushed; counter %d, want %d", a.key, len(list.Array), len(seen), a.pushed, n, a.counted)
	}
}

// run sends random pipelines until stop is set, and sometimes breaks an upstream connection.
func (a *application) run(r *rand.Rand, p *proxyNode, exact bool, stop *atomic.Bool) (err error) {
	for err == nil && !stop.Load() {
		if r.IntN(20) == 0 {
			p.breakAt(1+r.Int64N(3), time.Duration(r.IntN(2)*r.IntN(100))*time.Millisecond)
		}
		program := ""
		if r.IntN(100) == 0 {
			program = "L"
		}
		for range 1 + r.IntN(5) {
			program += string("GGIIPTSB"[r.IntN(8)])
		}
		a.send(program)
		err = a.receive(exact)
		time.Sleep(time.Duration(r.IntN(40)) * time.Millisecond)
	}
	return err
}

// In no-loss mode the proxy's clients notice no fault, and no subscriber misses a message unnoticed.
// With asynchronous replication they may lose writes
// or be disconnected, but no write is executed twice and no client hangs.
func TestProxySeeds(t *testing.T) {
	for name, noLoss := range map[string]bool{"no-loss": true, "asynchronous": false} {
		t.Run(name, func(t *testing.T) {
			eachSeed(t, *proxySeeds, func(t *testing.T, n uint64) {
				withProxy(t, n, noLoss, func(c *cluster, p *proxyNode) { p.runSeed(n, noLoss) })
			})
		})
	}
}

func (p *proxyNode) runSeed(n uint64, noLoss bool) {
	c, r := p.c, rand.New(rand.NewPCG(n, 2))
	apps := []*application{newApplication(c, "a"), newApplication(c, "b"), newApplication(c, "c")}
	if noLoss {
		b := newMessageBus(c)
		defer b.stopProxy()
		defer b.check()
		b.startPublisher()
	}
	var stop atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop.Store(true)
	for i, a := range apps {
		wg.Go(func() {
			if err := a.run(rand.New(rand.NewPCG(n, uint64(3+i))), p, noLoss, &stop); err != nil && (noLoss || !errors.Is(err, io.EOF)) {
				c.t.Errorf("%.3fs: %v", time.Since(c.start).Seconds(), err)
			}
		})
	}
	var faults []fault
	for _, pair := range []string{"c n1", "c n2", "c n3", "n1 n2", "n1 n3", "n2 n3"} { // keeps requests in flight
		faults = append(faults, fault{0, fmt.Sprintf("delay %s %dms", pair, 1+r.IntN(15))})
	}
	first := []string{"kill m", "pause m", "part m", "part m c", "failover s1"}[n%5]
	faults = append(faults, fault{300 * time.Millisecond, first}, fault{3 * time.Second, "heal"},
		fault{3 * time.Second, "resume n1"}, fault{3 * time.Second, "start n1"})
	for _, f := range generateScript(n) {
		faults = append(faults, fault{f.at + 3*time.Second, strings.TrimSuffix(f.line, " empty")})
	}
	c.run(faults)
	c.settle()
	stop.Store(true)
	wg.Wait()
	for _, a := range apps {
		a.checkData(noLoss)
	}
}

// Each fault sequence is survivable only because of one rule in how the proxy resumes sessions.
// TestFailpointsOfProxyAreFound breaks those rules.
func TestProxyResumption(t *testing.T) {
	for name, schedule := range map[string]func(c *cluster, p *proxyNode, a *application){
		"lost-replies": func(c *cluster, _ *proxyNode, a *application) {
			c.inject("oneway n1 c")
			a.send("GIGIG")
			time.Sleep(100 * time.Millisecond)
			c.inject("kill n1")
		},
		"truncated-stream": func(c *cluster, _ *proxyNode, a *application) {
			c.inject("delay n1 n2 20ms")
			c.inject("delay n1 n3 20ms")
			a.send("LI") // the large reply, replicated with the write, exceeds the socket buffer
			time.Sleep(10 * time.Millisecond)
			c.inject("kill n1")
		},
		"unreplicated-receipt": func(c *cluster, p *proxyNode, a *application) {
			c.inject("cut n1 n2,n3,s1,s2,s3")
			a.send("II")
			time.Sleep(10 * time.Millisecond)
			c.inject("reset c")
		},
		"late-request": func(_ *cluster, p *proxyNode, a *application) {
			p.breakAt(1, 100*time.Millisecond)
			a.send("I")
		},
		"late-attach": func(c *cluster, p *proxyNode, a *application) {
			p.breakAt(1, time.Second)
			c.inject("reset c")
			time.Sleep(500 * time.Millisecond)
			attaches := p.attaches.Load()
			if time.Sleep(time.Second); p.attaches.Load() != attaches {
				c.t.Error("a stale attach displaced the current connection")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, 1, true, func(c *cluster, p *proxyNode) {
				a := newApplication(c, "a")
				schedule(c, p, a)
				time.Sleep(3 * time.Second)
				a.send("GI")
				c.must(a.receive(true))
				a.checkData(true)
			})
		})
	}
}
