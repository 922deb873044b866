//go:build failpoints

package failover

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The supervised-cluster tests must detect each of these seeded bugs.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.OldGive, failpoint.TellAll, failpoint.ForgetEarly} {
		m.MustBeFound(t, "^Test(Apply(Give|Cluster)|Scripts)$")
	}
}
