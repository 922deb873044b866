package sentinel

import (
	"fmt"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Each slot goes to the owner with the highest config epoch in any master's view, regardless of reply
// order.
func TestHighestEpochOwnsSlot(t *testing.T) {
	const (
		a    = "aaaa 10.0.0.1:6379@16379 %smaster - 0 %d 1 connected 0-99\n"
		b    = "bbbb 10.0.0.2:6379@16379 %smaster - 0 %d 2 connected 100-199\n"
		more = "bbbb 10.0.0.2:6379@16379 %smaster - 0 %d 3 connected 50-199\n" // slots 50-99 migrated from a to b
		r    = "cccc 10.0.0.3:6379@16379 slave aaaa 0 0 1 connected\n"
	)
	ofA := fmt.Sprintf(a, "myself,", 0) + fmt.Sprintf(b, "", 17) + r
	ofB := fmt.Sprintf(a, "", 18) + fmt.Sprintf(more, "myself,", 0) + r
	for _, views := range [][]string{{ofA, ofB}, {ofB, ofA}, {ofA, ofB, ofA}} {
		p := promiseCollector{claims: map[slotClaim]bool{}, slotOwners: map[string]diagnosis.ClusterNode{}}
		for _, v := range views {
			p.mergeView(v, "10.0.0.9:6379")
		}
		parts := p.parts()
		if len(parts) != 2 || parts[0].Slots != "0-49" || parts[1].Slots != "50-199" ||
			!slices.Equal(parts[0].Replicas, []failover.Addr{addrOf("10.0.0.3")}) || len(parts[1].Replicas) != 0 {
			t.Errorf("parts %+v", parts)
		}
		if slices.Sort(p.ownerIDs); !slices.Equal(p.ownerIDs, []string{"aaaa", "bbbb"}) {
			t.Errorf("slot owners = %q, want aaaa and bbbb", p.ownerIDs)
		}
		if len(p.claims) != 4 {
			t.Errorf("parsed %d distinct lines, want 4", len(p.claims))
		}
	}
}
