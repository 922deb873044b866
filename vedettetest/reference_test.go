package vedettetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/vedettetest"
)

// The reference's first master restarts with an empty directory while it is partitioned.
func TestWipedReferenceMasterServesNoReads(t *testing.T) {
	withSet(t, vedettetest.SetOptions{Reference: true}, func(t *testing.T, set *vedettetest.Set) {
		old := set.Master()
		must(t, client(t, old).Set(t.Context(), "k", "v", 0))
		set.Cut(old, set.Servers[1], set.Servers[2], set.Sentinels[0], set.Sentinels[1], set.Sentinels[2])
		old.RestartEmpty()
		for range 20 {
			if v, err := client(t, old).Get(t.Context(), "k").Result(); err == nil || !strings.HasPrefix(err.Error(), "MASTERDOWN") {
				t.Fatalf("GET: %q, %v", v, err)
			}
			time.Sleep(time.Second)
		}
		set.Heal(old)
		set.WaitUntilReady()
		must(t, client(t, set.Master()).Get(t.Context(), "k"))
	})
}

// Servers with no-loss yes in their configuration rejoin after SENTINEL SET has disabled the mode.
func TestReferenceRestartsWithoutNoLoss(t *testing.T) {
	withSet(t, vedettetest.SetOptions{Reference: true}, func(t *testing.T, set *vedettetest.Set) {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: set.SentinelAddrs()[0], Dialer: set.Dial})
		defer sentinel.Close()
		must(t, client(t, set.Master()).Set(t.Context(), "k", "v", 0))
		must(t, sentinel.Set(t.Context(), set.Name, "no-loss", "no"))
		for _, restart := range []func(*vedettetest.Server){(*vedettetest.Server).Restart, (*vedettetest.Server).RestartEmpty} {
			for _, s := range set.Servers {
				s.Kill()
				restart(s)
				time.Sleep(15 * time.Second)
				must(t, client(t, s).Get(t.Context(), "k"))
				must(t, client(t, set.Master()).Set(t.Context(), "k", "v", 0))
			}
		}
	})
}

// A master that may have been replaced sends no key with MIGRATE, even before it notices the partition.
func TestMigrateWaitsForConfirmation(t *testing.T) {
	withSet(t, vedettetest.SetOptions{Reference: true}, func(t *testing.T, set *vedettetest.Set) {
		master, target := client(t, set.Master()), set.Servers[2]
		must(t, master.Set(t.Context(), "k", "v", 0))
		host, port, _ := strings.Cut(target.Addr(), ":")
		// The target is a replica, which counts and rejects each RESTORE.
		migrate := func(want string) {
			t.Helper()
			err := master.Do(t.Context(), "MIGRATE", host, port, "k", 0, 1000, "COPY").Err()
			if stats := client(t, target).Info(t.Context(), "errorstats").Val(); !strings.Contains(stats, want) {
				t.Errorf("MIGRATE: %v; the target has %q, want %q", err, stats, want)
			}
		}
		migrate("READONLY:count=1\r")
		set.Cut(set.Master(), set.Servers[1], set.Sentinels[0], set.Sentinels[1], set.Sentinels[2])
		migrate("READONLY:count=1\r")
	})
}
