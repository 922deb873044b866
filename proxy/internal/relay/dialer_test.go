package relay

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/resp"
)

const master = "master:1"

// behavior is what a route does with a new connection.
type behavior int

const (
	works behavior = iota
	drops
	refuses
	isOld // a sentinel without SENTINEL RELAY
)

// world is a set of fake routes. Through each, the server first sends the name of the route and a newline.
type world struct {
	*Dialer
	t *testing.T

	mu     sync.Mutex // guards what follows
	routes map[string]behavior
	dials  map[string]int
}

func withWorld(t *testing.T, f func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, routes: map[string]behavior{}, dials: map[string]int{}}
		w.Dialer = New(Options{Master: "m", Direct: w.dial, Sentinel: client.Options{Dial: w.dial}, Timeout: time.Second, Log: zerolog.Nop()})
		w.Follow(master, []string{"a", "b"})
		go w.Run(t.Context())
		f(w)
	})
}

func (w *world) set(route string, b behavior) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.routes[route] = b
}

func (w *world) sentinelDials() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dials["a"] + w.dials["b"]
}

func (w *world) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	w.mu.Lock()
	b := w.routes[addr]
	w.dials[addr]++
	w.mu.Unlock()
	switch b {
	case drops:
		<-ctx.Done()
		return nil, ctx.Err()
	case refuses:
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	stop := context.AfterFunc(w.t.Context(), func() { far.Close() })
	go func() {
		defer stop()
		greeting := addr[:1] + "\n"
		if addr != master {
			_, _ = resp.NewReader(far, resp.DefaultReaderLimits()).Read()
			if greeting = "+OK\r\n" + greeting; b == isOld {
				greeting = "-ERR unknown subcommand\r\n"
			}
		}
		_, _ = io.WriteString(far, greeting) // the client may have closed
		_, _ = io.Copy(io.Discard, far)
	}()
	if addr == master {
		return near, nil
	}
	return emptyWrites{near}, nil
}

// emptyWrites keeps a write of no bytes from blocking.
type emptyWrites struct{ net.Conn }

func (c emptyWrites) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	return c.Conn.Write(p)
}

// connect dials as the proxy does, until it succeeds or limit has passed. It returns the route, or "".
func (w *world) connect(limit time.Duration) (net.Conn, string) {
	ctx, cancel := context.WithTimeout(w.t.Context(), limit)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
		if nc, err := w.Dial(ctx, "tcp", master); err == nil {
			name := make([]byte, 2)
			_, _ = io.ReadFull(nc, name) // a failure leaves a wrong name
			return nc, map[byte]string{'m': master, 'a': "a", 'b': "b"}[name[0]]
		}
	}
	return nil, ""
}

// Whatever happened to the routes before, the dialer settles on one that works, prefers the direct one, and
// reports which.
func TestDialerSettlesOnAWorkingRoute(t *testing.T) {
	for seed := range uint64(25) {
		withWorld(t, func(w *world) {
			r := rand.New(rand.NewPCG(seed, 1))
			for range 6 {
				now := map[string]behavior{master: behavior(r.IntN(3)), "a": behavior(r.IntN(4)), "b": behavior(r.IntN(4))}
				for route, b := range now {
					w.set(route, b)
				}
				if w.connect(time.Duration(r.IntN(1500)) * time.Millisecond); r.IntN(2) == 0 {
					continue // the next change comes in the middle of a search
				}
				w.connect(time.Second)
				time.Sleep(refusalMemory + 4*time.Second)
				_, route := w.connect(10 * time.Millisecond)
				anyWorks, status := now[master] == works || now["a"] == works || now["b"] == works, w.Status()
				switch {
				case anyWorks != (route != ""), now[master] == works && route != master:
					w.t.Fatalf("seed %d: routes %v, connected through %q", seed, now, route)
				case (status.Cause == "") != (route == master), (status.RelayFault != "") != (route == ""), route != master && status.Relay != route:
					w.t.Fatalf("seed %d: routes %v, connected through %q, status %+v", seed, now, route, status)
				}
			}
		})
	}
}

