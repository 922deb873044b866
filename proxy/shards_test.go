package proxy

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
)

func TestShardTracker(t *testing.T) {
	var tracker shardTracker
	now, ports := time.Now(), [...]int{1, 1, 2, 3} // the shard that the entry and each shard's port uses
	for _, step := range []struct {
		name, slots       string
		minority, failing bool // about shard 1
		want              [4]int
	}{
		{"start", "5 1=0 2=1 3=2", false, false, [4]int{1, 1, 2, 3}},
		{"emptied", "6 1=0 2=1-2 3=", false, false, [4]int{1, 1, 2, 3}},
		{"removed", "6 1=0 2=1-2", false, false, [4]int{1, 1, 2, 1}},
		{"a stale sentinel", "6 1=0 2=1-2 3=", true, false, [4]int{1, 1, 2, 1}},
		{"still only that", "6 1=0 2=1-2 3=", true, false, [4]int{1, 1, 2, 1}},
		{"the borrowed shard fails", "6 1=0 2=1-2", false, true, [4]int{1, 1, 2, 1}},
		{"and is not replaced", "6 1=0 2=1-2", false, true, [4]int{2, 1, 2, 2}},
		{"added again", "7 1=0 2=1-2 3=", false, false, [4]int{2, 1, 2, 3}},
		{"rebuilt", "1 1=0-2", false, false, [4]int{2, 1, 2, 3}},
		{"still rebuilt", "1 1=0-2", false, false, [4]int{1, 1, 1, 1}},
	} {
		m, err := slot.ParseMap(step.slots)
		if err != nil {
			t.Fatal(err)
		}
		now = now.Add(mapResetDelay)
		tracker.observe(now, 1, shardReport{m, !step.minority, step.failing})
		for number, using := range ports {
			ports[number] = tracker.upstream(now, number, using)
		}
		if ports != step.want {
			t.Fatalf("%s: the ports use %v, want %v", step.name, ports, step.want)
		}
	}
}
