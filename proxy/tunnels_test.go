package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/proxy"
	"github.com/vedette-ha/vedette/vedettetest"
)

// upstreams records the proxy's connections to data servers.
type upstreams struct {
	mu    sync.Mutex
	conns []*faultyConn
}

// faultyConn can lose all packets, or corrupt its next input.
type faultyConn struct {
	net.Conn
	tunnel, silent, corrupt atomic.Bool
	writes                  atomic.Int64
}

func (c *faultyConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	if strings.Contains(string(p), "PROXY.TUNNEL") {
		c.tunnel.Store(true)
	}
	if c.silent.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *faultyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for c.silent.Load() && err == nil {
		n, err = c.Conn.Read(p)
	}
	if n > 0 && c.corrupt.Swap(false) {
		p[0]++
	}
	return n, err
}

func (u *upstreams) record(o *proxy.Options) {
	dial := o.DialServer
	o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		u.conns = append(u.conns, &faultyConn{Conn: nc})
		return u.conns[len(u.conns)-1], nil
	}
}

// tunnels returns the connections that have asked for a tunnel so far.
func (u *upstreams) tunnels() (list []*faultyConn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range u.conns {
		if c.tunnel.Load() {
			list = append(list, c)
		}
	}
	return list
}

func (s *proxiedSet) clients(addr string, n int) (list []func(...any) resp.Value) {
	for range n {
		list = append(list, s.connect(s.host.Dial, addr))
		list[len(list)-1]("PING")
	}
	time.Sleep(2 * time.Second)
	return list
}

func (s *proxiedSet) serverInfo(server *vedettetest.Server, field string) (value int64) {
	for _, f := range info.Parse(s.connect(s.Dial, server.Addr())("INFO").Text()) {
		if f.Name == field {
			value = info.Int(f.Value, -1)
		}
	}
	return value
}

func TestClientsShareATunnelAndKeepTheirAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, func(o *proxy.Options) { o.Threads = 1 })
		for _, do := range s.clients(mainPort, 20) {
			if text := do("CLIENT", "INFO").Text(); !strings.Contains(text, " addr=10.9.0.1:") {
				t.Fatalf("CLIENT INFO is %s", text)
			}
		}
		if tunnels, streams := s.serverInfo(s.Master(), "proxy_tunnels"), s.serverInfo(s.Master(), "proxy_tunnel_streams"); tunnels != 1 || streams != 20 {
			t.Errorf("%d tunnels with %d streams", tunnels, streams)
		}
		s.expectHTTP("/metrics", 200, `vedette_proxy_tunneled_clients{master="`+s.Name+`",port="main"} 20`)
	})
}

// The tunnel to the new master exists before the failover, even if a firewall has forgotten an earlier one.
func TestAFailoverNeedsNoDial(t *testing.T) {
	for _, planned := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var u upstreams
			s := startProxiedSet(t, u.record)
			clients, old := s.clients(mainPort, 5), s.Master()
			for _, c := range u.tunnels() {
				c.silent.Store(c.RemoteAddr().String() != old.Addr())
			}
			time.Sleep(5 * time.Second)
			before := len(u.tunnels())
			if planned {
				s.connect(s.Dial, s.Sentinels[1].Addr())("SENTINEL", "FAILOVER", s.Name)
				time.Sleep(150 * time.Millisecond)
			} else {
				old.Kill()
			}
			for i, do := range clients {
				if n := do("INCR", "n").Int; n != int64(i+1) {
					t.Errorf("INCR = %d, want %d", n, i+1)
				}
			}
			if dials := len(u.tunnels()) - before; dials != 0 || s.Master() == old {
				t.Errorf("planned %t: %d new tunnels, and the master is %s", planned, dials, s.Master().Addr())
			}
		})
	}
}

