//go:build failpoints

package cluster

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The tests of this package must detect each seeded bug.
func TestFailpointsAreFound(t *testing.T) {
	const electionTests, supervisionTests = "^Test(World[^C]|Vote|Migrat|Claims)", "^Test(Obey|Supervised|Promot|MasterLease|Successor|Free|LateNode|WorldChanges)"
	const migrationTests = "^Test(PromotedReplicaClaimsStagedSlots|RestartWithPendingMigrationDecision)$"
	for m, tests := range map[failpoint.Bug]string{
		failpoint.EarlyVote: electionTests, failpoint.SecondVote: electionTests, failpoint.OldClaim: electionTests, failpoint.DeleteOwn: electionTests,
		failpoint.EndMoves: electionTests, failpoint.YieldTaken: electionTests, failpoint.QuietSuccessor: electionTests,
		failpoint.PromiseInMemory: supervisionTests, failpoint.LateVotes: supervisionTests, failpoint.BusTakes: supervisionTests, failpoint.CountOn: supervisionTests,
		failpoint.AnySet: supervisionTests, failpoint.OldOrder: supervisionTests, failpoint.FreeByHand: supervisionTests, failpoint.KeepGiven: supervisionTests,
		failpoint.AnyChange: supervisionTests, failpoint.FreeForgets: supervisionTests, failpoint.BreakPromise: migrationTests, failpoint.ResumeMove: migrationTests,
	} {
		m.MustBeFound(t, tests, "-seeds", "300")
	}
}
