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

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/vedettetest"
)

// withSet runs f in virtual time with a master, its replicas and their sentinels.
func withSet(t *testing.T, o vedettetest.SetOptions, f func(t *testing.T, set *vedettetest.Set)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, vedettetest.StartSet(t, o)) })
}

// client returns a go-redis client for s with no retries and one-second timeouts.
func client(t *testing.T, s *vedettetest.Server) *redis.Client {
	db := redis.NewClient(&redis.Options{Addr: s.Addr(), Dialer: s.Dial, MaxRetries: -1, DialerRetries: 1,
		DialTimeout: time.Second, ReadTimeout: time.Second, Password: "secret"})
	t.Cleanup(func() { db.Close() })
	return db
}

// A killed master is replaced by a replica that has its data. After a restart, it becomes a replica and
// catches up.
func TestKilledMaster(t *testing.T) {
	withSet(t, vedettetest.SetOptions{}, func(t *testing.T, set *vedettetest.Set) {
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

// Partitioning the master from clients causes no failover; partitioning it from everything does. The
// new master remains after the partition heals.
func TestCut(t *testing.T) {
	withSet(t, vedettetest.SetOptions{}, func(t *testing.T, set *vedettetest.Set) {
		ctx, first := t.Context(), set.Master()
		db := client(t, first)
		must(t, db.Ping(ctx))
		set.Cut(first, set.Clients())
		if err := db.Ping(ctx).Err(); err == nil {
			t.Error("a partitioned client received a reply")
		}
		time.Sleep(5 * time.Second)
		if set.Master() != first {
			t.Error("a client-only partition caused a failover")
		}
		set.Heal(first)
		must(t, db.Ping(ctx))

		set.Cut(first)
		next := set.WaitForFailover(first)
		set.Heal(first)
		set.WaitUntilReady()
		if now := set.Master(); now != next {
			t.Errorf("master after healing = %s, want %s", now.Addr(), next.Addr())
		}
	})
}

// A frozen master is failed over with any one sentinel down. A sentinel rejoins after being wiped or
// frozen.
func TestFrozenMasterAndDeadSentinel(t *testing.T) {
	for i := range 3 {
		withSet(t, vedettetest.SetOptions{}, func(t *testing.T, set *vedettetest.Set) {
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

// Restart preserves the dataset after Kill or Stop, and RestartEmpty discards it.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, s := t.Context(), vedettetest.Start(t)
		expectKeys := func(when string, want int64) {
			t.Helper()
			if n := must(t, client(t, s).DBSize(ctx)); n != want {
				t.Errorf("%s it has %d keys, want %d", when, n, want)
			}
		}
		must(t, client(t, s).Set(ctx, "k", "v", 0))
		s.Kill()
		s.Restart()
		expectKeys("after a crash", 1)
		s.Stop()
		s.Restart()
		expectKeys("after a graceful shutdown", 1)
		s.RestartEmpty()
		expectKeys("on a new disk", 0)
	})
}

// Passwords can be set through ordinary directives, and a graceful shutdown of the master triggers a
// failover.
func TestSetWithPasswords(t *testing.T) {
	withSet(t, vedettetest.SetOptions{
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

// Several sets can run concurrently on real ports without leaking goroutines, file descriptors or
// ports.
func TestNoResourceLeaks(t *testing.T) {
	files := openFiles(t)
	var addrs []string
	t.Run("sets", func(t *testing.T) {
		for range 3 {
			set := vedettetest.StartSet(t, vedettetest.SetOptions{Replicas: 1})
			addrs = append(addrs, set.SentinelAddrs()...)
			for _, s := range set.Servers {
				addrs = append(addrs, s.Addr())
				conn, err := net.Dial("tcp", s.Addr()) // left open until cleanup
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
	// Poll, because the Raft transport does not wait for its goroutines to exit.
	for began := time.Now(); len(goroutines(t)) > 0; runtime.Gosched() {
		if time.Since(began) > hang.Timeout {
			t.Fatalf("leaked goroutines:\n%s", strings.Join(goroutines(t), "\n\n"))
		}
	}
	if now := openFiles(t); len(now) > len(files) {
		t.Errorf("open files: %v, before: %v", now, files)
	}
}

// goroutines returns the stacks of Vedette and Raft goroutines, excluding the test's own.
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

// openFiles lists this process's open files, or returns nil if /proc is unavailable.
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
