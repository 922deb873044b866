package schedule

import (
	"slices"
	"testing"
)

func TestSampleOfALayoutTestsItsPromise(t *testing.T) {
	for mode, want := range map[Mode][]Kind{Cache: {Restart, FullStop, Link, Planned}, Standby: {Partition, Kill, LoseSite}} {
		for seed := range uint64(20) {
			var kinds []Kind
			for _, r := range Generate(seed, mode, Filter{}).WithGrayRound(Filter{}).WithDiskRound(Filter{}).Sample(false).Rounds {
				for _, f := range r.Faults {
					kinds = append(kinds, f.Kind)
				}
			}
			if !slices.Equal(kinds, want) {
				t.Errorf("%s seed %d has %v, want %v", mode, seed, kinds, want)
			}
		}
	}
}
