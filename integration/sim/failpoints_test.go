//go:build failpoints

package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/invariant"
	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The simulator detects seeded bugs in the data server's no-loss mode. Package replication covers
// seeded bugs in replication and the Raft log.
func TestFailpointsAreFound(t *testing.T) {
	for _, m := range []failpoint.Bug{failpoint.EarlyReply, failpoint.LocalRead, failpoint.DirtyRead, failpoint.SeenOnly} {
		t.Run(string(m), func(t *testing.T) {
			if out := m.Output("^TestPartitionedMasterServesNothing$"); !strings.Contains(out, "got a reply") {
				t.Errorf("seeded bug not detected: %s", out)
			}
		})
	}
}

// The checks after each step name the invariant that a seeded bug violates.
func TestFailpointsViolateInvariants(t *testing.T) {
	for _, tt := range []struct {
		bug  failpoint.Bug
		test string
		want invariant.Name
	}{
		{failpoint.EarlyReply, "NoLossSeeds", invariant.MembersHaveAckedWrites},
		{failpoint.NoReceipts, "ProxyResumption", invariant.RepliesAreFaultFree},
		{failpoint.OldConnectionNotClosed, "ProxyResumption", invariant.RepliesAreFaultFree},
		{failpoint.TrimWhenSent, "ProxyResumption", invariant.ClosesOnlyAfterEviction},
	} {
		t.Run(string(tt.bug), func(t *testing.T) {
			for seed := 1; seed < 200; seed++ {
				if strings.Contains(tt.bug.Output("^Test"+tt.test+"$", "-test.failfast=false", "-seed", fmt.Sprint(seed), "-record", t.TempDir()), string(tt.want)+" is violated") {
					return
				}
			}
			t.Errorf("%s was not violated", tt.want)
		})
	}
}

// The simulator detects seeded bugs that lose writes during slot migration.
func TestFailpointsOfMovesAreFound(t *testing.T) {
	for m, test := range map[failpoint.Bug]string{
		failpoint.OpenHold:   "MigrationAwaitsTheSentinels",
		failpoint.GiveUpHold: "MigrationAwaitsTheSentinels",
		failpoint.BareTarget: "MigrationWaitsForInSyncReplicas",
	} {
		t.Run(string(m), func(t *testing.T) {
			if out := m.Output("^Test"+test+"$", "-record", t.TempDir()); !strings.Contains(out, string(invariant.OwnerHasAckedWrites)+" is violated") {
				t.Errorf("seeded bug not detected: %s", out)
			}
		})
	}
}

// The simulator detects the seeded bugs in how the proxy resumes a session after reconnecting. Two of
// them cannot corrupt data. A stored reply that was dropped too early is reported as missing, which
// disconnects the client. A stale request to attach to a session carries no commands, so it only costs
// the session its current connection.
func TestFailpointsOfProxyAreFound(t *testing.T) {
	for m, tt := range map[failpoint.Bug]struct{ schedule, symptom string }{
		failpoint.NoReceipts:             {"lost-replies", "wrong reply"},
		failpoint.ReadsNotRecorded:       {"lost-replies", "wrong reply"},
		failpoint.TrimWhenSent:           {"lost-replies", "a was disconnected"},
		failpoint.ReceiptNotAtomic:       {"truncated-stream", "wrong reply"},
		failpoint.ResumeNotHeld:          {"unreplicated-receipt", "wrong reply"},
		failpoint.OldConnectionNotClosed: {"late-request", "wrong reply"},
		failpoint.GenerationNotChecked:   {"late-attach", "displaced"},
	} {
		t.Run(string(m), func(t *testing.T) {
			if out := m.Output("^TestProxyResumption$/" + tt.schedule); !strings.Contains(out, tt.symptom) {
				t.Errorf("seeded bug not detected: %s", out)
			}
		})
	}
}