// No client notices that its tunnel has failed: not a writer, a reader on the read port, or one that has sent
// nothing yet.
func TestSessionsSurviveTheirTunnel(t *testing.T) {
	for name, fault := range map[string]func(*proxiedSet, *upstreams){
		"closed": func(_ *proxiedSet, u *upstreams) {
			for _, c := range u.tunnels() {
				c.Close()
			}
		},
		"malformed reply": func(_ *proxiedSet, u *upstreams) {
			for _, c := range u.tunnels() {
				c.corrupt.Store(true)
			}
		},
		"malformed request": func(_ *proxiedSet, u *upstreams) {
			for _, c := range u.tunnels() {
				_, _ = fmt.Fprint(c, "this is no frame")
			}
		},
		"killed": func(s *proxiedSet, _ *upstreams) {
			for _, server := range s.Servers {
				s.connect(s.Dial, server.Addr())("CLIENT", "KILL", "NAME", "vedette-tunnel")
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			var u upstreams
			s := startProxiedSet(t, u.record)
			silent := s.connect(s.host.Dial, mainPort)
			writers, readers := s.clients(mainPort, 3), s.clients(readPort, 3)
			before := len(u.tunnels())
			fault(s, &u)
			for i, do := range append(writers, silent) {
				if n := do("INCR", "n").Int; n != int64(i+1) {
					t.Errorf("%s: INCR = %d, want %d", name, n, i+1)
				}
			}
			for _, do := range readers {
				do("GET", "n")
			}
			if len(u.tunnels()) == before {
				t.Errorf("%s: no tunnel was replaced", name)
			}
		})
	}
}

func TestClientsGetOwnConnectionsWhereTunnelsAreDenied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u upstreams
		s := newProxiedSet(t)
		admin := s.connect(s.Dial, s.Master().Addr())
		admin("ACL", "SETUSER", "default", "-proxy.tunnel")
		s.startProxy(func(o *proxy.Options) { u.record(o); o.Threads = 1 })
		s.clients(mainPort, 5)
		time.Sleep(15 * time.Second)
		if streams, requests := s.serverInfo(s.Master(), "proxy_tunnel_streams"), len(u.tunnels()); streams != 0 || requests != len(s.Servers) {
			t.Errorf("%d streams, after %d requests for a tunnel", streams, requests)
		}
		s.Master().Kill()
		time.Sleep(5 * time.Second)
		if streams := s.serverInfo(s.Master(), "proxy_tunnel_streams"); streams != 5 {
			t.Errorf("%d streams on a master that allows tunnels", streams)
		}
	})
}

func TestAClientThatDoesNotReadHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, func(o *proxy.Options) { o.Threads = 1 })
		do, value := s.connect(s.host.Dial, mainPort), strings.Repeat("v", 100_000)
		do("SET", "k", value)
		stuck := bufio.NewReader(s.send(strings.Repeat("GET k\r\n", 100)))
		synctest.Wait()
		if began := time.Now(); do("GET", "k").Text() != value || time.Since(began) > 0 {
			t.Errorf("another client's GET took %v", time.Since(began))
		}
		replies := resp.NewReader(stuck, resp.DefaultReaderLimits())
		for i := range 100 {
			if v, err := replies.Read(); err != nil || v.Text() != value {
				t.Fatalf("reply %d has %d bytes: %v", i, len(v.Str), err)
			}
		}
	})
}

// TCP shows no fault if a middlebox acknowledges the packets that it drops.
func TestASilentTunnelIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u upstreams
		s := startProxiedSet(t, func(o *proxy.Options) { u.record(o); o.Threads = 1 })
		old := s.clients(mainPort, 1)[0]
		for _, c := range u.tunnels() {
			c.silent.Store(true)
		}
		began := time.Now()
		for i, do := range []func(...any) resp.Value{s.connect(s.host.Dial, mainPort), old} {
			if v := do("INCR", "n"); v.Int != int64(i+1) || time.Since(began) > 5*time.Second {
				t.Fatalf("client %d: %s after %v", i, v.Text(), time.Since(began))
			}
		}
	})
}

