package schedule

import (
	"fmt"
	"hash/crc32"
	"reflect"
	"testing"
	"time"
)

func TestSeedDeterminesPlan(t *testing.T) {
	rounds := func(seed uint64) []Round { return Generate(seed, Default, Filter{}).Rounds }
	if first := rounds(1); !reflect.DeepEqual(first, rounds(1)) || reflect.DeepEqual(first, rounds(4)) {
		t.Error("want equal plans for equal seeds only")
	}
}

func TestRoundsOverlapWithinBudget(t *testing.T) {
	for seed := range uint64(300) {
		for _, r := range Generate(seed, NoLoss, Filter{}).Rounds {
			var end time.Duration
			disks := map[string]int{}
			for _, f := range r.Faults {
				if f.At > end {
					t.Errorf("seed %d: %v overlaps no earlier fault", seed, f)
				}
				end = max(end, f.End())
				if f.Kind == Wipe || f.Kind == Rollback {
					disks[f.Targets[0].class()]++
				}
			}
			if len(r.Faults) < 2 || len(r.Faults) > 5 || disks["server"] > 1 || disks["sentinel"] > 1 {
				t.Errorf("seed %d: %v", seed, r.Faults)
			}
		}
	}
}

func TestFilter(t *testing.T) {
	// Each kind can target a server or a sentinel, except for four that target only sentinels.
	all := 2*len(overlappingKinds()) - 4
	for list, want := range map[string]int{
		"": all, "-move,-sentinel:wipe": all - 3, "kill,server:pause": 3, "sentinel:wipe": 1,
		"kil": 0, "client:kill": 0, "kill,-kill": 0,
	} {
		filter, err := ParseFilter(list)
		drawn := map[string]bool{}
		for seed := uint64(0); err == nil && seed < 50; seed++ {
			for _, r := range Generate(seed, Default, filter).Rounds {
				for _, f := range r.Faults {
					drawn[f.Targets[0].class()+":"+string(f.Kind)] = true
				}
			}
		}
		if len(drawn) != want {
			t.Errorf("%q: drew %v (error %v), want %d kinds", list, drawn, err, want)
		}
	}
}

// Seeds are quoted in bug reports, so a change of the generator must not change their faults.
func TestReplicaSetSeedsAreStable(t *testing.T) {
	sum := crc32.NewIEEE()
	for seed := range uint64(300) {
		for _, r := range append(Generate(seed, Default, Filter{}).Rounds, Generate(seed, NoLoss, Filter{}.Mixed()).Rounds...) {
			for _, f := range r.Faults {
				fmt.Fprintln(sum, r.Saves, f.At, f)
			}
		}
	}
	if got := sum.Sum32(); got != 0xd849baa1 {
		t.Errorf("checksum of the plans: %#x", got)
	}
}
