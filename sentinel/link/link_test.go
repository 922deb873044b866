package link

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

var testNode = failover.Node{Master: "m", Addr: failover.Addr{Host: "10.0.0.1", Port: 6379}}

// linkFixture runs a link to one node on a simulated network and collects its reports.
type linkFixture struct {
	net     *memnet.Network
	node    *memnet.Host
	link    *Link
	reports chan any
}

func newLinkFixture(t *testing.T, channel Channel, interval time.Duration) *linkFixture {
	return newLinkFixtureTo(t, testNode, channel, interval)
}

func newLinkFixtureTo(t *testing.T, node failover.Node, channel Channel, interval time.Duration) *linkFixture {
	n := memnet.New(1)
	b := &linkFixture{net: n, node: n.Host("10.0.0.1"), reports: make(chan any, 100)}
	b.link = New(node, channel, testNode.Addr.String(), Env{
		Dial:   n.Host("10.0.0.2").Dial,
		Greet:  func(*Link) []Opening { return []Opening{{Args: []any{"CLIENT", "SETNAME", "x"}}} },
		Listen: func() string { return "LISTEN" },
		Quiet:  func() time.Duration { return QuietPeriods * HelloPeriod },
		Retry:  func(*Link) time.Duration { return interval },
		Turns:  make(chan struct{}, OpeningMax),
		Echo:   func([]byte, time.Time) bool { return false },
		Report: func(_ context.Context, ev any) {
			b.reports <- ev
		},
	})
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { b.link.Run(ctx) })
	t.Cleanup(func() {
		stop()
		wg.Wait()
	})
	return b
}

// serve starts a server on the node that replies to each command with handler's result.
func (b *linkFixture) serve(t *testing.T, handler func(words []string) string) {
	t.Helper()
	ln, err := b.node.Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { conn.Close() })
			go serveCommands(conn, handler)
		}
	}()
}

func serveCommands(conn net.Conn, handler func([]string) string) {
	var p resp.Parser
	var buf []byte
	limits := resp.DefaultLimits()
	for {
		args, n, err := p.Next(buf, &limits)
		if err != nil {
			return
		}
		if len(args) > 0 {
			var words []string
			for _, a := range args {
				words = append(words, string(a))
			}
			if _, err := conn.Write([]byte(handler(words))); err != nil {
				return
			}
		}
		if buf = buf[n:]; n > 0 {
			continue
		}
		chunk := make([]byte, 1024)
		m, err := conn.Read(chunk)
		if err != nil {
			return
		}
		buf = append(buf, chunk[:m]...)
	}
}

func echo(words []string) string { return "+" + strings.Join(words, " ") + "\r\n" }

// next returns the next report and the time spent waiting for it.
func (b *linkFixture) next() (any, time.Duration) {
	start := time.Now()
	ev := <-b.reports
	return ev, time.Since(start)
}

// A refused connection and a dial timeout yield different faults, and redials follow the retry
// interval.
func TestLinkDistinguishesRefusalFromTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLinkFixture(t, Command, 100*time.Millisecond)
		for i := range 3 {
			ev, took := b.next()
			if down, ok := ev.(Down); !ok || down.Fault() != failover.FaultRefused {
				t.Fatalf("report %d = %+v, want refused", i, ev)
			}
			if i > 0 && took != 100*time.Millisecond {
				t.Errorf("redialed after %v", took)
			}
		}
		b.node.PowerOff()
		b.next() // discard the dial that was in progress at power-off
		ev, took := b.next()
		if down, ok := ev.(Down); !ok || down.Fault() != failover.FaultTimeout || took > dialTimeout {
			t.Errorf("after %v: %+v, want a timeout", took, ev)
		}
	})
}

