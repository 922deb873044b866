package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// awaitGuards waits until the sentinels have turned on the guard of every Vedette server.
func (s *set) awaitGuards() {
	s.t.Helper()
	for _, p := range s.data {
		eventually(s.t, func() error {
			r, err := ask(p, "INFO", "replication")
			if err == nil && p.Program == vedette && !strings.Contains(r.text, "vedette_guard:on") {
				err = fmt.Errorf("%s has no guard: %s", p.name, r.text)
			}
			return err
		})
	}
}

// A master that is killed and comes back with an old snapshot is replaced, even if it is a Redis.
func TestMasterReturnsWithAnOldSnapshot(t *testing.T) {
	t.Parallel()
	s := newSet(t, need(t, "redis-server"), vedette, vedette)
	s.addSentinels(vedette, 3)
	s.awaitGuards()
	old := s.data[0]
	s.store(old, "saved")
	dial(t, old).do("SAVE")
	s.store(old, "later")
	old.Kill()
	old.restart()
	master := s.awaitMaster(old)
	eventually(t, func() error { return s.followed(master) })
	for _, p := range s.data {
		s.holds(p, "later")
	}
}

// A Redis replica that has skipped a write counts neither for WAIT nor for a planned failover. If it has to
// be promoted all the same, the other replicas copy its data.
func TestDivergedRedisReplica(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, need(t, "redis-server"), vedette)
	s.addSentinels(vedette, 3)
	old, redis, other := s.data[0], s.data[1], s.data[2]
	s.store(old, "before")
	c := dial(t, old)
	c.do("JSON.SET", "doc", "$", "1")
	c.do("WAIT", "1", "0")
	theirs := dial(t, redis)
	eventually(t, func() error {
		if n := theirs.info("stats", "unexpected_error_replies"); n != "1" {
			return fmt.Errorf("%s commands have failed", n)
		}
		return nil
	})
	if r := c.do("WAIT", "2", "300"); r.raw != ":1\r\n" {
		t.Errorf("WAIT: %q", r.raw)
	}
	_, err := ask(s.sentinels[0], "SENTINEL", "FAILOVER", setName, "TO", "127.0.0.1", strconv.Itoa(redis.Port))
	if err == nil || !strings.Contains(err.Error(), "diverged") {
		t.Fatalf("a planned failover to it: %v", err)
	}

	dial(t, other).do("CONFIG", "SET", "replica-priority", "0")
	old.Kill()
	s.awaitMaster(old)
	eventually(t, func() error {
		if r, err := ask(other, "EXISTS", "doc"); err != nil || r.raw != ":0\r\n" {
			return fmt.Errorf("the replica differs from its new master: %q, %v", r.raw, err)
		}
		return nil
	})
	s.holds(other, "before")
}
