package server

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
	"github.com/vedette-ha/vedette/internal/testsupport/growth"
	"github.com/vedette-ha/vedette/server/config"
)

// withVirtualServer runs test against a server in virtual time, then checks that the server still
// responds and shuts down gracefully.
func withVirtualServer(t *testing.T, change func(*config.Config), test func(t *testing.T, v *virtualServer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, change)
		defer v.waitExit() // even on failure, or synctest's deadlock panic would abort all tests
		defer v.stop(nil)
		v.conn.Close()
		synctest.Wait() // so that the closed connection is not counted as a client
		test(t, v)
		last := v.newClient()
		last.send("PING\r\n")
		if line, err := last.br.ReadString('\n'); line != "+PONG\r\n" && !strings.HasPrefix(line, "-NOAUTH") {
			t.Errorf("PING after the test = %q, %v", line, err)
		}
	})
}

func defaultConfig(*config.Config) {}

// An oversized or malformed request gets the same error as in Redis and closes the connection. Earlier
// commands in the same packet still run.
func TestProtocolErrors(t *testing.T) {
	secret := func(c *config.Config) { c.RequirePass = "secret" }
	small := func(c *config.Config) { c.ProtoMaxBulkLen = 1 << 20 }
	for name, tc := range map[string]struct {
		change     func(*config.Config)
		send, want string
	}{
		"negative bulk":                  {defaultConfig, "*1\r\n$-2\r\n", "-ERR Protocol error: invalid bulk length\r\n"},
		"huge bulk":                      {defaultConfig, "*1\r\n$9223372036854775807\r\n", "-ERR Protocol error: invalid bulk length\r\n"},
		"bulk over the limit":            {small, "*1\r\n$1048577\r\n", "-ERR Protocol error: invalid bulk length\r\n"},
		"huge array":                     {defaultConfig, "*3000000000\r\n", "-ERR Protocol error: invalid multibulk length\r\n"},
		"non-numeric length":             {defaultConfig, "*x\r\n", "-ERR Protocol error: invalid multibulk length\r\n"},
		"not a bulk string":              {defaultConfig, "*1\r\n:1\r\n", "-ERR Protocol error: expected '$', got ':'\r\n"},
		"quotes":                         {defaultConfig, "SET a \"b\r\n", "-ERR Protocol error: unbalanced quotes in request\r\n"},
		"inline of 64 KB":                {defaultConfig, strings.Repeat("a", 65<<10), "-ERR Protocol error: too big inline request\r\n"},
		"after good commands":            {defaultConfig, "PING\r\n*1\r\n$4\r\nPING\r\n*1\r\n$-1\r\nPING\r\n", "+PONG\r\n+PONG\r\n-ERR Protocol error: invalid bulk length\r\n"},
		"a browser":                      {defaultConfig, "POST / HTTP/1.1\r\nContent-Type: text/plain\r\n\r\nSET a 1\r\n", ""},
		"a browser's header":             {defaultConfig, "GET /\r\nhost: localhost\r\nSET a 1\r\n", ""},
		"unauthenticated array":          {secret, "*11\r\n", "-ERR Protocol error: unauthenticated multibulk length\r\n"},
		"unauthenticated bulk":           {secret, "*1\r\n$16385\r\n", "-ERR Protocol error: unauthenticated bulk length\r\n"},
		"unauthenticated after commands": {secret, "PING\r\n*11\r\n", "-NOAUTH Authentication required.\r\n-ERR Protocol error: unauthenticated multibulk length\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			withVirtualServer(t, tc.change, func(t *testing.T, v *virtualServer) {
				w := v.newClient()
				w.send(tc.send)
				w.expect(tc.want)
				w.expectClosed()
			})
		})
	}
}

// Any number of empty requests is ignored.
func TestEmptyRequests(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.send("\r\n*0\r\n*-1\r\n\r\n\n" + strings.Repeat("\r\n", 5000) + "PING\r\n")
		w.expect("+PONG\r\n")
	})
}

