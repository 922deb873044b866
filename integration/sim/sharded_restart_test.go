package sim

import (
	"testing"
)

func TestFailoverWhileReplicaLoads(t *testing.T) {
	inSharded(t, 1, unsupervised, 2, func(s *sharded) {
		s.fill(tagOf(0), 100)
		loading := s.nodes[7]
		s.command(loading.addr(), "CONFIG", "SET", "key-load-delay", 100_000)
		s.command(loading.addr(), "CLUSTER", "REPLICATE", nodeID(0))
		s.until("load", func() bool { return s.info(loading, "loading") == "1" })
		s.command(s.nodes[3].addr(), "CLUSTER", "FAILOVER")
		s.until("synchronization with the new master", func() bool {
			return s.role(loading) == "slave of "+s.nodes[3].addr()+" connected"
		})
		if keys := s.command(loading.addr(), "DBSIZE"); keys != "100" {
			s.t.Errorf("the replica has %s keys", keys)
		}
	})
}
