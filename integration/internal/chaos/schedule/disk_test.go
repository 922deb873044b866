package schedule

import (
	"slices"
	"testing"
)

func TestSampleOfDiskRoundHasEveryDiskFault(t *testing.T) {
	for _, mode := range []Mode{Default, NoLoss, Cluster, Supervised} {
		for seed := range uint64(50) {
			rounds := Generate(seed, mode, Filter{}).WithDiskRound(Filter{}).Sample(true).Rounds
			for _, kind := range diskKinds() {
				if len(rounds) != 1 || !slices.ContainsFunc(rounds[0].Faults, func(f Fault) bool { return f.Kind == kind }) {
					t.Errorf("%s seed %d lacks %s: %v", mode, seed, kind, rounds)
				}
			}
		}
	}
	if mixed := (Filter{}).Mixed(); len(Generate(8, NoLoss, mixed).WithDiskRound(mixed).Rounds) != roundsPerWorld {
		t.Error("a world with an older sentinel has a disk round")
	}
}
