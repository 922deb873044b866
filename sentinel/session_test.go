package sentinel

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
)

// portClient is a raw connection to a sentinel's port.
type portClient struct {
	t    *testing.T
	conn net.Conn
}

func (w *testEnv) dial(x *testSentinel) *portClient {
	w.t.Helper()
	conn, err := w.net.Host("10.0.3.1").Dial(w.t.Context(), "tcp", x.host.IP()+":26379")
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { conn.Close() })
	return &portClient{w.t, conn}
}

// roundTrip sends text (inline commands or RESP) and expects exactly the bytes of want in reply.
func (c *portClient) roundTrip(text, want string) {
	c.t.Helper()
	if _, err := io.WriteString(c.conn, text); err != nil {
		c.t.Fatal(err)
	}
	c.expect(want)
}

func (c *portClient) expect(want string) {
	c.t.Helper()
	got := make([]byte, len(want))
	_ = c.conn.SetReadDeadline(time.Now().Add(time.Second))
	n, err := io.ReadFull(c.conn, got)
	if string(got[:n]) != want {
		c.t.Errorf("got  %q, %v\nwant %q", got[:n], err, want)
	}
}

// expectClosed checks that the server closes the connection without sending more data.
func (c *portClient) expectClosed() {
	c.t.Helper()
	_ = c.conn.SetReadDeadline(time.Now().Add(time.Second))
	if n, err := c.conn.Read(make([]byte, 100)); n > 0 || err == nil {
		c.t.Errorf("read %d bytes, %v, want a closed connection", n, err)
	} else if e, ok := err.(net.Error); ok && e.Timeout() {
		c.t.Error("the connection is still open")
	}
}

func event(name, payload string) failover.Publish {
	return failover.Publish{Level: failover.Warning, Event: name, Payload: payload}
}

// Checks the exact reply bytes for typical client sessions.
func TestSessions(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		t.Run("a browser", func(t *testing.T) {
			c := w.dial(x)
			c.roundTrip("PING\r\n", "+PONG\r\n")
			if _, err := io.WriteString(c.conn, "POST / HTTP/1.1\r\nHost: x\r\n\r\nPING\r\n"); err != nil {
				t.Fatal(err)
			}
			c.expectClosed()
		})
		t.Run("subscriber", func(t *testing.T) {
			c := w.dial(x)
			c.roundTrip("SUBSCRIBE +a\r\n", "*3\r\n$9\r\nsubscribe\r\n$2\r\n+a\r\n:1\r\n")
			c.roundTrip("PSUBSCRIBE +*\r\n", "*3\r\n$10\r\npsubscribe\r\n$2\r\n+*\r\n:2\r\n")
			c.roundTrip("ROLE\r\n", "-ERR Can't execute 'role': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / "+
				"PING / QUIT / RESET are allowed in this context\r\n")
			c.roundTrip("PING\r\n", "*2\r\n$4\r\npong\r\n$0\r\n\r\n")
			x.s.publish(event("+a", "x"))
			c.expect("*3\r\n$7\r\nmessage\r\n$2\r\n+a\r\n$1\r\nx\r\n*4\r\n$8\r\npmessage\r\n$2\r\n+*\r\n$2\r\n+a\r\n$1\r\nx\r\n")
			c.roundTrip("UNSUBSCRIBE\r\n", "*3\r\n$11\r\nunsubscribe\r\n$2\r\n+a\r\n:1\r\n")
			c.roundTrip("PUNSUBSCRIBE\r\n", "*3\r\n$12\r\npunsubscribe\r\n$2\r\n+*\r\n:0\r\n")
			c.roundTrip("PUNSUBSCRIBE\r\n", "*3\r\n$12\r\npunsubscribe\r\n$-1\r\n:0\r\n")
			c.roundTrip("PING\r\n", "+PONG\r\n")
			c.roundTrip("RESET\r\n", "+RESET\r\n")
			c.roundTrip("QUIT\r\n", "+OK\r\n")
			c.expectClosed()
		})
		t.Run("RESP3", func(t *testing.T) {
			c := w.dial(x)
			c.roundTrip("HELLO 3 SETNAME me\r\n", "%6\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n"+resp.RedisVersion+
				"\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n")
			c.expect(":")
			var rest [64]byte
			_, _ = c.conn.Read(rest[:])
			c.roundTrip("CLIENT GETNAME\r\n", "$2\r\nme\r\n")
			c.roundTrip("SENTINEL GET-MASTER-ADDR-BY-NAME nosuch\r\n", "_\r\n")
			c.roundTrip("SUBSCRIBE +a\r\n", ">3\r\n$9\r\nsubscribe\r\n$2\r\n+a\r\n:1\r\n")
			c.roundTrip("PING\r\n", "+PONG\r\n") // RESP3 subscribers may run any command
			x.s.publish(event("+a", "x"))
			c.expect(">3\r\n$7\r\nmessage\r\n$2\r\n+a\r\n$1\r\nx\r\n")
		})
		t.Run("CLIENT REPLY", func(t *testing.T) {
			c := w.dial(x)
			c.roundTrip("CLIENT REPLY SKIP\r\nPING\r\nPING a\r\n", "$1\r\na\r\n")
			c.roundTrip("CLIENT REPLY OFF\r\nPING\r\nCLIENT REPLY ON\r\n", "+OK\r\n")
		})
		t.Run("pipeline with a protocol error", func(t *testing.T) {
			c := w.dial(x)
			c.roundTrip("PING\r\nPING a\r\n*1\r\nx\r\n", "+PONG\r\n$1\r\na\r\n-ERR Protocol error: expected '$', got 'x'\r\n")
			c.expectClosed()
		})
		t.Run("kill", func(t *testing.T) {
			victim, c := w.dial(x), w.dial(x)
			victim.roundTrip("CLIENT SETNAME victim\r\n", "+OK\r\n")
			id := x.s.clients.list(func(o *session) bool { return strings.Contains(o.describe(time.Now()), "name=victim ") })[0].id
			c.roundTrip(fmt.Sprintf("CLIENT KILL ID %d\r\n", id), ":1\r\n")
			victim.expectClosed()
			c.roundTrip("CLIENT KILL SKIPME no USER default TYPE normal\r\n", ":")
		})
	})
}

