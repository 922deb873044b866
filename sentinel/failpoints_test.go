//go:build failpoints

package sentinel

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The Redis Cluster supervision tests must detect each seeded bug.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.MostMasters, failpoint.SameNumbers} {
		m.MustBeFound(t, "^Test(SupervisionRequiresAllMasters|SupervisionWaitsForSlowMasters)$")
	}
}
