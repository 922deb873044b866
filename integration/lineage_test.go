package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// awaitGuards waits until the sentinels have enabled the replica guard on every Vedette server. The
// guard keeps a replica from discarding its data without their permission.
func (s *replicaSet) awaitGuards() {
	s.t.Helper()
	for _, p := range s.data {
		eventually(s.t, func() error {
			r, err := query(p, "INFO", "replication")
			if err == nil && p.Program == vedette && !strings.Contains(r.text, "vedette_guard:on") {
				err = fmt.Errorf("%s: the replica guard is off: %s", p.name, r.text)
			}
			return err
		})
	}
}

// A master that crashes and restarts from a stale snapshot is failed over, even if it runs Redis.
func TestMasterReturnsWithAnOldSnapshot(t *testing.T) {
	t.Parallel()
	s := newSet(t, need(t, "redis-server"), vedette, vedette)
	s.addSentinels(vedette, 3)
	s.awaitGuards()
	old := s.data[0]
	s.writeKeys(old, "saved")
	dial(t, old).do("SAVE")
	s.writeKeys(old, "later")
	old.Kill()
	old.restart()
	master := s.awaitMaster(old)
	eventually(t, func() error { return s.checkTopology(master) })
	for _, p := range s.data {
		s.checkKeys(p, "later")
	}
}

// A Redis replica that failed to apply a write does not count toward WAIT and cannot be the target of a
// planned failover. If it must be promoted anyway, the other replicas do a full sync from it.
func TestDivergedRedisReplica(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, need(t, "redis-server"), vedette)
	s.addSentinels(vedette, 3)
	old, redis, other := s.data[0], s.data[1], s.data[2]
	s.writeKeys(old, "before")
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
	_, err := query(s.sentinels[0], "SENTINEL", "FAILOVER", setName, "TO", "127.0.0.1", strconv.Itoa(redis.Port))
	if err == nil || !strings.Contains(err.Error(), "diverged") {
		t.Fatalf("planned failover to the diverged replica: %v", err)
	}

	dial(t, other).do("CONFIG", "SET", "replica-priority", "0")
	old.Kill()
	s.awaitMaster(old)
	eventually(t, func() error {
		if r, err := query(other, "EXISTS", "doc"); err != nil || r.raw != ":0\r\n" {
			return fmt.Errorf("the replica differs from its new master: %q, %v", r.raw, err)
		}
		return nil
	})
	s.checkKeys(other, "before")
}
