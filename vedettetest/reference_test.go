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
