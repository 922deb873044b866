//go:build mistakes

package failover

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/mistake"
)

// The tests of clusters that sentinels lead find what the log must not decide.
func TestMistakesAreFound(t *testing.T) {
	for _, m := range []mistake.Mistake{mistake.OldGive, mistake.TellAll, mistake.ForgetEarly} {
		m.MustBeFound(t, "^Test(Apply(Give|Cluster)|Scripts)$")
	}
}
