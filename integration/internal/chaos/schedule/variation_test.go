package schedule

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/internal/reference"
)

// Half of the proxy seeds keep the shipped timers, and their freezes and partitions outlast them. Most
// no-loss seeds have the crash timeout.
func TestPlansCoverTheReference(t *testing.T) {
	const seeds = 40
	shipped, crashTimeout := 0, 0
	for seed := range uint64(seeds) {
		p := Generate(seed, Proxy, Filter{})
		if _, variations := p.Deployment(); slices.Equal(variations, []string{"harness"}) {
			shipped++
		}
		downAfter, _ := p.Timers()
		for _, f := range p.Rounds[0].Faults {
			if (f.Kind == Pause || f.Kind == Partition) && (downAfter == 0 || f.For <= downAfter) {
				t.Errorf("seed %d: %v with down-after %v", seed, f, downAfter)
			}
		}
		if d, _ := Generate(seed, NoLoss, Filter{}).Deployment(); d.Without&reference.CrashTimeout == 0 {
			crashTimeout++
		}
	}
	if shipped < seeds/2 || crashTimeout < seeds/2 {
		t.Errorf("of %d seeds, %d have the shipped timers in proxy mode, and %d the crash timeout in no-loss mode", seeds, shipped, crashTimeout)
	}
}