// With a password set, clients must authenticate, and stricter protocol limits apply until they do.
func TestPassword(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.s.users.SetPassword("secret")
		c := w.dial(x)
		c.roundTrip("PING\r\n", "-NOAUTH Authentication required.\r\n")
		c.roundTrip("NOSUCH\r\n", "-ERR unknown command 'NOSUCH', with args beginning with: \r\n")
		c.roundTrip("AUTH wrong\r\n", "-WRONGPASS invalid username-password pair or user is disabled.\r\n")
		c.roundTrip("HELLO 2\r\n", "-NOAUTH HELLO must be called with the client already authenticated, otherwise the "+
			"HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP "+
			"protocol version at the same time\r\n")
		c.roundTrip("AUTH secret\r\nPING\r\n", "+OK\r\n+PONG\r\n")
		unauthenticated := w.dial(x)
		unauthenticated.roundTrip("*20\r\n", "-ERR Protocol error: unauthenticated multibulk length\r\n")
		unauthenticated.expectClosed()
	})
}

// A subscriber that stops reading is disconnected without blocking the publisher.
func TestSlowSubscriberIsDropped(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		c := w.dial(x)
		c.roundTrip("PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
		before, _, _ := x.s.clients.counts()
		start, payload := time.Now(), strings.Repeat("x", 1<<16)
		for range 2*maxPendingEventBytes>>16 + 8 { // twice the limit, since half may be in a socket write
			x.s.publish(event("+a", payload))
		}
		if d := time.Since(start); d != 0 {
			t.Errorf("publishing took %v", d)
		}
		w.await(time.Second, "disconnect of the subscriber", func() bool {
			open, _, _ := x.s.clients.counts()
			return open < before
		})
	})
}

// A connection beyond maxclients receives an error and is closed.
func TestMaxClients(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.lowerMaxClients()
		c := w.dial(x)
		time.Sleep(time.Second) // it may still identify itself as a peer
		c.expect("-ERR max number of clients reached\r\n")
		c.expectClosed()
	})
}

// CLIENT PAUSE delays client commands, but not peer traffic, until it expires or CLIENT UNPAUSE is
// sent.
func TestClientPause(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		c, other := w.dial(w.sentinels[0]), w.dial(w.sentinels[0])
		start := time.Now()
		c.roundTrip("CLIENT PAUSE 800\r\nPING\r\n", "+OK\r\n")
		other.roundTrip("PUBLISH __sentinel__:hello x\r\n", ":1\r\n")
		if d := time.Since(start); d >= 800*time.Millisecond {
			t.Errorf("a hello was paused for %v", d)
		}
		c.expect("+PONG\r\n")
		if d := time.Since(start); d < 800*time.Millisecond {
			t.Errorf("PING returned after only %v", d)
		}
		c.roundTrip("CLIENT PAUSE 800000000000000\r\nPING\r\n", "+OK\r\n")
		other.roundTrip("CLIENT UNPAUSE\r\n", "+OK\r\n")
		c.expect("+PONG\r\n")
		c.roundTrip("CLIENT PAUSE 800000 WRITE\r\nPING\r\n", "+OK\r\n+PONG\r\n")
		c.roundTrip("CLIENT PAUSE 9223372036854775807\r\n", "-ERR timeout is out of range\r\n")
	})
}

// The timeout directive closes idle clients, except subscribers.
func TestIdleClients(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.kill()
		x.tune = func(c *Config) { c.IdleTimeout = 2 * time.Second }
		x.start()
		w.settle()
		idle, busy, listener := w.dial(x), w.dial(x), w.dial(x)
		listener.roundTrip("SUBSCRIBE +a\r\n", "*3\r\n$9\r\nsubscribe\r\n$2\r\n+a\r\n:1\r\n")
		idle.roundTrip("PING\r\n", "+PONG\r\n")
		for range 3 {
			busy.roundTrip("PING\r\n", "+PONG\r\n")
			time.Sleep(1500 * time.Millisecond)
		}
		idle.expectClosed()
		busy.roundTrip("PING\r\n", "+PONG\r\n")
		listener.roundTrip("PING\r\n", "*2\r\n$4\r\npong\r\n$0\r\n\r\n")
	})
}

// A command interrupted by shutdown is not counted as failed, and its connection closes without an
// error reply.
func TestShutdownDuringCommand(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		s, c := x.s, w.dial(x)
		go s.do(w.t.Context(), func(*loop) { time.Sleep(500 * time.Millisecond) })
		time.Sleep(10 * time.Millisecond)
		c.roundTrip("SENTINEL MASTERS\r\n", "") // blocks on the busy event loop
		time.Sleep(10 * time.Millisecond)
		before := s.stats.errors.Load()
		s.stop(errShutdown)
		c.expectClosed()
		synctest.Wait()
		if n := s.stats.errors.Load() - before; n > 0 {
			w.t.Errorf("%d commands have failed", n)
		}
	})
}
