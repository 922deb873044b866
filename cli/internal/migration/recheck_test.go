package migration

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// A short-lived key can be missing whenever the master is read, and present whenever its replica is.
// That is lag, even if one round of reads takes longer than Settle.
func TestRecheckOfShortLivedKey(t *testing.T) {
	master, replica := redistest.Start(t, "--repl-diskless-sync-delay", "0"), redistest.Start(t)
	host, port, _ := net.SplitHostPort(master)
	run(t, replica, "REPLICAOF "+host+" "+port)
	run(t, master, "SET other 1")
	redistest.Eventually(t, "the replica has synchronized", func() bool { return !run(t, replica, "GET other").IsNull() })

	// The key is created after the first round has read the master, and before it reads the replica.
	hooked := beforeRequest(t, replica, "lock", func() {
		run(t, master, "SET lock 1")
		redistest.Eventually(t, "the replica has the key", func() bool { return !run(t, replica, "GET lock").IsNull() })
	})
	round := 0
	v := &verifier{limit: &limiter{}, suspects: map[int]map[string]*suspect{}}
	v.Settle, v.MaxListed = time.Nanosecond, 1
	v.CatchUp = func(context.Context) error {
		switch round++; round {
		case 2: // the replica lags behind the deletion
			run(t, replica, "CLIENT PAUSE 600000 WRITE")
			run(t, master, "DEL lock")
		case 3:
			run(t, replica, "CLIENT UNPAUSE")
			redistest.Eventually(t, "the replica lacks the key", func() bool { return run(t, replica, "GET lock").IsNull() })
		}
		return nil
	}
	for i, addr := range []string{master, hooked} {
		d, err := openDataset(t.Context(), endpoint(addr))
		if err != nil {
			t.Fatal(err)
		}
		defer d.close()
		v.sides[i] = d
	}
	v.suspect(0, "lock")
	if err := v.recheck(t.Context()); err != nil {
		t.Fatal(err)
	}
	if v.result.Different+v.result.Unverified != 0 || round != 3 {
		t.Errorf("after %d rounds: %+v", round, v.result)
	}
}

// A side that nothing updates cannot lag, so a cutover does not pause its writers for a third round.
func TestRecheckRoundsOfADifference(t *testing.T) {
	a, b := redistest.Start(t), redistest.Start(t)
	run(t, a, "SET key 1")
	run(t, b, "SET key 2")
	for static, want := range map[bool]int{true: 2, false: 3} {
		rounds := 0
		r, err := Verify(t.Context(), endpoint(a), endpoint(b), VerifyOptions{
			Settle: time.Nanosecond, Static: static, Progress: func(_, _ int64) {},
			CatchUp: func(context.Context) error { rounds++; return nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		if r.Different != 1 || rounds != want {
			t.Errorf("static %v: after %d rounds, want %d: %+v", static, rounds, want, r)
		}
	}
}

func TestRecheckDeadline(t *testing.T) {
	// A character is a round of one second, and L means that the replica lags. Only the last round is too late.
	for name, rounds := range map[string]string{
		"no lag":                ".......",
		"never catches up":      ".LLLLLL",
		"steady lag":            ".LL.LL.LL.",
		"catches up at the end": ".LLLLL.LLLLLL",
	} {
		d := recheckDeadline{allowed: 5 * time.Second}
		for i, round := range rounds {
			now := time.Time{}.Add(time.Duration(i) * time.Second)
			if got := d.passed(now, round == 'L'); got != (i == len(rounds)-1) {
				t.Errorf("%s: round %d: passed = %v", name, i, got)
			}
		}
	}
}

// beforeRequest returns the address of a relay to addr for one connection. It calls hook before it
// forwards the first request that contains word.
func beforeRequest(t *testing.T, addr, word string, hook func()) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	server, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	hook = sync.OnceFunc(hook)
	go func() {
		client, err := ln.Accept()
		if err != nil {
			return
		}
		defer client.Close()
		go func() { _, _ = io.Copy(client, server) }()
		for buf := make([]byte, 4096); err == nil; {
			var n int
			if n, err = client.Read(buf); bytes.Contains(buf[:n], []byte(word)) {
				hook()
			}
			_, _ = server.Write(buf[:n])
		}
	}()
	return ln.Addr().String()
}
