package integration

import "testing"

// Redis Sentinel can fail over Vedette data servers and reconfigure the old master as a replica.
func TestUnderRedisSentinels(t *testing.T) {
	t.Parallel()
	redis := need(t, "redis-server")
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(redis, 3)
	old := s.data[0]
	s.writeKeys(old, "before")
	old.Kill()
	master := s.awaitMaster(old)
	s.checkKeys(master, "before")
	s.checkKeys(s.third(old, master), "before")

	old.restart()
	eventually(t, func() error { return s.checkTopology(master) })
	s.checkKeys(old, "before")
}
