package schedule

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/hostsize"
	"github.com/vedette-ha/vedette/internal/reference"
)

// Mode Proxy runs the reference deployment, in every fourth seed with read leases. Every mode has the shipped timers in at least half of
// its seeds, and so has every seed with fast detection.
func TestPlansCoverTheReference(t *testing.T) {
	const seeds = 40
	for _, mode := range Modes() {
		shipped := 0
		for seed := range uint64(seeds) {
			p := Generate(seed, mode, Filter{})
			d, variations := p.Deployment()
			want := []string{"harness"}
			if seed%4 == 3 {
				want = append(want, "lease-reads")
			}
			if seed%5 == 1 || seed%5 == 3 {
				want = append(want, "large-host")
			}
			if mode == Proxy && !slices.Equal(variations, want) {
				t.Errorf("seed %d of mode proxy has the variations %v", seed, variations)
			}
			if !p.ShortTimers {
				shipped++
			} else if d.Without&reference.FastDetection == 0 {
				t.Errorf("%s seed %d has both short timers and fast detection", mode, seed)
			}
		}
		if shipped < seeds/2 {
			t.Errorf("%s: %d of %d seeds have the shipped timers", mode, shipped, seeds)
		}
	}
}

func TestSampleHasBothHostSizes(t *testing.T) {
	for _, mode := range Modes() {
		for from := range uint64(20) {
			first, threaded := SampleStart(from), 0
			for _, seed := range []uint64{first, first + 1} {
				d, _ := Generate(seed, mode, Filter{}).Deployment()
				if slices.Contains(d.ExtraServerLines, "io-threads 3") {
					threaded++
				}
			}
			if threaded != 1 {
				t.Errorf("%s: %d of the two seeds from %d have I/O threads", mode, threaded, first)
			}
		}
	}
}

// The other variations repeat after 24 seeds.
func TestHostSizeIsIndependentOfOtherVariations(t *testing.T) {
	for residue := range uint64(24) {
		sizes := map[hostsize.Size]bool{}
		for seed := residue; seed < 120; seed += 24 {
			sizes[Plan{Seed: seed}.HostSize()] = true
		}
		if len(sizes) != 2 {
			t.Errorf("the seeds that are %d modulo 24 have only %v", residue, sizes)
		}
	}
}

func TestProxySampleHasSingleFaultsOfEveryKind(t *testing.T) {
	for from := range uint64(20) {
		kinds := map[Kind]bool{}
		for _, seed := range []uint64{from, from + 1} {
			for _, f := range Generate(seed, Proxy, Filter{}).Sample(seed > from).Rounds[0].Faults {
				kinds[f.Kind] = kinds[f.Kind] || !f.Early
				kinds[BreakTunnels] = kinds[BreakTunnels] || f.BreakAt > 0
			}
		}
		for _, k := range slices.Concat(grayKinds(), proxyKinds(), []Kind{Kill, Term, Pause, Partition, SlowFsync}) {
			if !kinds[k] {
				t.Errorf("seeds %d and %d lack %s", from, from+1, k)
			}
		}
	}
}
