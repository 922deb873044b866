package sim

import (
	"context"
	"strings"
	"testing"
	"time"
)

// Sentinels of which the disks are full keep no vote. While that is true of most of them, nobody takes the place
// of a master that dies, and the other shard goes on; as soon as one has room, the shard has a master again. No
// answered write is lost.
func TestShardsWhileSentinelsHaveNoRoom(t *testing.T) {
	liveThrough(t, (*shards).fillStores)
}

// fillStores has the master of the first shard die while two of the three sentinels can write nothing.
func (s *shards) fillStores() {
	s.disk(s.sens[0], "full")
	s.disk(s.sens[1], "full")
	time.Sleep(5 * time.Second)
	s.kill("n1")
	time.Sleep(10 * time.Second)
	since := time.Now()
	time.Sleep(5 * time.Second)
	if s.h.answeredSince(since, s.tags[0]) {
		s.t.Error("somebody leads the first shard without the votes of most sentinels")
	}
	if !s.h.answeredSince(since, s.tags[2]) {
		s.t.Error("the second shard, where nothing has happened, takes no writes")
	}
	first, rest, _ := strings.Cut(s.why(s.sens[2], "m/1"), "\n")
	if !strings.Contains(first, "It is not replaced: ") || !strings.Contains(first, "Make room on the disks of ") {
		s.t.Errorf("WHY does not say first why the master is not replaced:\n%s\n%s", first, rest)
	}
	s.disk(s.sens[0], "ok")
	s.await(settleTime, "answered write", func() string {
		if !s.h.answeredSince(since, s.tags[0]) {
			return "none, and two sentinels have room"
		}
		return ""
	})
	s.disk(s.sens[1], "ok")
}

// why is what a sentinel answers to SENTINEL WHY.
func (s *shards) why(at *sentry, name string) (text string) {
	s.t.Helper()
	v, err := s.ask.do(context.Background(), at.addr(), "SENTINEL", "WHY", name)
	s.must(err)
	for _, line := range v.Array {
		text += line.Text() + "\n"
	}
	return text
}
