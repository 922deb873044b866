package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Three Redis Sentinels are replaced one by one with Vedette, keeping their configuration files, and
// then rolled back. The master is killed at each stage. The sentinels must agree on one new master, no
// replicated data may be lost, and the old master must rejoin as a replica.
func TestLongRollingReplacement(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	s := harness.StartSet(t, harness.Plain, harness.Servers(harness.Vedette, redis, harness.Vedette), harness.Sentinels(redis, 3))
	for stage := 1; stage <= 6; stage++ {
		i, bin := (stage-1)%3, harness.Vedette
		if stage > 3 {
			bin = redis
		}
		replaceSentinel(s, i, bin)
		began := time.Now()
		killMaster(s, fmt.Sprintf("stage%d", stage))
		t.Logf("stage %d (%s): %v", stage, sentinelImplementations(s), time.Since(began).Round(time.Millisecond))
	}
}

// replaceSentinel restarts sentinel i with another binary and the same sentinel.conf.
func replaceSentinel(s *harness.Set, i int, bin string) {
	s.T.Helper()
	p := s.Sentinels[i]
	p.Kill()
	p.Program = bin
	p.Name = fmt.Sprintf("sentinel %d, now %s", i, bin)
	p.Restart()
	harness.Within(s.T, 2*harness.WaitTimeout, func() error {
		for _, p := range s.Sentinels {
			m, err := harness.QueryMap(p, "SENTINEL", "MASTER", harness.MasterName)
			if err != nil {
				return err
			}
			// A lone Vedette sentinel among Redis Sentinels has no Raft quorum and reports no_quorum.
			flags := strings.TrimSuffix(m["flags"], ",no_quorum")
			if m["num-other-sentinels"] != "2" || flags != "master" {
				return fmt.Errorf("%s sees %s others, flags %s", p.Name, m["num-other-sentinels"], m["flags"])
			}
			if err := harness.CheckInstancesHealthy(p, "SENTINELS"); err != nil {
				return err
			}
		}
		_, err := s.AgreedMaster()
		return err
	})
}

// killMaster kills the master, checks the new master's data, and restarts the old one as a replica.
func killMaster(s *harness.Set, prefix string) {
	s.T.Helper()
	old, err := s.AgreedMaster()
	if err != nil {
		s.T.Fatal(err)
	}
	s.WriteKeys(old, prefix)
	old.Kill()
	master := s.AwaitMaster(old)
	s.CheckKeys(master, prefix)
	old.Restart()
	harness.Eventually(s.T, func() error { return s.CheckTopology(master) })
}

// sentinelImplementations lists the implementation of each sentinel, for logging.
func sentinelImplementations(s *harness.Set) (names string) {
	for _, p := range s.Sentinels {
		if p.Program == harness.Vedette {
			names += "Vedette "
		} else {
			names += "Redis "
		}
	}
	return names
}
