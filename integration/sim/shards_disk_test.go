package sim

import (
	"os"
	"strings"
	"testing"
	"time"
)

// A node of which the disk takes nothing cannot lead a shard, since it would forget that. Another replica does,
// or it leads as soon as it can. Until then replicas lead in turn and answer nobody; no answered write is lost.
func TestShardWithFullDisks(t *testing.T) {
	liveThrough(t, (*shards).fillDisks)
}

// liveThrough has a cluster with clients live through a fault. No answered write is lost.
func liveThrough(t *testing.T, fault func(s *shards)) {
	eachSeed(t, max(*shardSeeds/8, 1), func(t *testing.T, n uint64) {
		inShards(t, n, func(s *shards) {
			s.awaitWrites()
			s.pause()
			fault(s)
			s.calm()
			s.check()
		}).judge(t)
	})
}

// fillDisks has the master of the first shard die while no replica can write its nodes.conf, and then makes
// room on their disks.
func (s *shards) fillDisks() {
	away := func(name string) string { return name + ".away" }
	for _, n := range []*node{s.nodes[2], s.nodes[4]} {
		s.must(os.Rename(n.dir, away(n.dir)))
	}
	s.kill("n1")
	time.Sleep(20 * time.Second)
	since := time.Now()
	time.Sleep(5 * time.Second)
	if s.h.answeredSince(since, s.tags[0]) {
		s.t.Error("somebody leads who cannot remember it")
	}
	why := s.why(s.leader(), "m/1")
	if !strings.Contains(why, "cannot write its nodes.conf") {
		s.t.Errorf("WHY does not say that nodes.conf cannot be written:\n%s", why)
	}
	s.must(os.Rename(away(s.nodes[4].dir), s.nodes[4].dir))
	s.must(os.Rename(away(s.nodes[2].dir), s.nodes[2].dir))
	s.await(settleTime, "answered write", func() string {
		if !s.h.answeredSince(since, s.tags[0]) {
			return "none, and n5 has room on its disk"
		}
		return ""
	})
}
