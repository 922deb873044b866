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

func TestFailpointsOfTheVotersAreFound(t *testing.T) {
	for _, bug := range []failpoint.Bug{failpoint.NoParking, failpoint.LowestOffset, failpoint.OneVoter, failpoint.RestartedVoter, failpoint.UnconfirmedLink} {
		bug.MustBeFound(t, "^(TestVotersUnderRandomFaults|TestRestartedMemberDoesNotVote)$")
	}
}
