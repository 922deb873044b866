package replication

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage"
)

func TestWaiverCovers(t *testing.T) {
	at := func(c lineage.Chain, written int64) lineage.Dataset {
		return lineage.Dataset{Chain: c, Offset: written, Written: written}
	}
	old := lineage.Root("a")
	next, w := old.Fork("b", 10), rescueWaiver{term: 2, master: "b", fork: "a"}
	for name, tc := range map[string]struct {
		local, master lineage.Chain
		term          uint64
		want          bool
	}{
		"an unacknowledged tail": {old, next, 2, true},
		"restarted":              {old.Fork("c", 20), next, 2, true},
		"wrote under a later ID": {old.Fork("c", 19), next, 2, false},
		"another dataset":        {lineage.Root("c"), next, 2, false},
		"another master":         {old, next.Fork("c", 15), 2, false},
		"another term":           {old, next, 3, false},
		"unknown history":        {old, lineage.Root("b"), 2, false},
	} {
		if got := w.covers(at(tc.local, 20), at(tc.master, 30), tc.term); got != tc.want {
			t.Errorf("%s: covered is %t", name, got)
		}
	}
}