// The limits for unauthenticated clients are lifted right after AUTH, even within a pipeline.
func TestAuthThenBigCommand(t *testing.T) {
	big := strings.Repeat("x", 100<<10)
	withVirtualServer(t, func(c *config.Config) { c.RequirePass = "secret" }, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.send("GET a\r\nAUTH wrong\r\nAUTH secret\r\n")
		w.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s\r\n", len(big), big))
		w.send("STRLEN a\r\nHELLO 2 AUTH default wrong\r\nGET b\r\n")
		w.expect("-NOAUTH Authentication required.\r\n-WRONGPASS invalid username-password pair or user is disabled.\r\n+OK\r\n+OK\r\n:102400\r\n-WRONGPASS invalid username-password pair or user is disabled.\r\n$-1\r\n")
		w.send("RESET\r\nGET a\r\n")
		w.expect("+RESET\r\n-NOAUTH Authentication required.\r\n")
		w.send("AUTH default secret\r\nCONFIG SET requirepass \"\"\r\n")
		w.expect("+OK\r\n+OK\r\n")
		free := v.newClient()
		free.send("GET b\r\n")
		free.expect("$-1\r\n")
	})
}

// Removing the password also grants access to existing unauthenticated connections.
func TestPasswordRemoved(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.RequirePass = "secret" }, func(t *testing.T, v *virtualServer) {
		early, admin := v.newClient(), v.newClient()
		early.send("GET a\r\n")
		early.expect("-NOAUTH Authentication required.\r\n")
		admin.send("AUTH secret\r\nCONFIG SET requirepass \"\"\r\n")
		admin.expect("+OK\r\n+OK\r\n")
		early.send("GET a\r\n")
		early.expect("$-1\r\n")
		admin.send("CONFIG SET requirepass new\r\nGET a\r\n")
		admin.expect("+OK\r\n$-1\r\n")
	})
}

func TestProtectedMode(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.ProtectedMode = true; c.RequirePass = "x" }, func(t *testing.T, v *virtualServer) {
		admin := v.newClient()
		admin.send("AUTH x\r\nCONFIG SET requirepass \"\"\r\n")
		admin.expect("+OK\r\n+OK\r\n")
		w := v.newClient()
		w.expect("-" + frontend.ErrProtected.Error() + "\r\n")
		w.expectClosed()
		admin.send("CONFIG SET protected-mode no\r\n")
		admin.expect("+OK\r\n")
	})
}

func TestMaxClients(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxClients = 3 }, func(t *testing.T, v *virtualServer) {
		var in []*wireClient
		for range 3 {
			w := v.newClient()
			w.send("PING\r\n")
			w.expect("+PONG\r\n")
			in = append(in, w)
		}
		w := v.newClient()
		w.expect("-ERR max number of clients reached\r\n")
		w.expectClosed()
		in[0].conn.Close()
		synctest.Wait()
	})
}

// CLIENT REPLY OFF and SKIP also suppress protocol errors.
func TestProtocolErrorWithoutReply(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		for _, reply := range []string{"OFF", "SKIP"} {
			w := v.newClient()
			w.send("CLIENT REPLY " + reply + "\r\n*1\r\n:\r\n")
			w.expectClosed()
		}
	})
}

// A reply to a replica would corrupt its replication stream, so the replica is disconnected instead.
func TestReplicaGetsNoReply(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		for _, command := range []string{"GET k", "PING", "nosuch", "REPLCONF nosuch 1", "MULTI"} {
			w := v.newClient()
			w.send("REPLCONF capa eof\r\n")
			w.expect("+OK\r\n")
			w.send("PSYNC ? -1\r\nREPLCONF ACK 0\r\n" + command + "\r\nPING\r\n")
			_ = w.conn.SetReadDeadline(time.Now().Add(time.Minute))
			if got, err := io.ReadAll(w.br); err != nil || len(got) > 0 && got[0] != '+' {
				t.Errorf("%s: got %q, %v", command, got, err)
			}
		}
	})
}

