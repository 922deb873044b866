package admission

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/frontend"
)

func TestEveryCellIsExplicit(t *testing.T) {
	activities, conditions := constants(t, "table.go", "Activity"), constants(t, "table.go", "Condition")
	for c, row := range table {
		for a, cell := range row {
			r, name := rules[c], conditions[c].name+" × "+activities[a].name
			switch {
			case cell == 0:
				t.Errorf("%s is missing", name)
			case cell == Refuse && r.err == nil && r.errFor[Activity(a)] == nil && r.detail == "":
				t.Errorf("%s has no error", name)
			case cell != Refuse && r.errFor[Activity(a)] != nil:
				t.Errorf("%s has an error, but is not refused", name)
			}
		}
	}
}

// Each relation between two columns holds in every row, so that a new condition cannot forget it.
func TestColumnsAgree(t *testing.T) {
	const (
		ofClient State = 1<<InMulti | 1<<Subscribed | 1<<ReceiveOnly
		implied  State = 1<<GateExpired | 1<<ReadOnly // by Gated and Replica
	)
	pauses := columns[Write].wait &^ (1<<Throttled | 1<<IndexGarbage)
	for claim, missing := range map[string]State{
		"a probe notices what stops a write":         Write.Obstacles() &^ (Probe.Obstacles() | Ping.Obstacles() | ofClient | implied),
		"a probe notices what fails /primary":        Primary.Obstacles() &^ Probe.Obstacles(),
		"a script cannot write what a client cannot": columns[Write].refuse &^ (columns[MayWrite].refuse | columns[ScriptWrite].refuse),
		"documents stay while expired keys do":       Expiry.Obstacles() &^ IndexDrop.Obstacles(),
		"notices wait while control commands do":     Control.Obstacles() &^ Notice.Obstacles(),
		"a pause keeps the dataset as it is":         pauses &^ (Expiry.Obstacles() & LocalExpiry.Obstacles() & Eviction.Obstacles() & SlotMove.Obstacles()),
		"the master's commands are never refused":    columns[Stream].refuse,
	} {
		if missing != 0 {
			t.Errorf("%s, except in %s", claim, constants(t, "table.go", "Condition")[missing.first()].name)
		}
	}
}

// An index without a prefix covers every key, so a probe that passed could hide that all writes wait.
func TestProbeWaitsWithWritersOfDocuments(t *testing.T) {
	probe := Command{Spec: &frontend.Spec{Name: "PING"}, Probe: true}
	if v := probe.Decide(1 << IndexGarbage); v.Outcome != Wait {
		t.Errorf("got %+v, want a wait", v)
	}
}

func TestFastPathChangesNoVerdict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		flags := frontend.Flags(rapid.Uint32().Draw(t, "flags"))
		c := Command{Spec: &frontend.Spec{Name: rapid.SampledFrom([]string{"PING", "GET"}).Draw(t, "name"), Flags: flags}, Flags: flags, Lacks: ^flags,
			AccessesKeys: rapid.Bool().Draw(t, "keys"), Probe: rapid.Bool().Draw(t, "probe"), FromMaster: rapid.Bool().Draw(t, "master")}
		for condition := range numConditions {
			if s := condition.If(true); c.Decide(s) != c.Decide(s&ObstaclesOf(flags)) {
				t.Fatalf("ObstaclesOf omits condition %d", condition)
			}
		}
	})
}

// These conditions are hard to stage in a running server; package server pins the others.
func TestExemptions(t *testing.T) {
	for _, tc := range []struct {
		state State
		name  string
		flags frontend.Flags
		want  Outcome
	}{
		{1 << AsyncLoading, "GET", frontend.ReadOnly, Allow},
		{1 << AsyncLoading, "SAVE", frontend.NoAsyncLoading, Refuse},
		{1 << Busy, "SCRIPT KILL", frontend.AllowBusy, Allow},
		{1<<Busy | 1<<PauseAll, "GET", frontend.ReadOnly, Refuse},
		{1 << Restoring, "BGSAVE", frontend.Admin, Refuse},
		{1 << Restoring, "DATASET ABORT", frontend.Admin, Allow},
		{1<<Restoring | 1<<RestorePause, "SET", frontend.Write, Wait},
		{1 << ReceiveOnly, "PUBLISH", frontend.MayReplicate, Refuse},
	} {
		c := Command{Spec: &frontend.Spec{Name: tc.name, Flags: tc.flags}, Flags: tc.flags, Lacks: ^tc.flags}
		if got := c.Decide(tc.state).Outcome; got != tc.want {
			t.Errorf("%s in state %b: outcome %d, want %d", tc.name, tc.state, got, tc.want)
		}
	}
}
