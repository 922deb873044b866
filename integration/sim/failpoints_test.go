//go:build failpoints

package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The simulator finds what a data server must not do in no-loss operation. What replication and the
// log must not do is found in package replication.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.EarlyReply, failpoint.LocalRead, failpoint.DirtyRead, failpoint.SeenOnly} {
		t.Run(string(m), func(t *testing.T) {
			if out := m.Output("^TestCutOffMasterIsSilent$"); !strings.Contains(out, "is answered") {
				t.Errorf("not found: %s", out)
			}
		})
	}
}

// So does it find writes that are lost with slots that move.
func TestFailpointsOfMovesAreFound(t *testing.T) {
	for m, test := range map[failpoint.Bug]string{
		failpoint.OpenHold: "ShardSeeds", failpoint.GiveUpHold: "ShardSeeds", failpoint.BareTarget: "MoveWaitsForCopies",
	} {
		t.Run(string(m), func(t *testing.T) {
			for from := 1; from < 200; from += 10 {
				if strings.Contains(m.Output("^Test"+test+"$", "-shard-seeds", "10", "-from", fmt.Sprint(from)), "not linearizable") {
					return
				}
			}
			t.Error("not found")
		})
	}
}
