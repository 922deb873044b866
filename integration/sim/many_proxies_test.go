package sim

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/proxy"
)

// countingConn counts the SENTINEL commands that are written to it.
type countingConn struct {
	net.Conn
	commands *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.commands.Add(int64(bytes.Count(b, []byte("\r\nSENTINEL\r\n"))))
	return c.Conn.Write(b)
}

// startFleet starts idle proxies, each on its own host. commands counts what they ask the sentinels.
func startFleet(c *cluster, size int, commands *atomic.Int64, tune ...func(*proxy.Options)) (stop func()) {
	stops := make([]func(), size)
	var starting sync.WaitGroup
	for i := range size {
		starting.Go(func() {
			host := c.net.Host(fleetIP(i))
			_, stops[i] = startProxy(c, host.IP(), "c", func(o *proxy.Options) {
				for _, change := range tune {
					change(o)
				}
				o.DialServer = host.Dial
				o.Sentinel.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
					conn, err := host.Dial(ctx, network, addr)
					if err != nil {
						return nil, err
					}
					return countingConn{conn, commands}, nil
				}
			})
		})
	}
	starting.Wait()
	time.Sleep(2 * time.Second)
	return func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func fleetIP(i int) string { return fmt.Sprintf("10.0.%d.%d", 20+i/200, 1+i%200) }

// What a failover costs the sentinels must not depend on how often the proxies could ask.
func TestFleetOfProxiesAsksLittle(t *testing.T) {
	const size, sentinels = 60, 3
	for name, fault := range map[string]string{"idle": "", "crash": "kill n1", "frozen": "freeze n1", "planned": "failover s1"} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
				c.useCrashTimeout()
				c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "fast-detection", "yes")
				var commands atomic.Int64
				defer startFleet(c, size, &commands)()
				a := newApplication(c, "a")
				before, perLink, maxPause := commands.Load(), int64(3), time.Duration(0)
				if fault != "" {
					c.inject(fault)
					perLink, maxPause = 6, 700*time.Millisecond
				}
				pause := a.longestPause(2 * time.Second)
				asked := commands.Load() - before
				t.Logf("%d commands, pause %v", asked, pause)
				if asked > size*sentinels*perLink || pause > maxPause {
					t.Errorf("want at most %d commands in two seconds, and a pause of %v", size*sentinels*perLink, maxPause)
				}
				routed := strings.Count(c.replyText(c.sentinels[1].addr(), "SENTINEL PROXIES m"), c.sentinelsMasterIP()+":6379")
				if routed != size+1 {
					t.Errorf("%d proxies use the master, want %d", routed, size+1)
				}
				a.checkData(true)
			})
		})
	}
}

// Only in no-loss mode can a proxy that has missed the drain resolve its requests in flight.
func TestPlannedFailoverSkipsSilentProxy(t *testing.T) {
	for _, noLoss := range []bool{true, false} {
		withProxy(t, 1, noLoss, func(c *cluster, _ *proxyNode) {
			defer startFleet(c, 1, new(atomic.Int64))()
			a := newApplication(c, "a")
			c.net.Isolate(fleetIP(0))
			time.Sleep(2 * time.Second)
			c.inject("failover s1")
			if pause := a.longestPause(time.Second); (pause < 200*time.Millisecond) != noLoss {
				t.Errorf("no-loss %v: writes paused for %v", noLoss, pause)
			}
			a.checkData(true)
		})
	}
}

func TestProxyWithOnlyAReadPortDelaysNoFailover(t *testing.T) {
	withProxy(t, 1, false, func(c *cluster, _ *proxyNode) {
		defer startFleet(c, 1, new(atomic.Int64), func(o *proxy.Options) { o.Port, o.ReadPort = 0, 6381 })()
		a := newApplication(c, "a")
		c.inject("failover s1")
		if pause := a.longestPause(time.Second); pause >= 200*time.Millisecond {
			t.Errorf("writes paused for %v", pause)
		}
	})
}

