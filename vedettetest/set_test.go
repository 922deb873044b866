package vedettetest_test

import (
	"errors"
	"net"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/vedettetest"
)

// inSet runs f with a set in virtual time.
func inSet(t *testing.T, o vedettetest.SetOptions, f func(t *testing.T, set *vedettetest.Set)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, vedettetest.StartSet(t, o)) })
}

// client connects to one server of a set, asks once and waits for an answer no longer than a
// second.
func client(t *testing.T, s *vedettetest.Server) *redis.Client {
	db := redis.NewClient(&redis.Options{Addr: s.Addr(), Dialer: s.Dial, MaxRetries: -1, DialerRetries: 1,
		DialTimeout: time.Second, ReadTimeout: time.Second, Password: "secret"})
	t.Cleanup(func() { db.Close() })
	return db
}

// A master that is killed is replaced by a server that has its data. When it is back it
// follows, and has what was written meanwhile.
func TestKilledMaster(t *testing.T) {
	inSet(t, vedettetest.SetOptions{}, func(t *testing.T, set *vedettetest.Set) {
		ctx, first := t.Context(), set.Master()
		must(t, client(t, first).Set(ctx, "k", "one", 0))
		set.WaitUntilReady()
		began := time.Now()
		first.Kill()
		next := set.WaitForFailover(first)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the failover took %v", took)
		}
		if got := must(t, client(t, next).Get(ctx, "k")); got != "one" {
			t.Errorf("the new master has %q", got)
		}
		must(t, client(t, next).Set(ctx, "k", "two", 0))
		first.Restart()
		set.WaitUntilReady()
		if got := must(t, client(t, first).Get(ctx, "k")); got != "two" {
			t.Errorf("the old master has %q", got)
		}
	})
}

// Clients that lose the master do not make the sentinels replace it; sentinels that lose it do,
// and when all is healed there is one master.
func TestCut(t *testing.T) {
	inSet(t, vedettetest.SetOptions{}, func(t *testing.T, set *vedettetest.Set) {
		ctx, first := t.Context(), set.Master()
		db := client(t, first)
		must(t, db.Ping(ctx))
		set.Cut(first, set.Clients())
		if err := db.Ping(ctx).Err(); err == nil {
			t.Error("a client that is cut off gets an answer")
		}
		time.Sleep(5 * time.Second)
		if set.Master() != first {
			t.Error("it was replaced because of clients")
		}
		set.Heal(first)
		must(t, db.Ping(ctx))

		set.Cut(first)
		next := set.WaitForFailover(first)
		set.Heal(first)
		set.WaitUntilReady()
		if now := set.Master(); now != next {
			t.Errorf("the master is %s after the cut, was %s", now.Addr(), next.Addr())
		}
	})
}

// A set lives on with one sentinel less, whichever it is, and with a frozen master. A sentinel
// that was away, or held up, is soon one of them again.
func TestFrozenMasterAndDeadSentinel(t *testing.T) {
	for i := range 3 {
		inSet(t, vedettetest.SetOptions{}, func(t *testing.T, set *vedettetest.Set) {
			set.Sentinels[i].Kill()
			first := set.Master()
			first.Freeze()
			set.WaitForFailover(first)
			first.Thaw()
			set.Sentinels[i].RestartEmpty()
			set.WaitUntilReady()
			set.Sentinels[i].Freeze()
			time.Sleep(10 * time.Second)
			set.Sentinels[i].Thaw()
			set.WaitUntilReady()
		})
	}
}

// What a server keeps over its end is the test's choice.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), vedettetest.Start(t)
		holds := func(when string, want int64) {
			t.Helper()
			if n := must(t, client(t, s).DBSize(ctx)); n != want {
				t.Errorf("%s it has %d keys, want %d", when, n, want)
			}
		}
		must(t, client(t, s).Set(ctx, "k", "v", 0))
		s.Kill()
		s.Restart()
		holds("after a crash", 1)
		s.Stop()
		s.Restart()
		holds("after an orderly end", 1)
		s.RestartEmpty()
		holds("on a new disk", 0)
	})
}

// Passwords are lines like any others. An orderly end of the master is one that is noticed.
func TestSetWithPasswords(t *testing.T) {
	inSet(t, vedettetest.SetOptions{
		Name: "orders", Replicas: 1,
		Server:   []string{"requirepass secret", "masterauth secret"},
		Sentinel: []string{"sentinel auth-pass orders secret"},
	}, func(t *testing.T, set *vedettetest.Set) {
		first := set.Master()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			first.Stop()
		}()
		must(t, client(t, set.WaitForFailover(first)).Set(t.Context(), "k", "v", 0))
		<-ended
	})
}

// Sets run at once in one process, on ports of the machine, and leave nothing there: no
// goroutine, no open file, no port.
func TestNothingIsLeft(t *testing.T) {
	files := openFiles(t)
	var addrs []string
	t.Run("sets", func(t *testing.T) {
		for range 3 {
			set := vedettetest.StartSet(t, vedettetest.SetOptions{Replicas: 1})
			addrs = append(addrs, set.SentinelAddrs()...)
			for _, s := range set.Servers {
				addrs = append(addrs, s.Addr())
				conn, err := net.Dial("tcp", s.Addr()) // which nobody closes
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { conn.Close() })
			}
		}
	})
	for _, addr := range addrs {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			t.Errorf("the port is not free: %v", err)
			continue
		}
		ln.Close()
	}
	// A goroutine that was told to end may not have had the processor yet: Raft's transport waits for none.
	for began := time.Now(); len(goroutines(t)) > 0; runtime.Gosched() {
		if time.Since(began) > time.Minute {
			t.Fatalf("goroutines are left:\n%s", strings.Join(goroutines(t), "\n\n"))
		}
	}
	if now := openFiles(t); len(now) > len(files) {
		t.Errorf("open files: %v, before: %v", now, files)
	}
}

// goroutines are the stacks of those that Vedette has started.
func goroutines(t *testing.T) []string {
	t.Helper()
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(stacks.String(), "\n\n"), func(stack string) bool {
		ours := strings.Contains(stack, "vedette-ha/vedette/") || strings.Contains(stack, "hashicorp/raft")
		return !ours || strings.Contains(stack, t.Name())
	})
}

// openFiles are the names of what this process has open, where the system tells.
func openFiles(t *testing.T) (names []string) {
	t.Helper()
	fds, err := os.ReadDir("/proc/self/fd")
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, fd := range fds {
		if name, err := os.Readlink("/proc/self/fd/" + fd.Name()); err == nil {
			names = append(names, name)
		}
	}
	return names
}
