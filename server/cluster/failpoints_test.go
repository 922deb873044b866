//go:build failpoints

package cluster

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The world is worth something: it finds what a node must not do.
func TestFailpointsAreFound(t *testing.T) {
	const byVotes, byLog = "^Test(World[^C]|Vote|Move|Claims)", "^Test(Obey|Promise|LeaderAsks|NewLeader|Successor|Free|Latecomer|WorldChanges)"
	const byMoves = "^Test(PromisedSlots|RestartWhileLogDecides)$"
	for m, tests := range map[failpoint.Mistake]string{
		failpoint.EarlyVote: byVotes, failpoint.SecondVote: byVotes, failpoint.OldClaim: byVotes, failpoint.DeleteOwn: byVotes,
		failpoint.EndMoves: byVotes, failpoint.YieldTaken: byVotes, failpoint.QuietSuccessor: byVotes,
		failpoint.PromiseInMemory: byLog, failpoint.LateVotes: byLog, failpoint.BusTakes: byLog, failpoint.CountOn: byLog,
		failpoint.AnySet: byLog, failpoint.OldOrder: byLog, failpoint.FreeByHand: byLog, failpoint.KeepGiven: byLog,
		failpoint.AnyChange: byLog, failpoint.FreeForgets: byLog, failpoint.BreakPromise: byMoves, failpoint.ResumeMove: byMoves,
	} {
		m.MustBeFound(t, tests, "-seeds", "300")
	}
}