// However large the fleet, some proxy always has a fresh probe of the master.
func TestFleetOfProxiesTakesTurnsToProbe(t *testing.T) {
	withProxy(t, 1, false, func(c *cluster, _ *proxyNode) {
		const size = 60
		defer startFleet(c, size, new(atomic.Int64))()
		c.inject("failover s1")
		time.Sleep(7 * time.Second)
		for elapsed := 7; elapsed < 60; elapsed += 4 {
			facts := c.replyText(c.sentinels[0].addr(), "SENTINEL FACTS m")
			results, stale := strings.Count(facts, `"result":"ok"`), strings.Count(facts, `"stale":true`)
			if results != size+1 || stale == results || (elapsed > 20 && stale < size/2) {
				t.Fatalf("after %d s, %d proxies have a result, and %d of those are stale", elapsed, results, stale)
			}
			time.Sleep(4 * time.Second)
		}
	})
}

// A master that stalls briefly must not be greeted by a new connection from every idle proxy.
func TestIdleFleetSharesABudgetOfSubscriptions(t *testing.T) {
	const size = 100
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		var dials atomic.Int64
		defer startFleet(c, size, new(atomic.Int64), countDials(&dials))()
		time.Sleep(6 * time.Second) // past the first probes
		before := dials.Load()
		c.net.Isolate(c.sentinelsMasterIP())
		time.Sleep(400 * time.Millisecond)
		if n := dials.Load() - before; n == 0 || n > size/2 {
			t.Errorf("%d proxies have made %d connection attempts", size, n)
		}
	})
}

// A subscriber sends nothing, but it waits, so its proxy must not wait for a turn.
func TestFleetDelaysNoSubscriberAfterALinkFault(t *testing.T) {
	for name, fault := range map[string]func(*cluster){
		"forgotten connections": func(c *cluster) { c.net.Forget(clientIP, c.sentinelsMasterIP()) },
		"failed link":           func(c *cluster) { c.inject("cut c n1") },
	} {
		t.Run(name, func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, _ *application) {
				defer startFleet(c, 200, new(atomic.Int64))()
				subscriber, err := client.Dial(c.ctx, "tcp", proxyIP+":6380", client.Options{Dial: c.net.Host(observerIP).Dial})
				c.must(err)
				defer subscriber.Close()
				_, err = subscriber.Do(c.ctx, "SUBSCRIBE", "news")
				c.must(err)
				time.Sleep(time.Second)
				fault(c)
				ctx, cancel := context.WithTimeout(c.ctx, time.Second)
				defer cancel()
				c.command(c.currentMaster(), "PUBLISH", "news", "text")
				if _, err := subscriber.Receive(ctx); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A proxy redials a dead master for its clients, even if they are idle.
func TestFleetSharesABudgetOfRedials(t *testing.T) {
	const size = 40
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		var dials atomic.Int64
		defer startFleet(c, size, new(atomic.Int64), countDials(&dials))()
		for i := range size {
			conn, err := client.Dial(c.ctx, "tcp", fleetIP(i)+":6380", client.Options{Dial: c.net.Host(observerIP).Dial})
			c.must(err)
			defer conn.Close()
			_, err = conn.Do(c.ctx, "SET", "k", i)
			c.must(err)
		}
		time.Sleep(time.Second)
		before := dials.Load()
		c.inject("kill n1")
		time.Sleep(200 * time.Millisecond)
		if n := dials.Load() - before; n < size || n > 4*size {
			t.Errorf("%d proxies have made %d connection attempts", size, n)
		}
	})
}

// countDials counts the attempts of proxies to connect to data servers.
func countDials(dials *atomic.Int64) func(*proxy.Options) {
	return func(o *proxy.Options) {
		o.SecureServer = func(dial client.DialFunc) client.DialFunc {
			return func(ctx context.Context, network, addr string) (net.Conn, error) {
				dials.Add(1)
				return dial(ctx, network, addr)
			}
		}
	}
}