func TestYieldingLinkRedialsLater(t *testing.T) {
	for _, urgent := range []time.Duration{maxYield / 5, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			b := newLinkFixture(t, Command, time.Second)
			b.serve(t, echo)
			time.Sleep(10 * time.Second)
			for len(b.reports) > 0 {
				b.next()
			}
			b.link.SetYielding(true)
			defer time.AfterFunc(urgent, func() { b.link.SetYielding(false) }).Stop()
			b.node.Reset()
			if ev, took := b.next(); took != 0 {
				t.Errorf("%T after %v, want an immediate report", ev, took)
			}
			if ev, took := b.next(); ev != (Up{b.link}) || took != min(urgent, maxYield) {
				t.Errorf("yielding for %v: %T after %v", urgent, ev, took)
			}
		})
	}
}

// Replies to pipelined commands arrive in one tagged report, and a lost connection is reestablished
// immediately.
func TestLinkExchanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLinkFixture(t, Command, time.Second)
		b.serve(t, echo)
		ev, _ := b.next()
		if _, ok := ev.(Down); ok { // the first dial may have been quicker than serve
			ev, _ = b.next()
		}
		if _, ok := ev.(Up); !ok {
			t.Fatalf("report %+v, want Up", ev)
		}
		if !b.link.Send("tag", []any{"MULTI"}, []any{"EXEC"}) {
			t.Fatal("send refused")
		}
		ev, _ = b.next()
		r, ok := ev.(Reply)
		if !ok || r.Tag != "tag" || len(r.Values) != 2 || r.Values[1].Text() != "EXEC" {
			t.Fatalf("report %+v", ev)
		}
		time.Sleep(10 * time.Second)
		b.node.Reset()
		ev, _ = b.next()
		if down, ok := ev.(Down); !ok || down.Fault() != failover.FaultLost {
			t.Errorf("report %+v, want a lost link", ev)
		}
		if ev, took := b.next(); took != 0 {
			t.Errorf("%T after %v, want an immediate reconnect", ev, took)
		}
		b.link.Reset()
		ev, _ = b.next()
		if down, ok := ev.(Down); !ok || down.Fault() != failover.FaultClosed {
			t.Errorf("report %+v, want a link closed by us", ev)
		}
	})
}

// Send fails at the pending-command limit if the node never replies. The limit is higher for peer
// sentinels.
func TestLinkBoundsPending(t *testing.T) {
	for limit, node := range map[int]failover.Node{MostPending: testNode, maxPendingToSentinel: {Sentinel: "s"}} {
		synctest.Test(t, func(t *testing.T) {
			b := newLinkFixtureTo(t, node, Command, time.Second)
			b.serve(t, func([]string) string { return "" })
			for {
				if ev, _ := b.next(); isUp(ev) {
					break
				}
			}
			sent := 0
			for b.link.Send("tag", []any{"PING"}) && sent < 2*limit {
				sent++
			}
			if sent > limit || sent < limit-5 { // the handshake is pending too
				t.Errorf("%d commands accepted, want %d", sent, limit)
			}
		})
	}
}

func isUp(ev any) bool {
	_, ok := ev.(Up)
	return ok
}

// A Pub/Sub link reports hello messages, and disconnects after its idle timeout.
func TestPubSubLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLinkFixture(t, PubSub, time.Second)
		b.serve(t, func(words []string) string {
			if words[0] == "LISTEN" {
				confirm := "*3\r\n$9\r\nsubscribe\r\n$18\r\n" + frontend.HelloChannel + "\r\n:1\r\n"
				return confirm + "*3\r\n$7\r\nmessage\r\n$18\r\n" + frontend.HelloChannel + "\r\n$5\r\nhello\r\n"
			}
			return "+OK\r\n"
		})
		for {
			if ev, _ := b.next(); isUp(ev) {
				break
			}
		}
		ev, _ := b.next()
		if m, ok := ev.(Message); !ok || string(m.Payload) != "hello" {
			t.Fatalf("report %+v, want a message", ev)
		}
		ev, took := b.next()
		if _, ok := ev.(Down); !ok || took != QuietPeriods*HelloPeriod {
			t.Errorf("%+v after %v, want Down after %v", ev, took, QuietPeriods*HelloPeriod)
		}
	})
}

var _ client.DialFunc = (*memnet.Host)(nil).Dial

