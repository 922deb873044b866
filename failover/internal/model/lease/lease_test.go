package lease

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

func TestModel(t *testing.T) { spec{Lease: 3, Drift: 1}.model().Verify(t) }

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	spec{Lease: 8, Drift: 2}.model().Verify(t)
}

func TestSeededBugs(t *testing.T) {
	for _, b := range []bug{ignoreDrift, countFromAck, checkClockFirst, forgetPromise, keepLeaseOnJoin, countSnapshotAck} {
		t.Run(string(b), func(t *testing.T) { spec{Lease: 3, Drift: 1, Bug: b}.model().Expect(t, "FreshReads") })
	}
}
