package voters

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

func TestFailovers(t *testing.T) {
	spec{bounds: bounds{Writes: 2, Claims: 2, Restarts: 1}}.model().Verify(t)
}

func TestEnabling(t *testing.T) {
	spec{bounds: bounds{Writes: 2, Claims: 1}, Enables: true}.model().Verify(t)
}

func TestReplacing(t *testing.T) {
	spec{bounds: bounds{Writes: 1, Claims: 2}, Replaces: true}.model().Verify(t)
}

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	spec{bounds: bounds{Writes: 2, Claims: 3, Restarts: 1}}.model().Verify(t)
	spec{bounds: bounds{Writes: 2, Claims: 2}, Enables: true}.model().Verify(t)
	spec{bounds: bounds{Writes: 1, Claims: 3}, Replaces: true}.model().Verify(t)
}

func TestSeededBugs(t *testing.T) {
	small := bounds{Writes: 2, Claims: 2, Restarts: 1}
	for _, sp := range []spec{
		{bounds: small, Bug: restartsAsMaster},
		{bounds: small, Bug: restartedVotes},
		{bounds: small, Bug: blankVotes},
		{bounds: small, Bug: countsWithoutPark},
		{bounds: small, Bug: oneVoterSuffices},
		{bounds: small, Bug: priorityFirst},
		{bounds: small, Bug: lateCommandsSurvive},
		{bounds: small, Bug: admitsEarly},
		{bounds: bounds{Writes: 1, Claims: 3}, Bug: incumbentAlways},
		{bounds: bounds{Writes: 1, Claims: 1}, Enables: true, Bug: keptAtOnce},
		{bounds: bounds{Writes: 1, Claims: 2}, Replaces: true, Bug: spareNotParked},
		{bounds: bounds{Writes: 1, Claims: 2}, Replaces: true, Bug: staleMembers},
	} {
		t.Run(string(sp.Bug), func(t *testing.T) { sp.model().Expect(t, "NoAckedWriteLost") })
	}
}
