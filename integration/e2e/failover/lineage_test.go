package failover

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// A master that crashes and restarts from a stale snapshot is failed over, even if it runs Redis.
func TestMasterReturnsWithAnOldSnapshot(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Servers(harness.Need(t, "redis-server"), harness.Vedette, harness.Vedette))
	old := s.Servers[0]
	s.WriteKeys(old, "saved")
	harness.Dial(t, old).Do("SAVE")
	s.WriteKeys(old, "later")
	old.Kill()
	old.Restart()
	master := s.AwaitMaster(old)
	harness.Eventually(t, func() error { return s.CheckTopology(master) })
	for _, p := range s.Servers {
		s.CheckKeys(p, "later")
	}
}

// A Redis replica that failed to apply a write does not count toward WAIT and cannot be the target of a
// planned failover. If it must be promoted anyway, the other replicas do a full sync from it.
func TestDivergedRedisReplica(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Servers(harness.Vedette, harness.Need(t, "redis-server"), harness.Vedette))
	old, redis, other := s.Servers[0], s.Servers[1], s.Servers[2]
	s.WriteKeys(old, "before")
	c := harness.Dial(t, old)
	c.Do("JSON.SET", "doc", "$", "1")
	c.Do("WAIT", "1", "0")
	theirs := harness.Dial(t, redis)
	harness.Eventually(t, func() error {
		if n := theirs.Info("stats", "unexpected_error_replies"); n != "1" {
			return fmt.Errorf("%s commands have failed", n)
		}
		return nil
	})
	if r := c.Do("WAIT", "2", "300"); r.Raw != ":1\r\n" {
		t.Errorf("WAIT: %q", r.Raw)
	}
	_, err := harness.Query(s.Sentinels[0], "SENTINEL", "FAILOVER", harness.MasterName, "TO", "127.0.0.1", strconv.Itoa(redis.Port))
	if err == nil || !strings.Contains(err.Error(), "diverged") {
		t.Fatalf("planned failover to the diverged replica: %v", err)
	}

	harness.Dial(t, other).Do("CONFIG", "SET", "replica-priority", "0")
	old.Kill()
	s.AwaitMaster(old)
	harness.Eventually(t, func() error {
		if r, err := harness.Query(other, "EXISTS", "doc"); err != nil || r.Raw != ":0\r\n" {
			return fmt.Errorf("the replica differs from its new master: %q, %v", r.Raw, err)
		}
		return nil
	})
	s.CheckKeys(other, "before")
}
