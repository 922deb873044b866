package diagnosis

import (
	"cmp"
	"testing"
)

// Anything that prevents a failover yields a CKQUORUM error, whether the master is up or down.
func TestCkquorumErrorPrefix(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(f *Facts)
		want string
	}{
		{"ready for failover", func(*Facts) {}, ""},
		{"failover in progress", func(f *Facts) { f.Running = &Attempt{} }, ""},
		{"the sentinel has just started", func(f *Facts) { f.Undecided.Code = Behind }, NoQuorum},
		{"TILT mode", func(f *Facts) { f.Undecided.Code = Tilt }, NoQuorum},
		{"failovers are paused", func(f *Facts) { f.Held.Code = Paused }, OnHold},
	} {
		for _, dead := range []bool{false, true} {
			f := healthyFacts()
			if tt.edit(f); dead {
				f.Master.markDown("refused")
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
