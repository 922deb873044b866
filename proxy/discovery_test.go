package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/proxy"
	"github.com/vedette-ha/vedette/vedettetest"
)

// proxiedSet is a replica set and a proxy that is told of the first sentinel only, in virtual time.
type proxiedSet struct {
	*vedettetest.Set
	t       *testing.T
	host    *memnet.Host
	network *memnet.Network // of host
}

func newProxiedSet(t *testing.T) *proxiedSet {
	network := memnet.New(1)
	return &proxiedSet{vedettetest.StartSet(t, vedettetest.SetOptions{Server: []string{"protected-mode no"}}), t, network.Host("10.9.0.1"), network}
}

func startProxiedSet(t *testing.T, tune func(*proxy.Options), sentinelRules ...any) *proxiedSet {
	s := newProxiedSet(t)
	if sentinelRules != nil {
		s.connect(s.Dial, s.SentinelAddrs()[0])(append([]any{"ACL", "SETUSER", "default"}, sentinelRules...)...)
	}
	s.startProxy(tune)
	return s
}

func (s *proxiedSet) startProxy(tune func(*proxy.Options)) (stop func(), stopped chan struct{}) {
	t := s.t
	o := proxy.Options{Master: s.Name, Sentinels: s.SentinelAddrs()[:1], Sentinel: client.Options{Dial: s.Dial}, DialServer: s.Dial,
		Bind: []string{"10.9.0.1"}, Port: 6380, ReadPort: 6381, HTTPPort: 80, Threads: 2, Log: zerolog.Nop(),
		Listen: func(_ context.Context, _ string, port, _ int) (net.Listener, error) {
			return s.host.Listen(fmt.Sprint(":", port))
		}}
	if tune != nil {
		tune(&o)
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped = make(chan struct{})
	t.Cleanup(func() { <-stopped })
	go func() {
		defer close(stopped)
		if err := proxy.New(o).Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	time.Sleep(1100 * time.Millisecond)
	return stop, stopped
}

func (s *proxiedSet) connect(dial client.DialFunc, addr string) func(args ...any) resp.Value {
	c, err := client.Dial(s.t.Context(), "tcp", addr, client.Options{Dial: dial})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	return func(args ...any) resp.Value {
		v, err := c.Do(s.t.Context(), args...)
		if err != nil {
			s.t.Errorf("%v: %v", args, err)
		}
		return v
	}
}

func (s *proxiedSet) get(path string) (status int, body string) {
	s.t.Helper()
	r, err := (&http.Client{Transport: &http.Transport{DialContext: s.host.Dial, DisableKeepAlives: true}}).Get("http://10.9.0.1" + path)
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(r.Body)
	return r.StatusCode, string(text)
}

func (s *proxiedSet) expectHTTP(path string, status int, text string) {
	s.t.Helper()
	if got, body := s.get(path); got != status || !strings.Contains(body, text) {
		s.t.Errorf("%s = %d %s, want %d %s", path, got, body, status, text)
	}
}

// metric returns the first sample of a metric.
func (s *proxiedSet) metric(name string) int {
	_, body := s.get("/metrics")
	_, rest, _ := strings.Cut(body, "\n"+name+"{")
	value, err := strconv.ParseFloat(strings.Fields(rest)[1], 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return int(value)
}

func TestDiscoveryOutlivesItsSentinels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, nil)
		do, old := s.connect(s.host.Dial, "10.9.0.1:6380"), s.Master()
		s.Sentinels[0].Freeze()
		old.Kill()
		s.expectHTTP("/readyz", 503, old.Addr())
		s.expectHTTP("/healthz", 200, "ok")
		master := s.WaitForFailover(old)
		synctest.Wait()
		s.expectHTTP("/metrics", 200, master.Addr())
		for _, sentinel := range s.Sentinels {
			sentinel.Kill()
		}
		time.Sleep(time.Minute)
		do("SET", "k", "v")
		s.expectHTTP("/readyz", 200, "ok")
		s.expectHTTP("/metrics", 200, `reason="unknown_outcome"} 0`)
	})
}

func TestDiscoveryExplainsMisconfiguration(t *testing.T) {
	for want, tune := range map[string]func(*proxy.Options){
		`master named "typo"`:   func(o *proxy.Options) { o.Master, o.Sentinel.Password = "typo", "secret" },
		"requires a password":   nil,
		"user name or password": func(o *proxy.Options) { o.Sentinel.Password = "wrong" },
	} {
		synctest.Test(t, func(t *testing.T) { startProxiedSet(t, tune, ">secret").expectHTTP("/readyz", 503, want) })
	}
}

func TestDiscoveryRefusesACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, host := vedettetest.StartCluster(t), memnet.New(1).Host("10.9.0.1")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := proxy.New(proxy.Options{Master: "m", Sentinels: []string{node.Addr()}, Sentinel: client.Options{Dial: node.Dial}, Bind: []string{"*"}, Port: 1,
			Log: zerolog.Nop(), Listen: func(context.Context, string, int, int) (net.Listener, error) { return host.Listen(":1") }}).Run(ctx)
		if !errors.Is(err, proxy.ErrCluster) {
			t.Errorf("Run = %v", err)
		}
	})
}

func TestReadPortFallsBackToTheMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, nil)
		do := s.connect(s.host.Dial, "10.9.0.1:6381")
		for _, role := range []string{"role:slave", "role:master"} {
			if got := do("INFO", "replication").Text(); !strings.Contains(got, role) {
				t.Errorf("want %s, got %s", role, got)
			}
			s.Servers[1].Kill()
			s.Servers[2].Freeze()
			time.Sleep(3 * time.Second)
		}
	})
}

// A planned failover waits for the proxy's requests in flight, so it must interrupt a blocked client to
// finish quickly.
func TestDrainedFailoverIsBrief(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, nil)
		do, blocked, old := s.connect(s.host.Dial, "10.9.0.1:6380"), s.connect(s.host.Dial, "10.9.0.1:6380"), s.Master()
		var popping sync.WaitGroup
		popping.Go(func() { blocked("BLPOP", "q", 0) })
		do("SET", "k", "v")
		synctest.Wait()
		start := time.Now()
		s.connect(s.Dial, s.Sentinels[1].Addr())("SENTINEL", "FAILOVER", s.Name)
		time.Sleep(5 * time.Millisecond) // the drain begins after the reply, once the target is selected
		if do("PING"); time.Since(start) > 50*time.Millisecond || s.Master() == old {
			t.Errorf("after %v the master is %s", time.Since(start), s.Master().Addr())
		}
		if order := s.connect(s.Dial, s.Sentinels[1].Addr())("SENTINEL", "PROXY", s.Name, `{"id":"x"}`).Text(); !strings.Contains(order, `"lossless":true`) {
			t.Errorf("the drain ended with %s", order)
		}
		do("WAIT", 1, 0)
		do("RPUSH", "q", "x")
		popping.Wait()
	})
}

// pollCounter counts the polls that a proxy sends to a sentinel.
type pollCounter struct {
	net.Conn
	polls *atomic.Int32
}

func (c pollCounter) Write(p []byte) (int, error) {
	c.polls.Add(int32(strings.Count(string(p), "GET-MASTER-ADDR-BY-NAME")))
	return c.Conn.Write(p)
}

// A drain that waits for a request needs the proxy's progress every millisecond, but not whole polls.
func TestDrainProgressNeedsNoPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var polls atomic.Int32
		s := startProxiedSet(t, func(o *proxy.Options) {
			dial := o.Sentinel.Dial
			o.Sentinel.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				nc, err := dial(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				return pollCounter{nc, &polls}, nil
			}
		})
		do, old := s.connect(s.host.Dial, "10.9.0.1:6380"), s.Master()
		do("SET", "k", "v")
		s.connect(s.Dial, old.Addr())("CLIENT", "PAUSE", 120, "WRITE")
		var writing sync.WaitGroup
		writing.Go(func() { do("SET", "k", "w") })
		synctest.Wait()
		polls.Store(0)
		s.connect(s.Dial, s.Sentinels[1].Addr())("SENTINEL", "FAILOVER", s.Name)
		writing.Wait()
		drained := time.Now()
		if do("PING"); polls.Load() > 20 || time.Since(drained) > 25*time.Millisecond || s.Master() == old {
			t.Errorf("after %d polls and %v more, the master is %s", polls.Load(), time.Since(drained), s.Master().Addr())
		}
	})
}

// laggingConn delivers what it reads late.
type laggingConn struct{ net.Conn }

func (c laggingConn) Read(p []byte) (int, error) {
	defer time.Sleep(5 * time.Millisecond)
	return c.Conn.Read(p)
}

// The old master closes its connections before the proxy learns of the switch. Handshakes with it would
// delay those with the new master.
func TestDrainedClientsDoNotRedialTheOldMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int32
		s := startProxiedSet(t, func(o *proxy.Options) {
			dialSentinel, dialServer := o.Sentinel.Dial, o.DialServer
			o.Sentinel.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				nc, err := dialSentinel(ctx, network, addr)
				if err != nil {
					return nil, err
				}
				return laggingConn{nc}, nil
			}
			o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				return dialServer(ctx, network, addr)
			}
			o.ReadPort, o.NoTunnels = 0, true
		})
		do, old := s.connect(s.host.Dial, "10.9.0.1:6380"), s.Master()
		do("SET", "k", "v")
		time.Sleep(2 * time.Second)
		dials.Store(0)
		s.connect(s.Dial, s.Sentinels[1].Addr())("SENTINEL", "FAILOVER", s.Name)
		time.Sleep(150 * time.Millisecond)
		if do("SET", "k", "w"); dials.Load() != 1 || s.Master() == old {
			t.Errorf("%d dials, and the master is %s", dials.Load(), s.Master().Addr())
		}
	})
}
