package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/proxy"
	"github.com/vedette-ha/vedette/vedettetest"
)

// A replica that returns becomes the cursor server. Identifiers of the other one remain usable on any connection.
func TestIdentifiersFollowTheirIssuer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, nil)
		writer := s.connect(s.host.Dial, mainPort)
		writer("FT.CREATE", "index", "SCHEMA", "n", "NUMERIC")
		writer("EVAL", "for i = 1, 1000 do redis.call('HSET', i, 'n', i) end", 0)
		first := slices.MinFunc(s.Servers[1:], func(a, b *vedettetest.Server) int { return strings.Compare(a.Addr(), b.Addr()) })
		first.Freeze()
		time.Sleep(15 * time.Second)
		onNew := func(args ...any) resp.Value { return s.connect(s.host.Dial, readPort)(args...) }
		scan := onNew("SCAN", 0, "COUNT", 400)
		search := onNew("FT.AGGREGATE", "index", "*", "LOAD", 1, "n", "WITHCURSOR", "COUNT", 10).Array[1].Int
		targets := []func(...any) resp.Value{s.connect(s.host.Dial, readPort), s.connect(s.host.Dial, readPort)}
		fromHello, _ := targets[1]("HELLO").Lookup("id")
		ids := []int64{targets[0]("CLIENT", "ID").Int, fromHello.Int}
		first.Thaw()
		time.Sleep(30 * time.Second)

		keys := len(scan.Array[1].Array)
		for scan.Array[0].Text() != "0" {
			scan = onNew("SCAN", scan.Array[0].Text(), "COUNT", 100)
			keys += len(scan.Array[1].Array)
		}
		if keys != 1000 {
			t.Errorf("the scan returned %d keys", keys)
		}
		for range 2 {
			onNew("FT.CURSOR", "READ", "index", search)
		}
		for i, target := range targets {
			target("SUBSCRIBE", "__redis__:invalidate")
			reader := s.connect(s.host.Dial, readPort)
			reader("CLIENT", "TRACKING", "ON", "REDIRECT", ids[i])
			reader("GET", "cached")
			writer("SET", "cached", i)
			time.Sleep(time.Second)
			if v := target("PING"); len(v.Array) != 3 || v.Array[0].Text() != "message" {
				t.Errorf("target %d got no invalidation: %v", i, v.Array)
			}
		}
	})
}

// After a failover, a client ID of the old master does not select the client that has it on the new one.
func TestStaleClientIDSelectsNoClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, nil)
		old := s.Master()
		for range 100 {
			s.connect(s.Dial, old.Addr())("QUIT")
		}
		id, other := s.connect(s.host.Dial, mainPort)("CLIENT", "ID").Int, s.connect(s.host.Dial, mainPort)
		old.Kill()
		master := s.WaitForFailover(old)
		other("PING")
		for s.connect(s.Dial, master.Addr())("CLIENT", "ID").Int < id {
		}
		if n := other("CLIENT", "KILL", "ID", id).Int; n != 0 {
			t.Error("the old master's ID has closed a client of the new one")
		}
		if !strings.Contains(other("CLIENT", "LIST").Text(), fmt.Sprintf("id=%d ", id)) || other("CLIENT", "KILL", "ID", id).Int != 1 {
			t.Error("the same ID from the new master's CLIENT LIST has closed no client")
		}
	})
}

// A host that reboots refuses no connection. Its replica's cursors are invalid all the same.
func TestScanRestartsWithItsReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newProxiedSet(t)
		s.startProxy(func(o *proxy.Options) {
			o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				nc, err := s.Dial(ctx, network, addr)
				if err != nil {
					return nil, errors.New("no route to host")
				}
				return nc, nil
			}
		})
		s.connect(s.host.Dial, mainPort)("EVAL", "for i = 1, 1000 do redis.call('SET', i, i) end", 0)
		time.Sleep(time.Second)
		cursor := s.connect(s.host.Dial, readPort)("SCAN", 0, "COUNT", 400).Array[0].Text()
		for _, replica := range s.Servers[1:] {
			replica.Kill()
			replica.Restart()
		}
		time.Sleep(30 * time.Second)
		if keys := s.connect(s.host.Dial, readPort)("SCAN", cursor, "COUNT", 5000).Array[1].Array; len(keys) != 1000 {
			t.Errorf("the scan continued on another process, and returned %d keys", len(keys))
		}
	})
}

// A listener has its ID from one replica. Another returns, and issues the same number.
func TestRedirectWithAnIDThatTwoReplicasIssued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startProxiedSet(t, nil)
		replicas := slices.SortedFunc(slices.Values(s.Servers[1:]), func(a, b *vedettetest.Server) int { return strings.Compare(a.Addr(), b.Addr()) })
		replicas[0].Kill()
		time.Sleep(15 * time.Second)
		for range 100 {
			s.connect(s.Dial, replicas[1].Addr())("QUIT")
		}
		listener := s.connect(s.host.Dial, readPort)
		id := listener("CLIENT", "ID").Int
		listener("SUBSCRIBE", "__redis__:invalidate")
		replicas[0].Restart()
		time.Sleep(30 * time.Second)
		for range id {
			s.connect(s.host.Dial, readPort)("CLIENT", "ID")
		}
		reader := s.connect(s.host.Dial, readPort)
		reader("CLIENT", "TRACKING", "ON", "REDIRECT", id)
		reader("GET", "cached")
		s.connect(s.host.Dial, mainPort)("SET", "cached", 1)
		time.Sleep(time.Second)
		if v := listener("PING"); len(v.Array) != 3 || v.Array[0].Text() != "message" {
			t.Errorf("the listener got no invalidation: %v", v.Array)
		}
	})
}

// The master has no PROXY.ATTACH, like Redis, and the client may not run INFO. The proxy's own user notices a restart.
func TestScanRestartsWithAPlainMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := []string{"protected-mode no", "appendonly yes", "appendfsync always", `rename-command PROXY.ATTACH ""`, "user ann on >pw ~* +@all -info"}
		s := &proxiedSet{Set: vedettetest.StartSet(t, vedettetest.SetOptions{Server: lines}), t: t, host: memnet.New(1).Host("10.9.0.1")}
		s.startProxy(func(o *proxy.Options) {
			o.ReadPort = 0
			o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
				nc, err := s.Dial(ctx, network, addr)
				if err != nil {
					return nil, errors.New("no route to host")
				}
				return nc, nil
			}
		})
		scan := func(cursor string, count int) resp.Value {
			do := s.connect(s.host.Dial, mainPort)
			do("AUTH", "ann", "pw")
			return do("SCAN", cursor, "COUNT", count)
		}
		s.connect(s.host.Dial, mainPort)("EVAL", "for i = 1, 1000 do redis.call('SET', i, i) end", 0)
		s.connect(s.Dial, s.SentinelAddrs()[0])("SENTINEL", "PAUSE", s.Name)
		time.Sleep(3 * time.Second)
		cursor, master := scan("0", 400).Array[0].Text(), s.Master()
		master.Kill()
		master.Restart()
		time.Sleep(30 * time.Second)
		if keys := scan(cursor, 5000).Array[1].Array; len(keys) != 1000 {
			t.Errorf("the scan continued on another process, and returned %d keys", len(keys))
		}
	})
}
