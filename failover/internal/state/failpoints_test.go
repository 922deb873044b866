//go:build failpoints

package state

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The supervised-cluster tests must detect each of these seeded bugs.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.OldGive, failpoint.ForgetEarly} {
		m.MustBeFound(t, "^TestApply(Give|Cluster)$")
	}
}
