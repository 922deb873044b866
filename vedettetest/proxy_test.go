package vedettetest_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/vedettetest"
)

// Clients with default settings write through the proxy while each master in turn is killed. A reply
// other than the next number would reveal a lost or duplicate write.
func TestProxyHidesCrashesFromDefaultClients(t *testing.T) {
	withSet(t, vedettetest.SetOptions{Reference: true}, func(t *testing.T, set *vedettetest.Set) {
		var stop atomic.Bool
		var writers sync.WaitGroup
		for i := range 4 {
			// A shared client would wait for a mutex while it connects, which stops virtual time.
			db := redis.NewClient(&redis.Options{Addr: set.ProxyAddr(), Dialer: set.Dial})
			defer db.Close()
			writers.Go(func() {
				for want := int64(1); !stop.Load(); want++ {
					sent := time.Now()
					if n, err := db.Incr(t.Context(), strconv.Itoa(i)).Result(); n != want || time.Since(sent) > time.Second {
						t.Errorf("INCR: %d, %v after %v, want %d within the strictest clients' timeout", n, err, time.Since(sent), want)
						return
					}
					time.Sleep(50 * time.Millisecond)
				}
			})
		}
		for range 3 {
			// The replicas get the next writes, but the proxy does not get their replies.
			old := set.Master()
			for _, replica := range set.Servers {
				set.Cut(old, replica)
			}
			time.Sleep(60 * time.Millisecond)
			set.Cut(old, set.Clients())
			set.Heal(old, set.Servers[0], set.Servers[1], set.Servers[2])
			time.Sleep(10 * time.Millisecond)
			old.Kill()
			set.Heal(old)
			set.WaitForFailover(old)
			old.Restart()
			set.WaitUntilReady()
		}
		stop.Store(true)
		writers.Wait()
	})
}

// Reference applies its settings, and the other options override them.
func TestReferenceSettings(t *testing.T) {
	for downAfter, want := range map[time.Duration]string{0: "5000", time.Second: "1000"} {
		withSet(t, vedettetest.SetOptions{Reference: true, DownAfter: downAfter}, func(t *testing.T, set *vedettetest.Set) {
			sentinel := redis.NewSentinelClient(&redis.Options{Addr: set.SentinelAddrs()[0], Dialer: set.Dial})
			defer sentinel.Close()
			m := must(t, sentinel.Master(t.Context(), set.Name))
			fsync := must(t, client(t, set.Master()).ConfigGet(t.Context(), "appendfsync"))["appendfsync"]
			if m["no-loss-state"] != "safe" || m["down-after-milliseconds"] != want || fsync != "always" {
				t.Errorf("appendfsync %s, %v", fsync, m)
			}
		})
	}
}

// The proxy also serves a default set, takes the servers' password, and shares the clients' partitions.
func TestProxyOfADefaultSet(t *testing.T) {
	o := vedettetest.SetOptions{Server: []string{"requirepass secret", "masterauth secret"}, Sentinel: []string{"sentinel auth-pass mymaster secret"}}
	withSet(t, o, func(t *testing.T, set *vedettetest.Set) {
		db := redis.NewClient(&redis.Options{Addr: set.ProxyAddr(), Dialer: set.Dial, Password: "secret", MaxRetries: -1})
		defer db.Close()
		must(t, db.Ping(t.Context()))
		set.Cut(set.Master(), set.Clients())
		if db.Ping(t.Context()).Err() == nil {
			t.Error("the proxy reached a partitioned master")
		}
	})
}
