package migration

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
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

// Only a replica's lag needs a third round. Elsewhere, that round would prolong a cutover's pause, and
// give a write more time to turn a difference into an unverified key.
func TestRecheckRoundsOfADifference(t *testing.T) {
	master, replica := replicaThatDiffers(t)
	unrelated := redistest.Start(t)
	run(t, unrelated, "SET key 3")
	for _, c := range []struct {
		name, a, b string
		static     bool
		want       int
	}{
		{"a replica", master, replica, false, 3},
		{"an unrelated server", master, unrelated, false, 2},
		{"a static copy of a replica", replica, unrelated, true, 2},
	} {
		rounds := 0
		r, err := Verify(t.Context(), endpoint(c.a), endpoint(c.b), VerifyOptions{
			Settle: time.Nanosecond, Static: c.static, Progress: func(_, _ int64) {},
			CatchUp: func(context.Context) error {
				rounds++
				waitForReplica(t, master, replica)
				return nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		if r.Different != 1 || rounds != c.want {
			t.Errorf("%s: after %d rounds, want %d: %+v", c.name, rounds, c.want, r)
		}
	}
}

// When rounds take longer than Settle, their number limits the recheck. A difference is still reported
// if the replica is always four rounds behind its master.
func TestRecheckOfADifferenceUnderSteadyLag(t *testing.T) {
	const lagRounds = 4
	master, replica := replicaThatDiffers(t)
	rounds := 0
	r, err := Verify(t.Context(), endpoint(master), endpoint(replica), VerifyOptions{
		Settle: time.Nanosecond, MaxListed: 1, Progress: func(_, _ int64) {},
		CatchUp: func(context.Context) error {
			if rounds%lagRounds == 0 {
				run(t, replica, "CLIENT UNPAUSE")
				waitForReplica(t, master, replica)
				run(t, replica, "CLIENT PAUSE 600000 WRITE")
				run(t, master, "SET other 1")
			}
			rounds++
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if r.Different != 1 || rounds != 2*lagRounds+1 {
		t.Errorf("after %d rounds: %+v", rounds, r)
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

// replicaThatDiffers starts a master and a replica that have different values for one key.
func replicaThatDiffers(t *testing.T) (master, replica string) {
	t.Helper()
	master, replica = redistest.Start(t, "--repl-diskless-sync-delay", "0"), redistest.Start(t, "--replica-read-only", "no")
	host, port, _ := net.SplitHostPort(master)
	run(t, replica, "REPLICAOF "+host+" "+port)
	run(t, master, "SET key 1")
	redistest.Eventually(t, "the replica has synchronized", func() bool { return !run(t, replica, "GET key").IsNull() })
	run(t, replica, "SET key 2")
	return master, replica
}

func waitForReplica(t *testing.T, master, replica string) {
	t.Helper()
	offset := func(addr string) string {
		_, rest, _ := strings.Cut(string(run(t, addr, "INFO replication").Str), "master_repl_offset:")
		return strings.Fields(rest)[0]
	}
	redistest.Eventually(t, "the replica has caught up", func() bool { return offset(replica) == offset(master) })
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
