package integration

import "testing"

// Data servers of ours are failed over by Redis's own sentinels, and taken back.
func TestUnderRedisSentinels(t *testing.T) {
	t.Parallel()
	redis := need(t, "redis-server")
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(redis, 3)
	old := s.data[0]
	s.store(old, "before")
	old.Kill()
	master := s.awaitMaster(old)
	s.holds(master, "before")
	s.holds(s.third(old, master), "before")

	old.restart()
	eventually(t, func() error { return s.followed(master) })
	s.holds(old, "before")
}
