package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/server/config"
)

const (
	noAuth    = "-NOAUTH Authentication required.\r\n"
	wrongPass = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
)

func withPassword(c *config.Config) { c.RequirePass = "secret" }

// An unauthenticated client is closed after authentication-timeout, or to admit a new client at
// maxclients. Authenticated clients are kept.
func TestUnauthenticatedClientsAreEvicted(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { withPassword(c); c.MaxClients = 3 }, func(t *testing.T, v *virtualServer) {
		user, first, second := v.newClient(), v.newClient(), v.newClient()
		user.send("AUTH secret\r\n")
		user.expect("+OK\r\n")
		first.send("PING\r\n")
		first.expect(noAuth)
		third := v.newClient()
		first.expectClosed()
		third.send("AUTH secret\r\n")
		third.expect("+OK\r\n")
		second.send("AUTH secret\r\n")
		second.expect("+OK\r\n")
		late := v.newClient()
		late.expect("-ERR max number of clients reached\r\n")
		late.expectClosed()
		third.send("RESET\r\n")
		third.expect("+RESET\r\n")
		time.Sleep(59 * time.Second)
		third.send("PING\r\n")
		third.expect(noAuth)
		time.Sleep(3 * time.Second)
		third.expectClosed()
		for _, w := range []*wireClient{user, second} {
			w.send("PING\r\n")
			w.expect("+PONG\r\n")
		}
		user.conn.Close()
		synctest.Wait()
	})
}

// After RESET, a client counts as unauthenticated again once its I/O thread returns the socket.
func TestUnauthenticatedAfterReset(t *testing.T) {
	cfg := config.New()
	withPassword(cfg)
	cfg.IOThreads, cfg.MaxClients = 3, 1
	_, port := startOnPort(t, cfg)
	first := dialPort(t, port)
	for _, args := range [][]any{{"AUTH", "secret"}, {"PING"}, {"RESET"}} {
		if reply, err := first.Do(t.Context(), args...); err != nil {
			t.Fatalf("%s = %s, %v", args, reply.Text(), err)
		}
	}
	for end := time.Now().Add(hang.Timeout); ; {
		reply, err := dialPort(t, port).Do(t.Context(), "AUTH", "secret")
		if err == nil && reply.Text() == "OK" {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("the unauthenticated client was not evicted: %s, %v", reply.Text(), err)
		}
	}
}

// Excess unauthenticated clients are closed only after a grace period, so a burst of new connections
// can still authenticate.
func TestUnauthenticatedClientLimit(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { withPassword(c); c.MaxClients = 30 }, func(t *testing.T, v *virtualServer) {
		var clients []*wireClient
		for range 10 {
			clients = append(clients, v.newClient())
		}
		for _, w := range clients[5:] {
			w.send("AUTH secret\r\n")
			w.expect("+OK\r\n")
		}
		time.Sleep(2 * time.Second)
		v.newClient().send("PING\r\n")
		clients[0].expectClosed()
		clients[1].send("AUTH secret\r\n")
		clients[1].expect("+OK\r\n")
	})
}

// An unauthenticated client that buffers too much input is disconnected.
func TestUnauthenticatedBufferLimit(t *testing.T) {
	withVirtualServer(t, withPassword, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.send("*9\r\n" + strings.Repeat("$16000\r\n"+strings.Repeat("x", 16000)+"\r\n", 5))
		w.expectClosed()
	})
}

// Without a password, idle clients are not subject to authentication-timeout.
func TestNoAuthTimeoutWithoutPassword(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		time.Sleep(time.Hour)
		w.send("PING\r\n")
		w.expect("+PONG\r\n")
	})
}

// After repeated failures, every AUTH from that address is delayed by a growing amount, up to one
// second. Authenticated clients are unaffected.
func TestAuthThrottling(t *testing.T) {
	withVirtualServer(t, withPassword, func(t *testing.T, v *virtualServer) {
		user, guesser := v.newClient(), v.newClient()
		user.send("AUTH secret\r\n")
		user.expect("+OK\r\n")
		start := time.Now()
		const guesses = 30
		for i := range guesses {
			guesser.send(fmt.Sprintf("AUTH guess%d\r\n", i))
		}
		user.send("PING\r\n")
		user.expect("+PONG\r\n")
		if took := time.Since(start); took > 10*time.Millisecond {
			t.Errorf("an authenticated client waited %v", took)
		}
		for range guesses {
			guesser.expect(wrongPass)
		}
		if took := time.Since(start); took < 12*time.Second || took > guesses*time.Second {
			t.Errorf("%d guesses took %v", guesses, took)
		}
		start = time.Now()
		honest := v.newClient()
		honest.send("HELLO 2 AUTH default secret\r\n")
		honest.expect("*14\r\n")
		if took := time.Since(start); took > 1100*time.Millisecond {
			t.Errorf("a client with the correct password waited %v", took)
		}
		time.Sleep(2 * time.Minute)
		start = time.Now()
		again := v.newClient()
		again.send("AUTH secret\r\n")
		again.expect("+OK\r\n")
		if took := time.Since(start); took > 10*time.Millisecond {
			t.Errorf("AUTH is still throttled after two minutes: %v", took)
		}
	})
}

