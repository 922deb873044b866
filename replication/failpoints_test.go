//go:build failpoints

package replication

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The no-loss tests must detect each seeded bug.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.AnyTarget, failpoint.SilentDrop, failpoint.OldStream, failpoint.ShortBase, failpoint.NoUnion,
		failpoint.OldRequest, failpoint.ResumeTerm, failpoint.KeepCopy, failpoint.KeepTail, failpoint.SameTerm, failpoint.ShortPromise, failpoint.LateCount,
		failpoint.ForgetPromise} {
		m.MustBeFound(t, "^Test(NoLossInvariants|LeaseOfReads|PromiseNotToLead)$", "-seeds", "5000")
	}
}
