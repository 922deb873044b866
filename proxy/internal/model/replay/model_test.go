package replay

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

func TestModel(t *testing.T) {
	t.Run("aba", spec{Program: "aba", Faults: 1}.model().Verify)
	for _, program := range []string{"aa", "ba"} {
		t.Run(program, spec{Program: program, Faults: 2}.model().Verify)
	}
}

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	for _, program := range []string{"aaa", "aba", "bab"} {
		t.Run(program, spec{Program: program, Faults: maxFaults}.model().Verify)
	}
}

func TestSeededBugs(t *testing.T) {
	for _, tt := range []struct {
		bug               bug
		program, violates string
	}{
		{noReplay, "a", "NoHiddenGap"},
		{earlyReply, "a", "NoHiddenGap"},
		{replyBeforeFsync, "a", "NoHiddenGap"},
		{noReceipt, "a", "RepeatsOnlyAfterLoss"},
		{ignoreFork, "aa", "NoHiddenGap"},
		{skipBeyondFork, "aa", "NoHiddenGap"},
		{noCount, "a", "RepeatsOnlyAfterLoss"},
		{noTranslation, "a", "RepeatsOnlyAfterLoss"},
		{lateCheckpoint, "ba", "RepeatsOnlyAfterLoss"},
		{evictionKeepsFloor, "a", "NoHiddenGap"},
		{restartKeepsFloor, "a", "NoHiddenGap"},
		{rewindKeepsHistory, "aa", "NoHiddenGap"},
	} {
		c := spec{Program: tt.program, Faults: 2, Bug: tt.bug}
		t.Run(string(tt.bug), func(t *testing.T) { c.model().Expect(t, tt.violates) })
	}
}
