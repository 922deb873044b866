//go:build failpoints

package sentinel

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The tests of clusters find what sentinels must not do when they take one over.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.MostMasters, failpoint.SameNumbers} {
		m.MustBeFound(t, "^Test(AllMastersPromise|MastersPromiseLate)$")
	}
}
