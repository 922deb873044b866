package judge

import (
	"slices"
	"testing"
	"time"
)

func second(s float64) time.Time {
	return time.Unix(1000, 0).Add(time.Duration(s * float64(time.Second)))
}

func checkpoint(firstFault, at float64, keys ...int) Checkpoint {
	c := Checkpoint{FirstFault: second(firstFault), At: second(at)}
	for _, key := range keys {
		c.Keys.Add(key)
	}
	return c
}

// failoverTimeline has one write per key, sent at the key's number in seconds. Server a is partitioned at
// 10 s, and its writes 11 to 13 are discarded. Write 8 is never acknowledged. The second round loses 1.
func failoverTimeline() *Timeline {
	t := &Timeline{Attempts: map[int]Attempt{8: {Sent: second(8), Server: "a"}}, Checkpoints: []Checkpoint{
		checkpoint(10, 30, 1, 2, 5, 14, 15, 20), checkpoint(40, 50, 2, 5, 14, 15, 20),
	}}
	for connection, keys := range map[int64][]int{1: {2, 11, 12, 13}, 2: {5}, 0: {1}, 3: {14, 20}, 4: {15}} {
		for _, key := range keys {
			server := map[bool]string{true: "a", false: "b"}[connection <= 2]
			t.Attempts[key] = Attempt{Sent: second(float64(key)), Acked: second(float64(key) + 0.1), Server: server, Connection: connection}
		}
	}
	return t
}

func TestCheckRestore(t *testing.T) {
	abandoned := func(_ *Timeline, r *Restore) { r.Abandoned = true }
	value := func(v string) func(*Timeline, *Restore) { return func(_ *Timeline, r *Restore) { r.Values[1] = v } }
	for _, tc := range []struct {
		name   string
		at     float64
		keys   []int
		change func(*Timeline, *Restore)
		want   []string
	}{
		{"exact", 6, []int{1, 2, 5}, nil, nil},
		{"within the recovery point", 7, []int{1, 2}, nil, nil},
		{"beyond the recovery point", 7.2, []int{1, 2}, nil, []string{MissingWrite}},
		{"earlier time reported", 9, []int{1, 2}, func(_ *Timeline, r *Restore) { r.AsOf = second(6) }, nil},
		{"much earlier time reported", 22, []int{1, 2}, func(_ *Timeline, r *Restore) { r.AsOf = second(6) }, []string{EarlyTime}},
		{"later time reported", 6, []int{1, 2, 5}, func(_ *Timeline, r *Restore) { r.AsOf = second(7) }, []string{FutureWrite}},
		{"unacknowledged write", 9, []int{1, 2, 5, 8}, nil, nil},
		{"future write", 4.9, []int{1, 2, 5}, nil, []string{FutureWrite}},
		{"future unacknowledged write", 7, []int{1, 2, 5, 8}, nil, []string{FutureWrite}},
		{"after the failover", 25, []int{1, 2, 5, 14, 15, 20}, nil, nil},
		{"loss in no-loss mode", 25, []int{1, 2, 5, 14, 15, 20}, func(t *Timeline, _ *Restore) { t.NoLoss = true }, []string{MissingWrite}},
		{"abandoned branch", 18, []int{1, 2, 5, 11, 12, 13}, abandoned, nil},
		{"unreported branch", 18, []int{1, 2, 5, 11, 12, 13}, nil, []string{MissingWrite}},
		{"falsely reported branch", 18, []int{1, 2, 5}, abandoned, []string{MissingWrite}},
		{"branch lacks its past", 18, []int{1, 2, 11, 12, 13}, abandoned, []string{MissingWrite}},
		{"hole in a branch", 18, []int{1, 2, 5, 11, 13}, abandoned, []string{Hole}},
		{"hole across clients", 15.5, []int{1, 2, 5, 15}, nil, []string{Hole}},
		{"hole in a shard", 15.5, []int{1, 2, 5, 15}, func(t *Timeline, _ *Restore) { t.Sharded = true }, []string{Hole}},
		{"missing before its loss", 35, []int{2, 5, 14, 15, 20}, nil, []string{MissingWrite}},
		{"missing after its loss", 45, []int{2, 5, 14, 15, 20}, nil, nil},
		{"discarded write returns", 35, []int{1, 2, 5, 11, 14, 15, 20}, nil, []string{DiscardedWrite}},
		{"half a transaction", 3, []int{1, 2}, value("1"), []string{WrongValue}},
		{"applied twice", 3, []int{1, 2}, value("1;1;"), []string{WrongValue}},
		{"unknown key", 3, []int{1, 2, 3}, nil, []string{WrongValue}},
	} {
		timeline, r := failoverTimeline(), Restore{At: second(tc.at), AsOf: second(tc.at), Values: map[int]string{}}
		for _, key := range tc.keys {
			r.Values[key] = Value(key)
		}
		if tc.change != nil {
			tc.change(timeline, &r)
		}
		violations := timeline.CheckRestore(r)
		if !slices.EqualFunc(violations, tc.want, func(v Violation, name string) bool { return v.Name == name }) {
			t.Errorf("%s: got %v, want %v", tc.name, violations, tc.want)
		}
	}
}
