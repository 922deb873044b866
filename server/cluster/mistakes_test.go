//go:build mistakes

package cluster

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/mistake"
)

// The world is worth something: it finds what a node must not do.
func TestMistakesAreFound(t *testing.T) {
	const byVotes, byLog = "^Test(World[^C]|Vote|Move|Claims)", "^Test(Obey|Promise|LeaderAsks|NewLeader|Successor|Free|Latecomer|WorldChanges)"
	const byMoves = "^Test(PromisedSlots|RestartWhileLogDecides)$"
	for m, tests := range map[mistake.Mistake]string{
		mistake.EarlyVote: byVotes, mistake.SecondVote: byVotes, mistake.OldClaim: byVotes, mistake.DeleteOwn: byVotes,
		mistake.EndMoves: byVotes, mistake.YieldTaken: byVotes, mistake.QuietSuccessor: byVotes,
		mistake.PromiseInMemory: byLog, mistake.LateVotes: byLog, mistake.BusTakes: byLog, mistake.CountOn: byLog,
		mistake.AnySet: byLog, mistake.OldOrder: byLog, mistake.FreeByHand: byLog, mistake.KeepGiven: byLog,
		mistake.AnyChange: byLog, mistake.FreeForgets: byLog, mistake.BreakPromise: byMoves, mistake.ResumeMove: byMoves,
	} {
		m.MustBeFound(t, tests, "-seeds", "300")
	}
}
