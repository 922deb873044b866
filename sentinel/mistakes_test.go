//go:build mistakes

package sentinel

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/mistake"
)

// The tests of clusters find what sentinels must not do when they take one over.
func TestMistakesAreFound(t *testing.T) {
	for _, m := range []mistake.Mistake{mistake.MostMasters, mistake.SameNumbers} {
		m.MustBeFound(t, "^Test(AllMastersPromise|MastersPromiseLate)$")
	}
}
