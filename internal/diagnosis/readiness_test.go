package diagnosis

import (
	"cmp"
	"testing"

	"github.com/vedette-ha/vedette/internal/topology"
)

// Anything that prevents a failover yields a CKQUORUM error, whether the master is up or down.
func TestCkquorumErrorPrefix(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(f *topology.Set)
		want string
	}{
		{"ready for failover", func(*topology.Set) {}, ""},
		{"failover in progress", func(f *topology.Set) { f.Running = &topology.Attempt{} }, ""},
		{"the sentinel has just started", func(f *topology.Set) { f.Undecided.Code = topology.Behind }, NoQuorum},
		{"TILT mode", func(f *topology.Set) { f.Undecided.Code = topology.Tilt }, NoQuorum},
		{"failovers are paused", func(f *topology.Set) { f.Held.Code = topology.Paused }, OnHold},
	} {
		for _, dead := range []bool{false, true} {
			f := healthyFacts()
			if tt.edit(f); dead {
				markDown(&f.Master, "refused")
				f.Votes = 3
			}
			got := ""
			for _, found := range Diagnose(f) {
				got = cmp.Or(got, found.Code)
			}
			if got != tt.want {
				t.Errorf("%s, dead %v: %q, want %q", tt.name, dead, got, tt.want)
			}
		}
	}
}
