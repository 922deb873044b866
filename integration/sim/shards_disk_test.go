package sim

import (
	"os"
	"strings"
	"testing"
	"time"
)

// A node that cannot write nodes.conf must not serve as master, because it would forget its role on
// restart. The sentinels try the replicas in turn, and none serves clients until one can persist its
// role. No acknowledged write is lost.
func TestShardWithFullDisks(t *testing.T) {
	runShardFault(t, (*shards).fillDisks)
}

// runShardFault injects a fault into a cluster under client load and checks that no acknowledged write
// is lost.
func runShardFault(t *testing.T, fault func(s *shards)) {
	eachSeed(t, max(*shardSeeds/8, 1), func(t *testing.T, n uint64) {
		withShards(t, n, func(s *shards) {
			s.awaitWrites()
			s.pause()
			fault(s)
			s.clearFaults()
			s.check()
		}).checkLinearizable(t)
	})
}

// fillDisks kills the first shard's master while no replica can write nodes.conf, then makes the disks
// writable again.
func (s *shards) fillDisks() {
	away := func(name string) string { return name + ".away" }
	for _, n := range []*node{s.nodes[2], s.nodes[4]} {
		s.must(os.Rename(n.dir, away(n.dir)))
		s.must(os.WriteFile(n.dir, nil, 0o600)) // or the node would recreate its directory
	}
	s.kill("n1")
	time.Sleep(20 * time.Second)
	since := time.Now()
	time.Sleep(5 * time.Second)
	if s.h.ackedSince(since, s.tags[0]) {
		s.t.Error("a node accepted writes without persisting its master role")
	}
	reason := s.why(s.leader(), "m/1")
	if !strings.Contains(reason, "cannot write its nodes.conf") {
		s.t.Errorf("WHY does not say that nodes.conf cannot be written:\n%s", reason)
	}
	for _, n := range []*node{s.nodes[4], s.nodes[2]} {
		s.must(os.Remove(n.dir))
		s.must(os.Rename(away(n.dir), n.dir))
	}
	s.await(settleTime, "acknowledged write", func() string {
		if !s.h.ackedSince(since, s.tags[0]) {
			return "no write although n5's disk is writable"
		}
		return ""
	})
}