// A firewall that resets connections leaves the heartbeat listener no silent connection to compare with.
func TestRejectedLinkIsReplacedAndRestored(t *testing.T) {
	for _, vedette := range []bool{true, false} {
		withWorld(t, func(w *world) {
			beat := func() bool {
				return vedette && !w.Review(master, heartbeat.Report{State: heartbeat.Alive, At: time.Now()}).Forgotten.IsZero()
			}
			beat()
			w.set(master, refuses)
			w.Review(master, heartbeat.Report{State: heartbeat.Disconnected})
			nc, route := w.connect(3 * patience)
			if first, second := beat(), beat(); route == "" || first != vedette || second {
				w.t.Fatalf("route %q; connections were reopened: %t, then %t", route, first, second)
			}
			w.set(master, works)
			_ = nc.SetReadDeadline(time.Now().Add(time.Minute))
			if _, err := nc.Read(make([]byte, 1)); errors.Is(err, net.ErrClosed) != vedette {
				w.t.Errorf("with heartbeats = %t, the relayed connection ended with %v", vedette, err)
			}
			if w.Review(master, heartbeat.Report{State: heartbeat.Disconnected}); beat() {
				w.t.Error("the connections were reopened again after the return")
			}
		})
	}
}

// A master that has exited causes the usual error immediately, and no load on the sentinels that know.
func TestFailedMasterIsNotRelayed(t *testing.T) {
	withWorld(t, func(w *world) {
		w.set(master, refuses)
		began := time.Now()
		if _, err := w.Dial(w.t.Context(), "tcp", master); !errors.Is(err, syscall.ECONNREFUSED) || time.Since(began) > 0 {
			w.t.Errorf("Dial = %v after %v", err, time.Since(began))
		}
		time.Sleep(patience / 2)
		w.Follow(master, nil)
		if w.connect(5 * time.Second); w.sentinelDials() > 0 || w.Status().Cause != "" {
			w.t.Errorf("%d dials to sentinels, status %+v", w.sentinelDials(), w.Status())
		}
	})
}

func TestOldSentinelsAreAskedRarely(t *testing.T) {
	withWorld(t, func(w *world) {
		w.set(master, refuses)
		w.set("a", isOld)
		w.set("b", isOld)
		if w.connect(refusalMemory); w.sentinelDials() != 2 {
			w.t.Errorf("%d dials to sentinels", w.sentinelDials())
		}
	})
}

// The proxy dials replicas in advance, and its clients may wait for such a dial after a failover.
func TestPendingDialFollowsAPromotion(t *testing.T) {
	withWorld(t, func(w *world) {
		w.Follow("former:1", nil)
		w.set(master, drops)
		time.AfterFunc(time.Second, func() { w.Follow(master, []string{"a"}) })
		if _, route := w.connect(2 * time.Second); route != "a" {
			w.t.Errorf("connected through %q", route)
		}
	})
}

// A link that fails again and again stays relayed. Connections that outlived the heartbeats are reopened too.
func TestFlappingLink(t *testing.T) {
	withWorld(t, func(w *world) {
		w.Review(master, heartbeat.Report{State: heartbeat.Alive, At: time.Now()})
		w.Review(master, heartbeat.Report{State: heartbeat.Disconnected})
		time.Sleep(time.Second)
		lastReply := time.Now()
		w.set(master, drops)
		w.connect(time.Second)
		if r := w.Review(master, heartbeat.Report{State: heartbeat.Alive, At: time.Now()}); r.Forgotten.Add(heartbeat.SilentAfter).Before(lastReply) {
			w.t.Error("a connection that was silent when the route changed stays open")
		}
		for range 2000 { // the changes coincide with probes, in a random order
			w.set(master, works)
			if time.Sleep(3 * time.Second); w.Status().Relay == "" {
				w.t.Fatal("the direct route is in use")
			}
			w.set(master, drops)
			time.Sleep(time.Second)
		}
	})
}

func TestHesitationLeavesTimeToFindARelay(t *testing.T) {
	withWorld(t, func(w *world) {
		w.opts.Hesitation = func() time.Duration { return time.Hour }
		w.set(master, refuses)
		start := time.Now()
		if _, route := w.connect(w.opts.Timeout); route == "" || time.Since(start) < w.opts.Timeout/2 {
			w.t.Errorf("got the route %q after %v", route, time.Since(start))
		}
	})
}
