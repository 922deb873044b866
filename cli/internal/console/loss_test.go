package console

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/admin"
)

func TestLossShownInHeadline(t *testing.T) {
	p := degradedSnapshot()
	p.Health, p.Masters[0].RecentLoss.Bytes = admin.Healthy, 500
	p.Warnings[0] = admin.Warning{Kind: "writes-lost", Text: "Writes were lost."}
	live := Live{Snapshot: p, Height: 24}
	for _, lines := range [][]string{Status(p, Style{}), live.Lines(Style{})} {
		if !strings.HasPrefix(lines[0], "HEALTHY, writes lost") || lines[2] != "!  Writes were lost." {
			t.Errorf("%q", lines[:3])
		}
	}
	text := strings.ToLower(strings.Join(Status(p, Style{Color: true}), "\n"))
	if strings.Contains(text, string(green)+"mhealthy") {
		t.Errorf("the health status is green despite data loss: %q", text)
	}
}

func TestRestartIsNotAFailover(t *testing.T) {
	for kind, want := range map[string]string{
		"restarted": "The master a:1 restarted, at least 500 B lost.",
		"restored":  "An operator restored or imported data on a:1, at least 500 B lost.",
	} {
		f := admin.Failover{Kind: kind, Outcome: kind, Old: "a:1", New: "a:1", Switched: degradedSnapshot().At, Lost: 500}
		if got := summary(&f); !strings.HasPrefix(got, want) || f.Succeeded() {
			t.Errorf("%q, succeeded: %v", got, f.Succeeded())
		}
	}
}

func TestGuardedAndDivergedStates(t *testing.T) {
	for want, got := range map[string]cell{
		"waiting":      masterState(&admin.Master{Node: admin.Node{Up: true, Guard: "waiting"}}),
		"refuses sync": replicaState(&admin.Replica{Node: admin.Node{Up: true, Guard: "refusing"}}),
		"diverged":     replicaState(&admin.Replica{Node: admin.Node{Up: true}, LinkUp: true, Diverged: true}),
	} {
		if got != (cell{want, yellow}) {
			t.Errorf("%v, want %s in yellow", got, want)
		}
	}
}

func TestRestoreDoesNotClaimThatNothingWasLost(t *testing.T) {
	f := admin.Failover{Kind: "restored", Outcome: "restored", Old: "a:1", New: "a:1", Switched: degradedSnapshot().At}
	if got, want := summary(&f), "An operator restored or imported data on a:1, any later writes discarded."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