// A subscriber that tries to resume in a dead tunnel leaves it with the other clients.
func TestAResumingSubscriberLeavesASilentTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u upstreams
		s := startProxiedSet(t, func(o *proxy.Options) { u.record(o); o.Threads = 1 })
		clients := s.clients(mainPort, 2)
		clients[0]("SUBSCRIBE", "news")
		for _, c := range u.tunnels() {
			c.silent.Store(c.RemoteAddr().String() != s.Master().Addr())
		}
		s.connect(s.Dial, s.Sentinels[1].Addr())("SENTINEL", "FAILOVER", s.Name)
		time.Sleep(150 * time.Millisecond)
		clients[1]("INCR", "n")
		began := time.Now()
		if clients[0]("PING"); time.Since(began) > 500*time.Millisecond {
			t.Errorf("the subscriber resumed %v after the writer", time.Since(began))
		}
	})
}

// If the server's TCP stack has acknowledged every request, only a ping can show that a tunnel is forgotten.
func TestAnAwaitedTunnelIsPingedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u upstreams
		s := startProxiedSet(t, func(o *proxy.Options) { u.record(o); o.Threads = 1 })
		do := s.clients(mainPort, 1)[0]
		time.Sleep(time.Second) // for the heartbeats
		for _, c := range u.tunnels() {
			c.writes.Store(0)
		}
		do("BLPOP", "empty", 3)
		var most int64
		for _, c := range u.tunnels() {
			most = max(most, c.writes.Load())
		}
		if most < 7 {
			t.Errorf("%d writes in 3 s, want the request and a ping at least every 500 ms", most)
		}
	})
}

// A firewall forgets a tunnel during its handshake, but not the connection of the heartbeats.
func TestAStuckTunnelDialIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newProxiedSet(t)
		var forgetNext atomic.Bool
		master := s.Master().Addr()
		s.startProxy(func(o *proxy.Options) {
			o.Threads, o.ReadPort = 1, 0
			o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == master && forgetNext.CompareAndSwap(true, false) {
					<-ctx.Done()
				}
				return s.Dial(ctx, network, addr)
			}
		})
		forgetNext.Store(true)
		began := time.Now()
		if s.connect(s.host.Dial, mainPort)("PING"); time.Since(began) > time.Second || forgetNext.Load() {
			t.Errorf("the reply took %v", time.Since(began))
		}
	})
}

// Clients waited for a dial that a bad link had stalled, and moved on. That dial must not delay their return.
func TestAFormerMasterIsDialedAfresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newProxiedSet(t)
		var lossy atomic.Bool
		first := s.Master()
		s.startProxy(func(o *proxy.Options) {
			o.Threads, o.ReadPort = 1, 0
			o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == first.Addr() && lossy.Load() {
					<-ctx.Done()
				}
				return s.Dial(ctx, network, addr)
			}
		})
		lossy.Store(true)
		do, sentinel := s.connect(s.host.Dial, mainPort), s.connect(s.Dial, s.Sentinels[0].Addr())
		time.Sleep(time.Second)
		sentinel("SENTINEL", "FAILOVER", s.Name)
		do("PING")
		lossy.Store(false)
		time.Sleep(2 * time.Second)
		s.connect(s.Dial, first.Addr())("CONFIG", "SET", "replica-priority", 1)
		sentinel("SENTINEL", "FAILOVER", s.Name)
		time.Sleep(20 * time.Millisecond)
		began := time.Now()
		if do("PING"); time.Since(began) > 100*time.Millisecond || s.Master() != first {
			t.Errorf("the reply of %s took %v", s.Master().Addr(), time.Since(began))
		}
	})
}

// A server that has stalled responds on its old tunnel too, so no session moves.
func TestAStalledServerKeepsItsTunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := vedettetest.StartSet(t, vedettetest.SetOptions{Server: []string{"protected-mode no", "enable-debug-command yes"}})
		s := &proxiedSet{Set: set, t: t, host: memnet.New(1).Host("10.9.0.1")}
		s.startProxy(func(o *proxy.Options) { o.Threads = 1 })
		do := s.clients(mainPort, 1)[0]
		for _, sentinel := range s.Sentinels {
			sentinel.Kill()
		}
		id := do("CLIENT", "ID").Int
		if err := do("DEBUG", "SLEEP", 4).Err(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if now, tunnels := do("CLIENT", "ID").Int, s.serverInfo(s.Servers[0], "proxy_tunnels"); now != id || tunnels != 1 {
			t.Errorf("client %d is now %d, with %d tunnels", id, now, tunnels)
		}
	})
}
