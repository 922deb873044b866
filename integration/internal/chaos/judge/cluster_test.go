package judge

import (
	"strings"
	"testing"
)

func TestCheckCluster(t *testing.T) {
	// Server a acknowledges key 70 at second 10. Its slot ends up with the second shard.
	const key = 70
	noLoss := func(r *Round) { r.NoLoss = true }
	inherited := func(r *Round) { r.Writes[0].Inherited = true }
	unrecovered := func(r *Round) { r.Final = nil }
	for _, c := range []struct {
		name, want string
		holders    []int
		changes    []change
	}{
		{"on its owner", "", []int{1}, nil},
		{"on another shard", MisplacedKey, []int{0}, nil},
		{"on two shards", DuplicateKey + " " + MisplacedKey, []int{0, 1}, nil},
		{"lost without a fault", UnexplainedLoss, nil, nil},
		{"lost with its master", "", nil, []change{outage("a", 11, 15)}},
		{"lost while the replica was down", "", nil, []change{outage("a2", 5, 12)}},
		{"lost just after an outage", "", nil, []change{outage("a", 6, 7)}},
		{"lost long after an outage", UnexplainedLoss, nil, []change{outage("a", 1, 4)}},
		{"lost long before an outage", UnexplainedLoss, nil, []change{outage("a", 13, 15)}},
		{"lost during another shard's outage", UnexplainedLoss, nil, []change{outage("b", 5, 15)}},
		{"lost although replicated before the round", LostKey, nil, []change{inherited, outage("a", 5, 15)}},
		{"lost in no-loss mode", LostWrite, nil, []change{noLoss, outage("a", 5, 15)}},
		{"recovered in time", "", []int{1}, []change{recovers(30, Probe{})}},
		{"not recovered", NoRecovery, []int{0, 1}, []change{recovers(32, Probe{}), unrecovered}},
	} {
		r := &Round{Healed: at(20), Final: &Set{}, Writes: []Write{{Key: key, Sent: at(10), Server: "a"}}}
		shards := []Shard{{Servers: []string{"a", "a2"}}, {Servers: []string{"b", "b2"}}}
		shards[1].Slots.Add(Slot(key))
		for _, i := range c.holders {
			shards[i].Keys.Add(key)
			r.Final.Add(key)
		}
		for _, change := range c.changes {
			change(r)
		}
		var names []string
		for _, v := range r.CheckCluster(shards) {
			names = append(names, v.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