// At startup, hundreds of unreachable nodes delay the connection to a healthy one by at most two
// seconds.
func TestStartupWithUnreachableNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const unreachable = 400
		n := memnet.New(1)
		healthy := n.Host("10.0.1.1")
		ln, err := healthy.Listen(":6379")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for {
				conn, err := ln.Accept()
				if err != nil {
					return
				}
				go serveCommands(conn, func([]string) string { return "+OK\r\n" })
			}
		}()
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		defer ln.Close()
		up := make(chan any, 1)
		env := Env{
			Dial:  n.Host("10.0.0.2").Dial,
			Greet: func(*Link) []Opening { return []Opening{{Args: []any{"CLIENT", "SETNAME", "x"}}} },
			Retry: func(*Link) time.Duration { return time.Second },
			Turns: make(chan struct{}, OpeningMax),
			Report: func(_ context.Context, ev any) {
				if ev, ok := ev.(Up); ok {
					up <- ev
				}
			},
		}
		open := func(ip string) {
			l := New(failover.Node{Master: "m", Addr: failover.Addr{Host: ip, Port: 6379}}, Command, ip+":6379", env)
			wg.Go(func() { l.Run(ctx) })
		}
		for i := range unreachable {
			ip := fmt.Sprintf("10.0.2.%d", i%250+1)
			n.Host(ip).PowerOff()
			open(ip)
		}
		synctest.Wait()
		begun := time.Now()
		open("10.0.1.1")
		<-up
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("connecting to the healthy node took %v", took)
		}
	})
}

// Only the command link dials a down node. Once it connects, the Pub/Sub link connects immediately.
func TestPubSubFollowsTheCommandLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		b := &linkFixture{node: n.Host("10.0.0.1")}
		ups := make(chan Up, 2)
		env := func(dials *atomic.Int32) Env {
			return Env{
				Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
					dials.Add(1)
					return n.Host("10.0.0.2").Dial(ctx, network, addr)
				},
				Greet:  func(*Link) []Opening { return []Opening{{Args: []any{"CLIENT", "SETNAME", "x"}}} },
				Listen: func() string { return "SUBSCRIBE" },
				Quiet:  func() time.Duration { return time.Hour },
				Retry:  func(*Link) time.Duration { return 100 * time.Millisecond },
				Turns:  make(chan struct{}, OpeningMax),
				Echo:   func([]byte, time.Time) bool { return false },
				Report: func(_ context.Context, ev any) {
					if ev, ok := ev.(Up); ok {
						ups <- ev
					}
				},
			}
		}
		var commands, pubsubs atomic.Int32 // dial counts
		command := New(testNode, Command, testNode.Addr.String(), env(&commands))
		pubsub := New(testNode, PubSub, testNode.Addr.String(), env(&pubsubs))
		command.pubsubLink, pubsub.commandLink = pubsub, command
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer stop()
		wg.Go(func() { command.Run(ctx) })
		wg.Go(func() { pubsub.Run(ctx) })
		time.Sleep(1050 * time.Millisecond)
		synctest.Wait()
		if c, p := commands.Load(), pubsubs.Load(); c != 11 || p != 0 {
			t.Errorf("command and Pub/Sub links dialed %d and %d times, want 11 and 0", c, p)
		}
		b.serve(t, echo)
		if first := <-ups; first.Link != command {
			t.Errorf("%s came up first", first.Link.Channel)
		}
		begun := time.Now()
		if <-ups; time.Since(begun) != 0 {
			t.Errorf("pubsub came up %v later", time.Since(begun))
		}
	})
}

// A restarted node may close its first connection without a reply, when another sentinel reconfigures it.
// The refusals before are no reason to suspect a TLS mismatch, whose diagnosis takes a second.
func TestRefusalsDoNotSlowTheNextReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newLinkFixture(t, Command, 50*time.Millisecond)
		time.Sleep(time.Second)
		ln, err := b.node.Listen(":6379")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		conn, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		conn.Close()
		if synctest.Wait(); b.link.Up() {
			t.Error("the link is still up after the node has closed it")
		}
	})
}
