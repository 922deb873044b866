//go:build failpoints

package failover

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The tests of clusters that sentinels lead find what the log must not decide.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.OldGive, failpoint.TellAll, failpoint.ForgetEarly} {
		m.MustBeFound(t, "^Test(Apply(Give|Cluster)|Scripts)$")
	}
}
