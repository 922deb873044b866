package judge

import (
	"strings"
	"testing"
	"time"
)

func at(second int) time.Time { return time.Unix(int64(1000+second), 0) }

// overwritten returns a round of faults with a reported loss: master m acknowledges key 70 at second 3,
// and replica h holds it from second 4 to second 14.
func overwritten() *Round {
	r := &Round{
		FailoverTimeout: 15 * time.Second, FirstFault: at(5), Healed: at(20), Final: &Set{},
		Writes:       []Write{{Key: 70, Sent: at(3), Server: "m", RunID: "run"}},
		Samples:      map[string][]Sample{},
		Views:        map[string][]View{},
		HistoryAfter: []Record{{ID: 1, Switched: 1, LostBytes: -1}},
	}
	for second := range 20 {
		s := Sample{Asked: at(second), At: at(second)}
		if second >= 4 && second <= 14 {
			s.Keys.Add(70)
		}
		r.Samples["h"] = append(r.Samples["h"], s)
		for _, name := range []string{"a", "b", "c"} {
			r.Views[name] = append(r.Views[name], View{at(second), "run"})
		}
	}
	return r
}

type change func(*Round)

func outage(node string, from, to int) change {
	return func(r *Round) { r.Outages = append(r.Outages, Outage{node, at(from), at(to)}) }
}

func restart(second, durable int, replaced bool) change {
	return func(r *Round) { r.Restarts = append(r.Restarts, Restart{"h", at(second), at(durable), replaced}) }
}

func suspects(sentinel string) change { return func(r *Round) { r.Views[sentinel][4].RunID = "" } }

func history(before, after Record) change {
	return func(r *Round) { r.HistoryBefore, r.HistoryAfter = []Record{before}, []Record{after} }
}

// recovers repeats a failing probe for some seconds after healing.
func recovers(seconds int, p Probe) change {
	return func(r *Round) {
		for i := range seconds {
			p.At, p.Pending = at(20+i), "pending"
			r.Probes = append(r.Probes, p)
		}
		r.Probes = append(r.Probes, Probe{At: at(20 + seconds), Writable: true, Converged: true})
	}
}

func TestCheck(t *testing.T) {
	kept := func(r *Round) { r.Final.Add(70) }
	noLoss := func(r *Round) { r.NoLoss = true }
	unseen := func(r *Round) { r.Samples = nil }
	inherited := func(r *Round) { r.Writes[0].Inherited = true }
	otherRun := func(r *Round) { r.Writes[0].RunID = "other" }
	lossless, lossy := Record{ID: 1, Switched: 1}, Record{ID: 1, Switched: 1, LostBytes: 9}
	for _, c := range []struct {
		name, want string
		changes    []change
	}{
		{"nothing lost", "", []change{noLoss, kept, history(lossless, lossless)}},
		{"any loss in no-loss mode", LostWrite, []change{noLoss, unseen}},
		{"reachable holder", AvoidableLoss, nil},
		{"no holder", "", []change{unseen}},
		{"deposed master", "", []change{suspects("a"), suspects("b")}},
		{"master suspected by a minority", AvoidableLoss, []change{suspects("a")}},
		{"unconfirmed master", "", []change{otherRun}},
		{"master that just returned", "", []change{outage("m", 0, 2)}},
		{"no Raft majority", "", []change{outage("a", 0, 9), outage("b", 0, 9)}},
		{"write of an earlier round", AvoidableLoss, []change{otherRun, inherited}},
		{"holder returns soon", AvoidableLoss, []change{outage("h", 9, 12)}},
		{"holder returns late", "", []change{outage("h", 9, 18)}},
		{"holder leaves with a recent write", "", []change{outage("h", 5, 12)}},
		{"position possibly not committed", "", []change{outage("h", 9, 12), outage("a", 5, 9)}},
		{"holder seen with it after a restart", AvoidableLoss, []change{restart(10, 0, false)}},
		{"holder killed before saving", "", []change{restart(15, 0, false)}},
		{"holder killed after saving", AvoidableLoss, []change{restart(15, 10, false)}},
		{"holder wiped", "", []change{restart(15, 10, true)}},
		{"record denies the loss", UnreportedLoss, []change{unseen, history(Record{}, lossless)}},
		{"record without a switch", UnreportedLoss, []change{unseen, history(Record{}, Record{LostBytes: -1})}},
		{"record of an earlier round", UnreportedLoss, []change{unseen, history(lossy, lossy)}},
		{"updated record", "", []change{unseen, history(lossless, lossy)}},
		{"healthy, not writable", FalseHealthy, []change{kept, recovers(8, Probe{Healthy: true, Converged: true})}},
		{"healthy, diverged", FalseHealthy, []change{kept, recovers(20, Probe{Healthy: true, Writable: true})}},
		{"healthy, catching up", "", []change{kept, recovers(8, Probe{Healthy: true, Writable: true})}},
		{"slow recovery", "", []change{kept, recovers(29, Probe{})}},
		{"late recovery", NoRecovery, []change{kept, recovers(33, Probe{})}},
	} {
		r := overwritten()
		for _, apply := range c.changes {
			apply(r)
		}
		var names []string
		for _, v := range r.Check() {
			names = append(names, v.Name)
		}
		if strings.Join(names, " ") != c.want {
			t.Errorf("%s: got %v, want %q", c.name, r.Check(), c.want)
		}
	}
}