// The timeout directive closes idle clients, except subscribers, blocked clients and MONITOR clients.
func TestIdleTimeout(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.Timeout = 10 }, func(t *testing.T, v *virtualServer) {
		idle, subscriber, waiting, busy := v.newClient(), v.newClient(), v.newClient(), v.newClient()
		monitor := v.newClient()
		monitor.send("MONITOR\r\n")
		monitor.expect("+OK\r\n")
		subscriber.send("SUBSCRIBE a\r\n")
		subscriber.expect("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n")
		waiting.send("WAIT 1 0\r\n")
		start := time.Now()
		for range 5 {
			time.Sleep(4 * time.Second)
			busy.send("PING\r\n")
			busy.expect("+PONG\r\n")
		}
		idle.expectClosed()
		if d := time.Since(start); d > 21*time.Second {
			t.Errorf("closed after %v", d)
		}
		busy.send("PUBLISH a x\r\n")
		busy.expect(":1\r\n")
		subscriber.expect("*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n")
		monitor.send("RESET\r\n")
		for line := ""; line != "+RESET\r\n"; {
			var err error
			if line, err = monitor.br.ReadString('\n'); err != nil {
				t.Fatalf("MONITOR ended: %v", err)
			}
		}
	})
}

// A command that arrives byte by byte is executed once it is complete, and costs time
// in proportion to its length.
func TestCommandInManyPackets(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		for _, b := range []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nvalue\r\nGET k\r\n") {
			w.send(string(b))
			synctest.Wait()
		}
		w.expect("+OK\r\n$5\r\nvalue\r\n")
		var b strings.Builder
		const n = 100_000
		fmt.Fprintf(&b, "*%d\r\n$4\r\nMSET\r\n", 2*n+1)
		for i := range n {
			fmt.Fprintf(&b, "$6\r\n%06d\r\n$1\r\nv\r\n", i)
		}
		start := growth.ProcessTime()
		for raw := b.String(); raw != ""; {
			piece := raw[:min(len(raw), 1400)]
			raw = raw[len(piece):]
			w.send(piece)
		}
		w.expect("+OK\r\n")
		if took := growth.ProcessTime() - start; took > 4*time.Second {
			t.Errorf("%d arguments in small packets took %v of CPU", 2*n, took)
		}
	})
}

// Declaring a huge length without sending the data allocates little memory.
func TestDeclaredLengthIsNotPreallocated(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		grown := allocs.Bytes(func() {
			for range 200 {
				w := v.newClient()
				w.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$536870912\r\nabc")
				w = v.newClient()
				w.send("*1048576\r\n$3\r\nSET\r\n")
			}
			synctest.Wait()
		})
		if grown > 100<<20 {
			t.Errorf("400 incomplete requests used %d MB", grown>>20)
		}
	})
}

// A pipeline of 100,000 commands gets its replies in order.
func TestLongPipeline(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		const n = 100_000
		go func() { _, _ = io.WriteString(w.conn, strings.Repeat("INCR n\r\n", n)) }()
		for i := range n {
			line, err := w.br.ReadString('\n')
			if want := fmt.Sprintf(":%d\r\n", i+1); line != want {
				t.Fatalf("reply %d: %q, %v", i, line, err)
			}
		}
	})
}

