package sim

import (
	"context"
	"strings"
	"testing"
	"time"
)

// A sentinel with a full disk cannot persist its vote. While a majority is in that state, a dead master
// is not replaced, but the other shard keeps serving. The failover proceeds as soon as one disk has
// space. No acknowledged write is lost.
func TestShardsWithFullSentinelDisks(t *testing.T) {
	runShardFault(t, (*shards).fillStores)
}

// fillStores kills the first shard's master while two of the three sentinels have full disks.
func (s *shards) fillStores() {
	s.setDisk(s.sentinels[0], "full")
	s.setDisk(s.sentinels[1], "full")
	time.Sleep(5 * time.Second)
	s.kill("n1")
	time.Sleep(10 * time.Second)
	since := time.Now()
	time.Sleep(5 * time.Second)
	if s.h.ackedSince(since, s.tags[0]) {
		s.t.Error("the first shard failed over without a sentinel majority")
	}
	if !s.h.ackedSince(since, s.tags[2]) {
		s.t.Error("the unaffected second shard accepts no writes")
	}
	first, rest, _ := strings.Cut(s.why(s.sentinels[2], "m/1"), "\n")
	if !strings.Contains(first, "Failover is not possible: ") || !strings.Contains(first, "Free disk space on ") {
		s.t.Errorf("the first line of WHY does not explain the blocked failover:\n%s\n%s", first, rest)
	}
	s.setDisk(s.sentinels[0], "ok")
	s.await(settleTime, "acknowledged write", func() string {
		if !s.h.ackedSince(since, s.tags[0]) {
			return "no write although two sentinels have disk space"
		}
		return ""
	})
	s.setDisk(s.sentinels[1], "ok")
}

// why returns a sentinel's reply to SENTINEL WHY.
func (s *shards) why(at *sentinelNode, name string) (text string) {
	s.t.Helper()
	v, err := s.client.do(context.Background(), at.addr(), "SENTINEL", "WHY", name)
	s.must(err)
	for _, line := range v.Array {
		text += line.Text() + "\n"
	}
	return text
}
