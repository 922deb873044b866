package diagnosis

import (
	"cmp"
	"testing"
)

// What keeps a master from being replaced is an error of CKQUORUM, whether the master lives or not.
func TestFirstWordOfCkquorum(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(f *Facts)
		want string
	}{
		{"nothing is in the way", func(*Facts) {}, ""},
		{"a failover runs", func(f *Facts) { f.Running = &Attempt{} }, ""},
		{"the sentinel has just started", func(f *Facts) { f.Undecided.Code = Behind }, NoQuorum},
		{"the sentinel was held up", func(f *Facts) { f.Undecided.Code = Tilt }, NoQuorum},
		{"failovers are paused", func(f *Facts) { f.Held.Code = Paused }, OnHold},
	} {
		for _, dead := range []bool{false, true} {
			f := well()
			if tt.edit(f); dead {
				f.Master.dies("refused")
				f.Votes = 3
			}
			got := ""
			for _, found := range Judge(f) {
				got = cmp.Or(got, found.Code)
			}
			if got != tt.want {
				t.Errorf("%s, dead %v: %q, want %q", tt.name, dead, got, tt.want)
			}
		}
	}
}