// A subscriber that does not read is dropped at its limit; publishers never wait.
func TestSlowSubscriberIsDropped(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) {
		c.ClientOutputBufferLimits[classPubSub] = config.OutputLimit{Hard: 1 << 20, Soft: 1 << 18, SoftSeconds: 20}
	}, func(t *testing.T, v *virtualServer) {
		slow, reader, publisher := v.newClient(), v.newClient(), v.newClient()
		for _, w := range []*wireClient{slow, reader} {
			w.send("SUBSCRIBE a\r\n")
			w.expect("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n")
		}
		message := strings.Repeat("m", 100<<10)
		publish := fmt.Sprintf("*3\r\n$7\r\nPUBLISH\r\n$1\r\na\r\n$%d\r\n%s\r\n", len(message), message)
		deliver := fmt.Sprintf("*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$%d\r\n%s\r\n", len(message), message)
		start := time.Now()
		for i := range 20 {
			publisher.send(publish)
			line, err := publisher.br.ReadString('\n')
			if err != nil || i < 8 && line != ":2\r\n" || i > 14 && line != ":1\r\n" {
				t.Fatalf("publish %d: %q, %v", i, line, err)
			}
			reader.expect(deliver)
		}
		if d := time.Since(start); d != 0 {
			t.Errorf("the publisher waited %v", d)
		}
		// Stay between the soft and hard limits until the soft limit's time runs out.
		lazy := v.newClient()
		lazy.send("SUBSCRIBE a\r\n")
		lazy.expect("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n")
		for range 7 {
			publisher.send(publish)
			publisher.expect(":2\r\n")
			reader.expect(deliver)
		}
		time.Sleep(15 * time.Second)
		publisher.send("PUBSUB NUMSUB a\r\n")
		publisher.expect("*2\r\n$1\r\na\r\n:2\r\n")
		time.Sleep(10 * time.Second)
		publisher.send("PUBSUB NUMSUB a\r\n")
		publisher.expect("*2\r\n$1\r\na\r\n:1\r\n")
	})
}

// A client that does not read its replies is dropped at its output limit, even in the middle of a
// pipeline.
func TestUnreadRepliesAreLimited(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) {
		c.ClientOutputBufferLimits[classNormal] = config.OutputLimit{Hard: 4 << 20}
	}, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		value := strings.Repeat("v", 1<<20)
		w.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(value), value))
		w.expect("+OK\r\n")
		grown := allocs.Bytes(func() {
			w.send(strings.Repeat("GET k\r\n", 3000)) // three gigabytes
			synctest.Wait()
		})
		if grown > 64<<20 {
			t.Errorf("allocated %d MB", grown>>20)
		}
		if _, err := io.Copy(io.Discard, w.br); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Error(err)
		}
	})
}

// Replies that fit in the first output buffer are exempt from the output limit.
func TestSmallRepliesAreNotLimited(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) {
		c.ClientOutputBufferLimits[classNormal] = config.OutputLimit{Hard: 1, Soft: 1}
	}, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		value := strings.Repeat("v", 10000)
		w.send("SET k " + value + "\r\nGET k\r\n")
		w.expect("+OK\r\n$10000\r\n" + value + "\r\n")
		w.send("MGET k k\r\n")
		if b, err := io.ReadAll(w.br); len(b) > 0 {
			t.Errorf("%d bytes, %v", len(b), err)
		}
	})
}

// A blocked client that keeps sending is dropped at client-query-buffer-limit.
func TestQueryBufferLimit(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.ClientQueryBufferLimit = 1 << 20 }, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.send("WAIT 1 0\r\n")
		_ = w.conn.SetWriteDeadline(time.Now().Add(time.Minute))
		sent := 0
		for ; sent < 8<<20; sent += 1 << 16 {
			if _, err := io.WriteString(w.conn, strings.Repeat("PING\r\n\r\n", 1<<13)); err != nil {
				break
			}
		}
		if sent >= 4<<20 {
			t.Errorf("the server accepted %d bytes", sent)
		}
	})
}

// Per-argument overhead counts toward client-query-buffer-limit, so a client that sends endless empty
// arguments is dropped early.
func TestQueryBufferLimitOfArguments(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.ClientQueryBufferLimit = 4 << 20 }, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		_ = w.conn.SetWriteDeadline(time.Now().Add(time.Minute))
		const empty = "$0\r\n\r\n"
		_, err := io.WriteString(w.conn, "*2000000000\r\n")
		sent := 0
		for ; err == nil && sent < 8<<20; sent += 10_000 * len(empty) {
			_, err = io.WriteString(w.conn, strings.Repeat(empty, 10_000))
		}
		if sent >= 3<<20 {
			t.Errorf("the server accepted %d bytes", sent)
		}
	})
}

