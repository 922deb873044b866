package gate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
)

// healthy returns three sentinels and a master m in no-loss mode with two replicas. Host a leads both.
func healthy() *State {
	s := &State{Snapshot: &admin.Snapshot{Masters: []admin.Master{{Name: "m"}}}, sets: map[string]set{"m": {noLoss: "safe", inSync: 2, minInSync: 1, settled: true}}}
	for _, host := range []string{"a", "b", "c"} {
		s.Sentinels = append(s.Sentinels, admin.Sentinel{Addr: host + ":2", Ours: true, Voter: true, Answered: true, State: "ok", Masters: map[string]admin.MasterView{"m": {Addr: "a:1"}}})
		n := admin.Node{Addr: host + ":1", RunID: "1", Up: true, Answered: true, Role: "slave"}
		if m := &s.Masters[0]; host == "a" {
			m.Node, m.Node.Role = n, "master"
		} else {
			m.Replicas = append(m.Replicas, admin.Replica{Node: n, LinkUp: true, Priority: 100})
		}
		s.Processes = append(s.Processes, Process{Process: service.Process{Role: service.Server, Addr: n.Addr}, Set: "m", leads: host == "a", RunID: "1"},
			Process{Process: service.Process{Role: service.Sentinel, Addr: host + ":2"}, leads: host == "a", RunID: "1"})
	}
	return s
}

func TestOrder(t *testing.T) {
	for want, o := range map[string]Policy{
		"c:2 a:2 b:1 c:1 a:1": {}, "b:1 c:1": {Only: "replicas"}, "c:2 a:2": {Master: "other"}, "a:2 a:1": {Hosts: []string{"A"}},
	} {
		s, runIDs := healthy(), map[string]string{}
		for _, p := range s.Processes {
			if o.Selects(&p) {
				runIDs[p.String()] = p.RunID
			}
		}
		s.Processes[3].RunID = "2" // the sentinel b has restarted
		var got []string
		for _, p := range s.Pending(runIDs) {
			got = append(got, p.Addr)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v: %v, want %s", o, got, want)
		}
	}
}

func TestStops(t *testing.T) {
	finding := func(kind string) func(*State) {
		return func(s *State) { s.Warnings = []admin.Warning{{Kind: kind, Health: admin.Degraded}} }
	}
	unfit := func(priority int, code string) func(*State) {
		return func(s *State) {
			s.Masters[0].Replicas[1].Priority = priority
			s.Warnings = []admin.Warning{{Kind: "unfit", Health: admin.Degraded, Master: "m", About: "c:1", Code: code}}
		}
	}
	oneReplica := func(limits set) func(*State) {
		return func(s *State) { s.Masters[0].Replicas, s.sets["m"] = s.Masters[0].Replicas[:1], limits }
	}
	for i, tt := range []struct {
		change func(*State)
		policy Policy
		want   string // empty if the restart proceeds
	}{
		{func(*State) {}, Policy{}, ""},
		{finding("lags"), Policy{}, `"lags"`},
		{finding("lags"), Policy{Ignore: []string{"lags"}}, ""},
		{finding("failovers"), Policy{}, ""},
		{finding("replica-rejected"), Policy{}, ""},
		{unfit(0, ""), Policy{}, ""},
		{unfit(100, ""), Policy{}, `"unfit"`},
		{unfit(0, "NOGOODSLAVE"), Policy{}, `"unfit"`},
		{func(s *State) { s.Processes[2].RunID = "" }, Policy{AllowDowntime: true}, "cannot be queried"},
		{func(s *State) { s.Sentinels[1].State = "forming" }, Policy{}, "has not joined"},
		{func(s *State) { s.Sentinels[1].Masters["m"] = admin.MasterView{Addr: "b:1"} }, Policy{}, "does not see"},
		{func(s *State) { s.Sentinels[2].Voter = false }, Policy{}, "has not joined"},
		{func(s *State) { s.Sentinels[1].Ours = false }, Policy{}, "Redis Sentinel"},
		{func(s *State) { s.Masters[0].Replicas[1].Syncing = true }, Policy{}, "not in sync"},
		{func(s *State) { s.Masters[0].Replicas[1].RunID = "0" }, Policy{}, "not in sync"},
		{func(s *State) { s.sets["m"] = set{noLoss: "safe", inSync: 1, minInSync: 1, settled: true} }, Policy{}, "to spare"},
		{oneReplica(set{}), Policy{}, ""},
		{oneReplica(set{minReplicas: 1}), Policy{}, "min-replicas-to-write"},
		{oneReplica(set{noLoss: "degraded", inSync: 1, minInSync: 1, settled: true}), Policy{}, "writes would stop"},
		{oneReplica(set{noLoss: "degraded", inSync: 1, minInSync: 1, settled: true}), Policy{AllowDowntime: true}, ""},
		{oneReplica(set{noLoss: "blocked", minInSync: 1, settled: true}), Policy{AllowDowntime: true}, "to spare"},
		{func(s *State) { s.Masters[0].Replicas = nil }, Policy{}, "no replica that can take over"},
		{func(s *State) {
			s.Masters[0].Replicas[0].Standby = true
			s.Masters[0].Replicas[1].Priority = 0
		}, Policy{}, "no replica that can take over"},
		{func(s *State) { s.Processes[1].RunID = "2" }, Policy{}, "restarted unexpectedly"},
		{func(s *State) { s.Processes = s.Processes[:5] }, Policy{}, "no longer list"},
		{func(s *State) { s.Masters[0].Addr, s.Masters[0].Epoch = "b:1", 1 }, Policy{}, "failed over"},
	} {
		s := healthy()
		tt.change(s)
		err := cmp.Or(s.surprise(healthy(), service.Process{}, ""), s.missing(healthy()), s.Refusal(&tt.policy, s.Processes), s.ready(&tt.policy))
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("case %d: %v, want %q", i, err, tt.want)
		}
	}
}

func TestActiveSiteWithoutSpare(t *testing.T) {
	for _, tt := range []struct {
		policy   Policy
		inSync   int
		proceeds bool
	}{
		{Policy{Hosts: []string{"c"}}, 1, true},
		{Policy{Master: "other"}, 1, true},
		{Policy{Hosts: []string{"c"}}, 0, false},
		{Policy{Hosts: []string{"b"}}, 1, false},
		{Policy{}, 1, false},
	} {
		s := healthy()
		s.Masters[0].Replicas[1].Async = true
		s.sets["m"] = set{noLoss: "degraded", inSync: tt.inSync, minInSync: 1, settled: true}
		s.Warnings = []admin.Warning{{Kind: "copies", Health: admin.Degraded, Master: "m"}}
		selected := slices.DeleteFunc(slices.Clone(s.Processes), func(p Process) bool { return !tt.policy.Selects(&p) })
		if err := cmp.Or(s.Refusal(&tt.policy, selected), s.ready(&tt.policy)); (err == nil) != tt.proceeds {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
