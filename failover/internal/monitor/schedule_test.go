package monitor

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"pgregory.net/rapid"
)

// naiveSchedule is a reference implementation that scans all watches.
type naiveSchedule []*Watch

func (n naiveSchedule) earliest(t time.Time) time.Time {
	for _, w := range n {
		t = clock.Earlier(t, w.next)
	}
	return t
}

func (n naiveSchedule) due(now time.Time) (names []string) {
	for _, w := range n {
		if !w.next.After(now) {
			names = append(names, w.Name)
		}
	}
	slices.Sort(names)
	return names
}

// After any sequence of operations, the heap returns the same deadline and due watches as a linear
// scan.
func TestScheduleMatchesLinearScan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a schedule
		var all naiveSchedule
		added := 0
		at := rapid.Custom(func(t *rapid.T) time.Time {
			return baseTime.Add(time.Duration(rapid.IntRange(0, 20).Draw(t, "at")) * time.Millisecond)
		})
		one := func(t *rapid.T) *Watch {
			if len(all) == 0 {
				t.Skip("no watch")
			}
			return rapid.SampledFrom(all).Draw(t, "watch")
		}
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				w := &Watch{ReplicaSet: &ReplicaSet{Name: fmt.Sprint("m", added)}, next: at.Draw(t, "next")}
				added++
				a.add(w)
				all = append(all, w)
			},
			"drop": func(t *rapid.T) {
				w := one(t)
				a.remove(w)
				all = slices.DeleteFunc(all, func(v *Watch) bool { return v == w })
				w.WakeAt(baseTime) // must be a no-op after removal
			},
			"move": func(t *rapid.T) { a.reschedule(one(t), at.Draw(t, "next")) },
			"wake": func(t *rapid.T) { one(t).WakeAt(at.Draw(t, "next")) },
			"": func(t *rapid.T) {
				now := at.Draw(t, "now")
				if got, want := a.earliest(now), all.earliest(now); !got.Equal(want) {
					t.Fatalf("earliest %v, want %v", got, want)
				}
				var got []string
				for _, w := range a.due(now) {
					got = append(got, w.Name)
				}
				if want := all.due(now); !slices.Equal(got, want) {
					t.Fatalf("due %v, want %v", got, want)
				}
			},
		})
	})
}
