package mixed

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

// verifyStages checks every stage of the way to Vedette, where no voter is replaced, and of the way back.
func verifyStages(t *testing.T, sentinels, maxReplaced int, epochs uint8) {
	for vedettes := 1; vedettes < sentinels; vedettes++ {
		for replaced := range min(maxReplaced, sentinels-vedettes) + 1 {
			t.Run(fmt.Sprintf("%d of %d, %d replaced", vedettes, sentinels, replaced), func(t *testing.T) {
				spec{Sentinels: sentinels, Vedettes: vedettes, Replaced: replaced, Epochs: epochs}.model().Verify(t)
			})
		}
	}
}

func TestModel(t *testing.T) {
	verifyStages(t, 3, 2, 3)
	verifyStages(t, 4, 3, 1)
	verifyStages(t, 5, 4, 1)
}

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	verifyStages(t, 4, 1, 3)
	verifyStages(t, 5, 1, 2)
}

func TestSeededBugs(t *testing.T) {
	for _, c := range []struct {
		spec
		violates string
	}{
		{spec{Sentinels: 3, Vedettes: 1, Bug: neverVote}, "FailsOver"},
		{spec{Sentinels: 3, Vedettes: 2, Bug: neverVote}, "FailsOver"},
		{spec{Sentinels: 5, Vedettes: 3, Bug: deferToAnyLeader}, "FailsOver"},
		{spec{Sentinels: 3, Vedettes: 2, Replaced: 1, Bug: countReplaced}, "FailsOver"},
		{spec{Sentinels: 5, Vedettes: 3, Epochs: 1, Bug: raftMajorityOnly}, "NotUndone"},
		{spec{Sentinels: 3, Vedettes: 2, Epochs: 2, Bug: voteDoesNotBar}, "OneLeader"},
		{spec{Sentinels: 3, Vedettes: 2, Epochs: 2, Bug: supportDoesNotBar}, "OneLeader"},
		{spec{Sentinels: 3, Vedettes: 1, Epochs: 1, Bug: voteTwice}, "OneLeader"},
		{spec{Sentinels: 3, Vedettes: 2, Epochs: 1, Bug: forgetVote}, "OneLeader"},
		{spec{Sentinels: 3, Vedettes: 2, Epochs: 1, Bug: ignoreResult}, "NotUndone"},
		{spec{Sentinels: 5, Vedettes: 3, Epochs: 1, Bug: repairUnheard}, "NotUndone"},
	} {
		t.Run(string(c.Bug), func(t *testing.T) { c.model().Expect(t, c.violates) })
	}
}
