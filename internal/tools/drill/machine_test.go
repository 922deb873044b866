package drill

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func means() map[string]Means {
	return map[string]Means{
		"restarted by a service manager": {Restarts: true, Return: time.Minute, Slots: "5,7", Neighbour: "10.0.1.1:6379"},
		"commands of the operator":       {Break: "is hit", Mend: "is mended", Return: time.Minute},
	}
}

// Every scenario comes to its end, and leaves nothing broken: also if it is interrupted at any
// moment, and then without a failure to put things back.
func TestScenariosPutThingsBack(t *testing.T) {
	for with, means := range means() {
		for _, redis := range []bool{false, true} {
			for _, s := range Scenarios() {
				if !s.Possible(means) {
					continue
				}
				t.Run(fmt.Sprintf("%s, %s, redis %v", s.Name, with, redis), func(t *testing.T) {
					for at := -1; at < 150; at++ {
						w := newWorld(means)
						w.redis = redis
						out := w.play(s, at)
						if damaged := w.damaged(); damaged != "" || len(out.Unrestored) > 0 {
							t.Fatalf("interrupted at look %d: damaged %q, unrestored %v\n%s", at, damaged, out.Unrestored, strings.Join(w.log, "\n"))
						}
						if at < 0 && (out.Failure != "" || (out.New != out.Old) != (s.Fails || s.Name == "switchover")) {
							t.Fatalf("%+v\n%s", out, strings.Join(w.log, "\n"))
						}
					}
				})
			}
		}
	}
}

// What cannot be put back is named, with what helps.
func TestWhatStaysBroken(t *testing.T) {
	for _, tt := range []struct{ scenario, stays, what string }{
		{"kill-master", "10.0.0.1:6379", "10.0.0.1:6379 is ended"},
		{"kill-sentinel", "10.0.0.1:26379", "the sentinel 10.0.0.1:26379 is ended"},
		{"restart-replicas", "10.0.0.2:6379", "10.0.0.2:6379 is ended"},
	} {
		w := newWorld(Means{Restarts: true, Return: 10 * time.Second})
		w.stays = tt.stays
		s, _ := Named(tt.scenario)
		out := w.play(s, -1)
		if len(out.Unrestored) != 1 || out.Unrestored[0].What != tt.what || out.Unrestored[0].Help == "" {
			t.Errorf("%s: %+v", tt.scenario, out)
		}
		if strings.Contains(out.Failure, "whole again") {
			t.Errorf("%s waits for what does not come back: %s", tt.scenario, out.Failure)
		}
		if tt.scenario == "restart-replicas" && strings.Contains(strings.Join(w.log, " "), "10.0.0.3") {
			t.Error("the next replica was ended although the first did not return")
		}
	}
}

// Slots that cannot come back are named, with the command that moves them.
func TestSlotsStayAway(t *testing.T) {
	w := newWorld(Means{Slots: "5,7", Neighbour: "10.0.1.1:6379"})
	w.refuse = MoveBack
	s, _ := Named("move-slots")
	out := w.play(s, -1)
	if len(out.Unrestored) != 1 || out.Unrestored[0].What != "the slots 5,7 are at 10.0.1.1:6379" ||
		!strings.Contains(out.Unrestored[0].Help, "--to 10.0.0.1:6379 5,7") {
		t.Errorf("%+v", out)
	}
}

// All scenarios together are those that are possible.
func TestFullDrill(t *testing.T) {
	for want, means := range map[string]Means{
		"switchover freeze-master":            {},
		"switchover move-slots freeze-master": {Neighbour: "10.0.1.1:6379"},
	} {
		all, err := Chosen(Full, means)
		var names []string
		for _, s := range all {
			names = append(names, s.Name)
		}
		if got := strings.Join(names, " "); got != want || err != nil {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

// A repair that fails is tried again, and the last error is told if none succeeds.
func TestRepairIsRepeated(t *testing.T) {
	for _, tt := range []struct {
		refusals int
		stays    string
	}{{2, ""}, {0, "10.0.0.1:6379 is frozen (NOPERM)"}} {
		w := newWorld(Means{Break: "is hit", Mend: "is mended", Return: time.Minute})
		w.refuse, w.refusals = Mend, tt.refusals
		s, _ := Named("freeze-master")
		out := w.play(s, -1)
		stays := ""
		for _, u := range out.Unrestored {
			stays += u.What
		}
		if stays != tt.stays || (w.damaged() != "") != (tt.stays != "") {
			t.Errorf("after %d refusals: %+v, damaged %q", tt.refusals, out, w.damaged())
		}
	}
}

// A drill whose first order is refused changes nothing and says why.
func TestRefusedOrder(t *testing.T) {
	for scenario, refuse := range map[string]Deed{"switchover": Failover, "kill-master": Stop, "freeze-master": Freeze, "move-slots": Move, "kill-leader-mid-failover": Arm} {
		w := newWorld(Means{Restarts: true, Return: 10 * time.Second, Slots: "5,7", Neighbour: "10.0.1.1:6379"})
		w.refuse = refuse
		s, _ := Named(scenario)
		out := w.play(s, -1)
		if !strings.Contains(out.Failure, "NOPERM") || out.New != out.Old || w.damaged() != "" || len(out.Unrestored) > 0 {
			t.Errorf("%s: %+v, damaged %s", scenario, out, w.damaged())
		}
	}
}
