package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// startParkedSet starts Redis servers whose later starts are parked. No wait in these tests is as long as the
// failover-timeout.
func startParkedSet(t *testing.T, variations ...harness.Variation) *harness.Set {
	t.Helper()
	harness.Need(t, "redis-server")
	base := []harness.Variation{harness.Plain, harness.RedisServers(3), harness.Timeouts(harness.DownAfter, time.Hour),
		harness.SentinelLines("sentinel crash-down-after-milliseconds mymaster 300")}
	s := harness.StartSet(t, append(base, variations...)...)
	for _, p := range s.Servers {
		p.ParkStarts()
	}
	return s
}

func wipe(t *testing.T, p *harness.Process) {
	t.Helper()
	for _, name := range []string{"dump.rdb", "appendonlydir"} {
		harness.Must(t, os.RemoveAll(filepath.Join(p.Dir, name)))
	}
}

func persistenceKinds() map[string]string {
	return map[string]string{"rdb": "save 3600 1", "aof": "appendonly yes"}
}

// The restart is too quick for a failure to be detected.
func TestParkedMasterReturnsEmpty(t *testing.T) {
	harness.Parallel(t)
	s := startParkedSet(t, harness.SentinelLines("sentinel crash-down-after-milliseconds mymaster 0"))
	old := s.Servers[0]
	s.WriteKeys(old, "k")
	old.Kill()
	wipe(t, old)
	old.Restart()
	s.CheckKeys(s.AwaitMaster(old), "k")
	s.CheckKeys(old, "k")
}

func TestParkedSetReturnsByItself(t *testing.T) {
	harness.Parallel(t)
	for kind, line := range persistenceKinds() {
		for _, wiped := range [][]int{{}, {0}, {0, 1}} {
			t.Run(fmt.Sprint(kind, wiped), func(t *testing.T) {
				harness.Parallel(t)
				s := startParkedSet(t, harness.ServerLines(line), harness.SentinelLines("sentinel crash-down-after-milliseconds mymaster 0"))
				s.WriteKeys(s.Servers[0], "k")
				stopAll(t, s)
				for _, i := range wiped {
					wipe(t, s.Servers[i])
				}
				for _, p := range s.Servers { // the empty ones come first
					p.Restart()
				}
				s.CheckKeys(s.AwaitMaster(nil), "k")
			})
		}
	}
}

// stopAll stops the servers gracefully, once their AOFs exist. The replicas come first, so that none is promoted.
func stopAll(t *testing.T, s *harness.Set) {
	t.Helper()
	master := s.AwaitMaster(nil)
	for _, p := range s.Servers {
		harness.Eventually(t, func() error {
			r, err := harness.Query(p, "INFO", "persistence")
			if f := harness.InfoFields(r.Text); err == nil && f["aof_rewrite_in_progress"]+f["aof_rewrite_scheduled"] != "00" {
				return fmt.Errorf("%s is writing its AOF", p.Name)
			}
			return err
		})
		if p != master {
			p.Stop()
		}
	}
	master.Stop()
}
