package sentinel

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/desired"
)

func TestToolsKnowEverySharedOption(t *testing.T) {
	want := []string{"quorum"}
	for name := range masterOptions(new(failover.DefaultSettings(2))) {
		if !failover.IsScript(name) {
			want = append(want, name)
		}
	}
	slices.Sort(want)
	if got := slices.Sorted(slices.Values(desired.MasterOptionNames())); !slices.Equal(got, want) {
		t.Errorf("desired.MasterOptionNames() = %q, want %q", got, want)
	}
}
