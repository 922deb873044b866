package authority

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

func verify(t *testing.T, sizes ...spec) {
	for _, c := range sizes {
		t.Run(fmt.Sprintf("%+v", c), c.model().Verify)
	}
}

func TestModel(t *testing.T) {
	verify(t,
		spec{Begins: 1, Elections: 1},
		spec{Begins: 1, Ends: 1, Takeovers: 1},
		spec{Begins: 1, Ends: 1, Failovers: 1, Deaths: 1},
		spec{Begins: 1, Ends: 1, Failovers: 1, LogLosses: 1},
		spec{Begins: 2, Ends: 2},
	)
}

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	verify(t,
		spec{Begins: 1, Ends: 1, Elections: 1},
		spec{Begins: 1, Elections: 1, Takeovers: 1},
		spec{Begins: 1, Elections: 1, Failovers: 1},
		spec{Begins: 2, Ends: 1, Takeovers: 1},
		spec{Elections: 2, SecondReplica: true},
		spec{Begins: 2, Ends: 2, LogLosses: 1, SecondLog: true},
	)
}

func TestSeededBugs(t *testing.T) {
	for _, tt := range []struct {
		spec
		violates string
	}{
		{spec{Bug: forgetVote, Elections: 2, SecondReplica: true}, "OneOwnerPerEpoch"},
		{spec{Bug: forgetSupervisor, Begins: 1, Takeovers: 1}, "MapHasNewestClaim"},
		{spec{Bug: pongBeforeUpdate, Begins: 1, Takeovers: 1}, "OnlyAssignedMastersServe"},
		{spec{Bug: bumpAssignedEpoch, Begins: 1, Takeovers: 1}, "AssignmentWins"},
		{spec{Bug: busTakesSlots, Begins: 1, Takeovers: 1}, "MasterKeepsKeys"},
		{spec{Bug: countLateVotes, Begins: 1, Elections: 1}, "MapHasNewestClaim"},
		{spec{Bug: obeyAnyLog, Begins: 2, SecondLog: true}, "OneSupervisor"},
		{spec{Bug: ignoreChangeNumber, Begins: 2, Ends: 1, Takeovers: 1}, "MapHasNewestClaim"},
		{spec{Bug: readBeforePromise, Begins: 1, Takeovers: 1}, "MapHasNewestClaim"},
		{spec{Bug: majorityPromises, Begins: 1, Takeovers: 1}, "MasterKeepsKeys"},
		{spec{Bug: incrementSeenEpoch, Begins: 1, Takeovers: 1}, "AssignmentWins"},
		{spec{Bug: reuseEpochs, Begins: 2, Ends: 1}, "AssignmentWins"},
		{spec{Bug: followBeforeLead, Begins: 1, Ends: 1, Failovers: 1, LogLosses: 1}, "Recoverable"},
		{spec{Bug: neverAbort, Begins: 1, Ends: 1, Deaths: 1}, "Recoverable"},
		{spec{Bug: abortRaisesEpoch, Begins: 2, Ends: 1, Takeovers: 1, SecondLog: true}, "AssignmentWins"},
		{spec{Bug: forgetBeforeRelease, Begins: 1, Ends: 1}, "Recoverable"},
		{spec{Bug: freeForgetsMap, Begins: 1, Ends: 1}, "Recoverable"},
		{spec{Bug: forcedFreeKeepsEpoch, Begins: 1, Ends: 1, LogLosses: 1}, "Recoverable"},
	} {
		t.Run(string(tt.Bug), func(t *testing.T) { tt.model().Expect(t, tt.violates) })
	}
}
