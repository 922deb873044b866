package schedule

import (
	"slices"
	"testing"
)

func TestClusterPlans(t *testing.T) {
	for mode, want := range map[Mode]int{Cluster: 12, Supervised: 12 + 14} {
		kinds := map[string]bool{}
		opposite, converging := false, false
		for seed := range uint64(200) {
			p := Generate(seed, mode, Filter{})
			for _, r := range p.Rounds {
				var damaged []Target
				for _, f := range r.Faults {
					kinds[f.Targets[0].class()+":"+string(f.Kind)] = true
					if p.losesData(f) && f.Targets[0].IsServer() {
						damaged = append(damaged, f.Targets...)
					}
				}
				for s := range Shard(Shards) {
					if slices.Contains(damaged, ShardMaster(s)) && slices.Contains(damaged, ShardReplica(s)) {
						t.Errorf("%s seed %d: both servers of shard %v lose data: %v", mode, seed, s, r.Faults)
					}
				}
				for i, b := range r.Migrations[1:] {
					a := r.Migrations[i]
					opposite = opposite || a.At == b.At && a.From == b.To && a.To == b.From
					converging = converging || a.At == b.At && a.From != b.From && a.To == b.To
				}
			}
		}
		if len(kinds) != want || !opposite || !converging {
			t.Errorf("%s: want %d kinds, drew %v; opposite migrations: %v, converging: %v", mode, want, kinds, opposite, converging)
		}
	}
}
