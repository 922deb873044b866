//go:build failpoints

package failover

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The supervised-cluster scripts must detect this seeded bug.
func TestFailpointsAreFound(t *testing.T) {
	failpoint.TellAll.MustBeFound(t, "^TestScripts$")
}
