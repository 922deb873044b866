package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/server/config"
)

const (
	noAuth    = "-NOAUTH Authentication required.\r\n"
	wrongPass = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
)

func withPassword(c *config.Config) { c.RequirePass = "secret" }

// A client that does not log in loses its place after a while, or to somebody who comes when all
// places are taken. Who has logged in stays.
func TestStrangersGiveWay(t *testing.T) {
	hostile(t, func(c *config.Config) { withPassword(c); c.MaxClients = 3 }, func(t *testing.T, v *virtual) {
		user, first, second := v.wire(), v.wire(), v.wire()
		user.says("AUTH secret\r\n")
		user.hears("+OK\r\n")
		first.says("PING\r\n")
		first.hears(noAuth)
		third := v.wire()
		first.ends()
		third.says("AUTH secret\r\n")
		third.hears("+OK\r\n")
		second.says("AUTH secret\r\n")
		second.hears("+OK\r\n")
		late := v.wire()
		late.hears("-ERR max number of clients reached\r\n")
		late.ends()
		third.says("RESET\r\n")
		third.hears("+RESET\r\n")
		time.Sleep(59 * time.Second)
		third.says("PING\r\n")
		third.hears(noAuth)
		time.Sleep(3 * time.Second)
		third.ends()
		for _, w := range []*wire{user, second} {
			w.says("PING\r\n")
			w.hears("+PONG\r\n")
		}
		user.conn.Close()
		synctest.Wait()
	})
}

// Who says RESET is a stranger again once the loop has the socket back from a thread.
func TestStrangerAfterReset(t *testing.T) {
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
	for end := time.Now().Add(time.Minute); ; {
		reply, err := dialPort(t, port).Do(t.Context(), "AUTH", "secret")
		if err == nil && reply.Text() == "OK" {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("nobody gives way: %s, %v", reply.Text(), err)
		}
	}
}

// Of many strangers those go who had time to log in; a crowd that comes at once may.
func TestStrangersAreFew(t *testing.T) {
	hostile(t, func(c *config.Config) { withPassword(c); c.MaxClients = 30 }, func(t *testing.T, v *virtual) {
		var crowd []*wire
		for range 10 {
			crowd = append(crowd, v.wire())
		}
		for _, w := range crowd[5:] {
			w.says("AUTH secret\r\n")
			w.hears("+OK\r\n")
		}
		time.Sleep(2 * time.Second)
		v.wire().says("PING\r\n")
		crowd[0].ends()
		crowd[1].says("AUTH secret\r\n")
		crowd[1].hears("+OK\r\n")
	})
}

// A stranger can neither pile up what he sends nor what he does not read.
func TestStrangersAreSmall(t *testing.T) {
	hostile(t, withPassword, func(t *testing.T, v *virtual) {
		w := v.wire()
		w.says("*9\r\n" + strings.Repeat("$16000\r\n"+strings.Repeat("x", 16000)+"\r\n", 5))
		w.ends()
	})
}

// Where no password is needed there are no strangers, however long they are silent.
func TestNobodyIsAStrangerWithoutPassword(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		w := v.wire()
		time.Sleep(time.Hour)
		w.says("PING\r\n")
		w.hears("+PONG\r\n")
	})
}

// Who guesses waits longer and longer, right or wrong, up to a second; others are served
// meanwhile, and those behind the same address wait no longer than that.
func TestGuessesAreSlow(t *testing.T) {
	hostile(t, withPassword, func(t *testing.T, v *virtual) {
		user, thief := v.wire(), v.wire()
		user.says("AUTH secret\r\n")
		user.hears("+OK\r\n")
		start := time.Now()
		const guesses = 30
		for i := range guesses {
			thief.says(fmt.Sprintf("AUTH guess%d\r\n", i))
		}
		user.says("PING\r\n")
		user.hears("+PONG\r\n")
		if took := time.Since(start); took > 10*time.Millisecond {
			t.Errorf("others waited %v", took)
		}
		for range guesses {
			thief.hears(wrongPass)
		}
		if took := time.Since(start); took < 12*time.Second || took > guesses*time.Second {
			t.Errorf("%d guesses took %v", guesses, took)
		}
		start = time.Now()
		honest := v.wire()
		honest.says("HELLO 2 AUTH default secret\r\n")
		honest.hears("*14\r\n")
		if took := time.Since(start); took > 1100*time.Millisecond {
			t.Errorf("an honest client waited %v", took)
		}
		time.Sleep(2 * time.Minute)
		start = time.Now()
		again := v.wire()
		again.says("AUTH secret\r\n")
		again.hears("+OK\r\n")
		if took := time.Since(start); took > 10*time.Millisecond {
			t.Errorf("it is not forgiven: %v", took)
		}
	})
}

// A client that has an old password tries it again and again, and holds up nobody.
func TestOldPasswordIsNoGuess(t *testing.T) {
	hostile(t, withPassword, func(t *testing.T, v *virtual) {
		start := time.Now()
		w := v.wire()
		for range 100 {
			w.says("AUTH old\r\n")
			w.hears(wrongPass)
		}
		w.says("AUTH secret\r\n")
		w.hears("+OK\r\n")
		if took := time.Since(start); took > 100*time.Millisecond {
			t.Errorf("took %v", took)
		}
	})
}

// A transaction is no way around the wait.
func TestGuessesInTransaction(t *testing.T) {
	hostile(t, withPassword, func(t *testing.T, v *virtual) {
		w := v.wire()
		w.says("AUTH secret\r\nMULTI\r\n")
		w.hears("+OK\r\n+OK\r\n")
		const guesses = 30
		for i := range guesses {
			w.says(fmt.Sprintf("AUTH guess%d\r\n", i))
			w.hears("+QUEUED\r\n")
		}
		w.says("EXEC\r\n")
		w.hears(fmt.Sprintf("*%d\r\n", guesses))
		looked := 0
		for range guesses {
			line, err := w.br.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			if line == wrongPass {
				looked++
			}
		}
		if looked > 12 {
			t.Errorf("%d guesses in one transaction", looked)
		}
	})
}

// FuzzStranger sends arbitrary bytes before a login. Whatever they are, they read and change
// nothing, every reply is one that strangers get, and others are served.
func FuzzStranger(f *testing.F) {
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
		dial := func() *wire {
			conn, err := network.Host("10.0.0.2").Dial(t.Context(), "tcp", "10.0.0.1:6379")
			if err != nil {
				t.Fatal(err)
			}
			return newWire(t, conn)
		}
		user, stranger := dial(), dial()
		user.says("AUTH \"" + password + "\"\r\nSET k v\r\n")
		user.hears("+OK\r\n+OK\r\n")
		heard := make(chan string, 1)
		go func() {
			all, _ := io.ReadAll(io.LimitReader(stranger.br, 1<<20))
			heard <- string(all)
		}()
		_ = stranger.conn.SetWriteDeadline(time.Now().Add(5 * time.Second))
		_, _ = stranger.conn.Write(append(data, "\r\nQUIT\r\nQUIT\r\n"...))
		user.says("GET k\r\nDBSIZE\r\n")
		user.hears("$1\r\nv\r\n:1\r\n")
		stranger.conn.Close()
		for line := range strings.Lines(<-heard) {
			if !strings.HasPrefix(line, "-") && line != "+OK\r\n" && line != "+RESET\r\n" {
				t.Errorf("a stranger hears %q for %q", line, data)
			}
		}
		user.says("GET k\r\nDBSIZE\r\n")
		user.hears("$1\r\nv\r\n:1\r\n")
		user.conn.Close()
		stop()
		<-done
	})
}
