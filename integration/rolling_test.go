package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Three Redis Sentinels are replaced one by one with Vedette, keeping their configuration files, and
// then rolled back. The master is killed at each stage. The sentinels must agree on one new master, no
// replicated data may be lost, and the old master must rejoin as a replica.
func TestLongRollingReplacement(t *testing.T) {
	needLong(t)
	t.Parallel()
	redis := need(t, "redis-server")
	s := newSet(t, vedette, redis, vedette)
	s.addSentinels(redis, 3)
	for stage := 1; stage <= 6; stage++ {
		i, bin := (stage-1)%3, vedette
		if stage > 3 {
			bin = redis
		}
		s.replaceSentinel(i, bin)
		began := time.Now()
		s.killMaster(fmt.Sprintf("stage%d", stage))
		t.Logf("stage %d (%s): %v", stage, s.sentinelImplementations(), time.Since(began).Round(time.Millisecond))
	}
}

// replaceSentinel restarts sentinel i with another binary and the same sentinel.conf.
func (s *replicaSet) replaceSentinel(i int, bin string) {
	s.t.Helper()
	p := s.sentinels[i]
	p.Kill()
	p.Program = bin
	p.name = fmt.Sprintf("sentinel %d, now %s", i, bin)
	p.restart()
	within(s.t, 2*waitTimeout, func() error {
		for _, p := range s.sentinels {
			m, err := queryMap(p, "SENTINEL", "MASTER", setName)
			if err != nil {
				return err
			}
			// A lone Vedette sentinel among Redis Sentinels has no Raft quorum and reports no_quorum.
			flags := strings.TrimSuffix(m["flags"], ",no_quorum")
			if m["num-other-sentinels"] != "2" || flags != "master" {
				return fmt.Errorf("%s sees %s others, flags %s", p.name, m["num-other-sentinels"], m["flags"])
			}
			if err := checkInstancesHealthy(p, "SENTINELS"); err != nil {
				return err
			}
		}
		_, err := s.agreedMaster()
		return err
	})
}

// killMaster kills the master, checks the new master's data, and restarts the old one as a replica.
func (s *replicaSet) killMaster(prefix string) {
	s.t.Helper()
	old, err := s.agreedMaster()
	if err != nil {
		s.t.Fatal(err)
	}
	s.writeKeys(old, prefix)
	old.Kill()
	master := s.awaitMaster(old)
	s.checkKeys(master, prefix)
	old.restart()
	eventually(s.t, func() error { return s.checkTopology(master) })
}

// sentinelImplementations lists the implementation of each sentinel, for logging.
func (s *replicaSet) sentinelImplementations() (names string) {
	for _, p := range s.sentinels {
		if p.Program == vedette {
			names += "Vedette "
		} else {
			names += "Redis "
		}
	}
	return names
}
