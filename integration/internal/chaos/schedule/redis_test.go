package schedule

import (
	"slices"
	"testing"
)

func TestRedisWorldHasEveryScenario(t *testing.T) {
	for seed := range uint64(50) {
		p := Generate(seed, Redis, Filter{})
		if got := p.Only(Scenarios()...).Rounds; len(got) != len(Scenarios()) {
			t.Errorf("seed %d has %d of %d scenarios", seed, len(got), len(Scenarios()))
		}
		for _, r := range p.Rounds {
			var stopped []Target
			for _, f := range r.Faults {
				stopped = append(stopped, f.stoppedServers()...)
			}
			if len(stopped) > 1 && slices.Contains(stopped, Master) && !r.MayLoseVoters() {
				t.Errorf("seed %d: %v must recover without an operator", seed, r.Faults)
			}
			if len(stopped) == 0 && r.MayLoseVoters() {
				t.Errorf("seed %d: %v may lose voters without a restart", seed, r.Faults)
			}
		}
	}
}
