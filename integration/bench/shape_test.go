package main

import (
	"testing"
	"time"
)

func TestRunsLastAboutAsLongAtAnySpeed(t *testing.T) {
	for _, rps := range []float64{100, 3000, 1e6} {
		var last, total float64
		_, err := runFor(time.Second, 10, func(n int) (metrics, error) {
			last = float64(n) / rps
			total += last
			return metrics{"rps": rps}, nil
		})
		if err != nil || last < 1 || total > 1.5 {
			t.Errorf("%v requests/s: measured for %v s of %v s, error %v", rps, last, total, err)
		}
	}
}

func TestSweepFlagsADeeperPipelineThatIsSlower(t *testing.T) {
	j := &journal{}
	for s, rps := range map[shape]float64{
		{opSet, 100, 1, 10}: 100, {opSet, 100, 1, 100}: 95, {opSet, 100, 1, 1000}: 50, {opSet, 100, 50, 1}: 900,
	} {
		j.entries = append(j.entries, entry{Case: s.name(), Side: vedetteSide, Figures: metrics{"rps": rps}})
	}
	for depth, want := range map[int]int{10: 0, 100: 0, 1000: 10} {
		if got := fasterDepth(j, shape{opSet, 100, 1, depth}); got != want {
			t.Errorf("pipeline %d: faster depth %d, want %d", depth, got, want)
		}
	}
}