// Retrying the same wrong password, as a misconfigured client does, is not throttled.
func TestRepeatedPasswordIsNotThrottled(t *testing.T) {
	withVirtualServer(t, withPassword, func(t *testing.T, v *virtualServer) {
		start := time.Now()
		w := v.newClient()
		for range 100 {
			w.send("AUTH old\r\n")
			w.expect(wrongPass)
		}
		w.send("AUTH secret\r\n")
		w.expect("+OK\r\n")
		if took := time.Since(start); took > 100*time.Millisecond {
			t.Errorf("took %v", took)
		}
	})
}

// A transaction cannot bypass AUTH throttling.
func TestAuthThrottlingInTransaction(t *testing.T) {
	withVirtualServer(t, withPassword, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.send("AUTH secret\r\nMULTI\r\n")
		w.expect("+OK\r\n+OK\r\n")
		const guesses = 30
		for i := range guesses {
			w.send(fmt.Sprintf("AUTH guess%d\r\n", i))
			w.expect("+QUEUED\r\n")
		}
		w.send("EXEC\r\n")
		w.expect(fmt.Sprintf("*%d\r\n", guesses))
		checked := 0
		for range guesses {
			line, err := w.br.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			if line == wrongPass {
				checked++
			}
		}
		if checked > 12 {
			t.Errorf("%d guesses in one transaction", checked)
		}
	})
}

// FuzzUnauthenticated sends arbitrary bytes before AUTH. They must not read or modify data, or stall
// other clients.
func FuzzUnauthenticated(f *testing.F) {
	for _, seed := range []string{
		"GET k\r\n", "AUTH x\r\nGET k\r\n", "HELLO 3 AUTH default x SETNAME y\r\n", "HELLO\r\n", "RESET\r\nQUIT\r\n", "MULTI\r\nDEL k\r\nEXEC\r\n",
		"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n", "*11\r\n", "*1\r\n$16385\r\n", "EVAL \"return redis.call('del','k')\" 0\r\n", "PSYNC ? -1\r\n", "MONITOR\r\n", "SUBSCRIBE a\r\n",
		"AUTH\r\nAUTH a b c\r\nAUTH default \"\"\r\n", "ACL WHOAMI\r\nCONFIG GET requirepass\r\nFLUSHALL\r\nSHUTDOWN NOSAVE\r\n", "\r\n\r\n\x00\xff$\r\n",
	} {
		f.Add([]byte(seed))
	}
	const password = "correct horse battery staple"
	f.Fuzz(func(t *testing.T, data []byte) {
		if strings.Contains(string(data), password) {
			t.Skip()
		}
		network := memnet.New(1)
		ln, err := network.Host("10.0.0.1").Listen(":6379")
		if err != nil {
			t.Fatal(err)
		}
		stop, done := serveFuzzedWith(t, ln, func(c *config.Config) { c.RequirePass = password })
		dial := func() *wireClient {
			conn, err := network.Host("10.0.0.2").Dial(t.Context(), "tcp", "10.0.0.1:6379")
			if err != nil {
				t.Fatal(err)
			}
			return newWire(t, conn)
		}
		user, unauth := dial(), dial()
		user.send("AUTH \"" + password + "\"\r\nSET k v\r\n")
		user.expect("+OK\r\n+OK\r\n")
		replies := make(chan string, 1)
		go func() {
			all, _ := io.ReadAll(io.LimitReader(unauth.br, 1<<20))
			replies <- string(all)
		}()
		// Not a limit: the server may stop reading.
		_ = unauth.conn.SetWriteDeadline(time.Now().Add(5 * time.Second))
		_, _ = unauth.conn.Write(append(data, "\r\nQUIT\r\nQUIT\r\n"...))
		user.send("GET k\r\nDBSIZE\r\n")
		user.expect("$1\r\nv\r\n:1\r\n")
		unauth.conn.Close()
		for line := range strings.Lines(<-replies) {
			if !strings.HasPrefix(line, "-") && line != "+OK\r\n" && line != "+RESET\r\n" {
				t.Errorf("an unauthenticated client got %q for %q", line, data)
			}
		}
		user.send("GET k\r\nDBSIZE\r\n")
		user.expect("$1\r\nv\r\n:1\r\n")
		user.conn.Close()
		stop()
		<-done
	})
}