// A disconnect at any byte offset leaks no session state.
func TestDisconnects(t *testing.T) {
	const input = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nvalue\r\nWATCH k\r\nMULTI\r\nGET k\r\nSUBSCRIBE a\r\nEXEC\r\nPSUBSCRIBE *\r\nSSUBSCRIBE s\r\nRESET\r\nMONITOR\r\nCLIENT PAUSE 10\r\nWAIT 1 1000\r\n"
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		for n := range len(input) {
			w := v.newClient()
			w.send(input[:n])
			if n%2 == 0 {
				synctest.Wait()
			}
			w.conn.Close()
		}
		time.Sleep(5 * time.Second)
		w := v.newClient()
		w.send("INFO clients\r\n")
		time.Sleep(time.Second)
		info := make([]byte, 4096)
		n, _ := w.br.Read(info)
		for _, want := range []string{"connected_clients:1\r\n", "blocked_clients:0\r\n", "pubsub_clients:0\r\n", "watching_clients:0\r\n", "total_watched_keys:0\r\n"} {
			if !strings.Contains(string(info[:n]), want) {
				t.Errorf("INFO lacks %q: %s", want, info[:n])
			}
		}
		w.send("PUBSUB NUMPAT\r\nPUBSUB CHANNELS\r\nPUBSUB SHARDCHANNELS\r\n")
		w.expect(":0\r\n*0\r\n*0\r\n")
	})
}

// The server survives many clients that send random commands and disconnect at random.
func TestRandomDisconnects(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		r := rand.New(rand.NewPCG(1, 2))
		requests := []string{"PING\r\n", "SUBSCRIBE a\r\n", "PUBLISH a x\r\n", "MULTI\r\n", "EXEC\r\n", "GET k\r\n", "CLIENT KILL TYPE pubsub\r\n",
			"CLIENT KILL TYPE normal\r\n", "MONITOR\r\n", "*2\r\n$3\r\nGE", "CLIENT REPLY OFF\r\n", "QUIT\r\n", "WAIT 1 50\r\n", "CLIENT LIST\r\n", "RESET\r\n", "HELLO 3\r\n"}
		var open []*wireClient
		for range 3000 {
			switch {
			case len(open) < 20:
				open = append(open, v.newClient())
			case r.IntN(10) == 0:
				i := r.IntN(len(open))
				open[i].conn.Close()
				open = append(open[:i], open[i+1:]...)
			default:
				w := open[r.IntN(len(open))]
				_ = w.conn.SetWriteDeadline(time.Now().Add(time.Millisecond))
				_, _ = io.WriteString(w.conn, requests[r.IntN(len(requests))])
			}
			if r.IntN(4) == 0 {
				synctest.Wait()
			}
		}
		for _, w := range open {
			w.conn.Close()
		}
		time.Sleep(10 * time.Second)
	})
}

// A push caused by a client's own command follows the reply, including in a transaction. CLIENT REPLY
// OFF suppresses replies but not pushes.
func TestPushesFollowReplies(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.resp3()
		const pushed = ">3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n"
		w.send("SUBSCRIBE a\r\nPUBLISH a x\r\nMULTI\r\nPUBLISH a x\r\nPING\r\nEXEC\r\n")
		w.expect(">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n:1\r\n" + pushed + "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n+PONG\r\n" + pushed)
		w.send("CLIENT REPLY OFF\r\nPUBLISH a x\r\nSUBSCRIBE b\r\nGET k\r\nCLIENT REPLY ON\r\n")
		w.expect(pushed + ">3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n+OK\r\n")
	})
}
