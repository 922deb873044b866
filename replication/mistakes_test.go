//go:build mistakes

package replication

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/mistake"
)

// The tests of no-loss operation are worth something: they find what it must not do.
func TestMistakesAreFound(t *testing.T) {
	for _, m := range []mistake.Mistake{mistake.AnyTarget, mistake.SilentDrop, mistake.OldStream, mistake.ShortBase, mistake.NoUnion,
		mistake.OldRequest, mistake.ResumeTerm, mistake.KeepCopy, mistake.KeepTail, mistake.SameTerm, mistake.ShortPromise, mistake.LateCount,
		mistake.ForgetPromise} {
		m.MustBeFound(t, "^Test(NoLossInvariants|LeaseOfReads|PromiseNotToLead)$", "-seeds", "5000")
	}
}
