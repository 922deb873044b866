package schedule

import (
	"slices"
	"testing"
)

func TestWitnessHasNoSecondReplica(t *testing.T) {
	var all Filter
	for seed := range uint64(200) {
		p := Generate(seed, Witness, all).WithGrayRound(all).WithDiskRound(all)
		if len(p.Rounds) != roundsPerWorld+2 {
			t.Fatalf("seed %d has %d rounds", seed, len(p.Rounds))
		}
		for _, r := range p.Rounds {
			for _, f := range r.Faults {
				if slices.Contains(slices.Concat(f.Targets, f.Peers), 2) {
					t.Fatalf("seed %d: %v", seed, f)
				}
			}
		}
	}
}
