package migration

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

func TestModel(t *testing.T) {
	spec{Writes: 1, Attempts: 2, Failovers: 1, Restarts: 1, Renewals: 1}.model().Verify(t)
}

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	spec{Writes: 2, Attempts: 2, Failovers: 2, Restarts: 2, Renewals: 1}.model().Verify(t)
}

func TestSeededBugs(t *testing.T) {
	for b, violates := range map[bug]string{
		pauseTimesOut:     "OnlyOwnerServes",
		ignoreSourceEpoch: "OnlyOwnerServes",
		ignoreTargetEpoch: "OwnerHasAckedWrites",
		acceptOldLead:     "OnlyOwnerServes",
		importOverStaged:  "OwnerHasAckedWrites",
		sourceForgets:     "OnlyOwnerServes",
		targetForgets:     "OwnerHasAckedWrites",
		discardOnClose:    "OwnerHasAckedWrites",
		abortWithoutEpoch: "Recoverable",
	} {
		c := spec{Writes: 1, Attempts: 2, Failovers: 1, Restarts: 1, Bug: b}
		t.Run(string(b), func(t *testing.T) { c.model().Expect(t, violates) })
	}
}
