package rolling

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
)

// healthy returns three sentinels and a master m in no-loss mode with two replicas. Host a leads both.
func healthy() *state {
	s := &state{Snapshot: &admin.Snapshot{Masters: []admin.Master{{Name: "m"}}}, sets: map[string]set{"m": {noLoss: "safe", inSync: 2, minInSync: 1, settled: true}}}
	for _, host := range []string{"a", "b", "c"} {
		s.Sentinels = append(s.Sentinels, admin.Sentinel{Addr: host + ":2", Ours: true, Voter: true, Answered: true, State: "ok", Masters: map[string]admin.MasterView{"m": {Addr: "a:1"}}})
		n := admin.Node{Addr: host + ":1", RunID: "1", Up: true, Answered: true, Role: "slave"}
		if m := &s.Masters[0]; host == "a" {
			m.Node, m.Node.Role = n, "master"
		} else {
			m.Replicas = append(m.Replicas, admin.Replica{Node: n, LinkUp: true, Priority: 100})
		}
		s.processes = append(s.processes, process{Process: service.Process{Role: service.Server, Addr: n.Addr}, set: "m", leads: host == "a", runID: "1"},
			process{Process: service.Process{Role: service.Sentinel, Addr: host + ":2"}, leads: host == "a", runID: "1"})
	}
	return s
}

func TestOrder(t *testing.T) {
	for want, o := range map[string]Policy{
		"c:2 a:2 b:1 c:1 a:1": {}, "b:1 c:1": {Only: "replicas"}, "c:2 a:2": {Master: "other"}, "a:2 a:1": {Hosts: []string{"A"}},
	} {
		s, runIDs := healthy(), map[string]string{}
		for _, p := range s.processes {
			if o.selects(&p) {
				runIDs[p.String()] = p.runID
			}
		}
		s.processes[3].runID = "2" // the sentinel b has restarted
		var got []string
		for _, p := range s.pending(runIDs) {
			got = append(got, p.Addr)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v: %v, want %s", o, got, want)
		}
	}
}

func TestStops(t *testing.T) {
	finding := func(kind string) func(*state) {
		return func(s *state) { s.Warnings = []admin.Warning{{Kind: kind, Health: admin.Degraded}} }
	}
	unfit := func(priority int, code string) func(*state) {
		return func(s *state) {
			s.Masters[0].Replicas[1].Priority = priority
			s.Warnings = []admin.Warning{{Kind: "unfit", Health: admin.Degraded, Master: "m", About: "c:1", Code: code}}
		}
	}
	oneReplica := func(limits set) func(*state) {
		return func(s *state) { s.Masters[0].Replicas, s.sets["m"] = s.Masters[0].Replicas[:1], limits }
	}
	for i, tt := range []struct {
		change func(*state)
		policy Policy
		want   string // empty if the restart proceeds
	}{
		{func(*state) {}, Policy{}, ""},
		{finding("lags"), Policy{}, `"lags"`},
		{finding("lags"), Policy{Ignore: []string{"lags"}}, ""},
		{finding("failovers"), Policy{}, ""},
		{finding("replica-rejected"), Policy{}, ""},
		{unfit(0, ""), Policy{}, ""},
		{unfit(100, ""), Policy{}, `"unfit"`},
		{unfit(0, "NOGOODSLAVE"), Policy{}, `"unfit"`},
		{func(s *state) { s.processes[2].runID = "" }, Policy{AllowDowntime: true}, "cannot be queried"},
		{func(s *state) { s.Sentinels[1].State = "forming" }, Policy{}, "has not joined"},
		{func(s *state) { s.Sentinels[1].Masters["m"] = admin.MasterView{Addr: "b:1"} }, Policy{}, "does not see"},
		{func(s *state) { s.Sentinels[2].Voter = false }, Policy{}, "has not joined"},
		{func(s *state) { s.Sentinels[1].Ours = false }, Policy{}, "Redis Sentinel"},
		{func(s *state) { s.Masters[0].Replicas[1].Syncing = true }, Policy{}, "not in sync"},
		{func(s *state) { s.Masters[0].Replicas[1].RunID = "0" }, Policy{}, "not in sync"},
		{func(s *state) { s.sets["m"] = set{noLoss: "safe", inSync: 1, minInSync: 1, settled: true} }, Policy{}, "to spare"},
		{oneReplica(set{}), Policy{}, ""},
		{oneReplica(set{minReplicas: 1}), Policy{}, "min-replicas-to-write"},
		{oneReplica(set{noLoss: "degraded", inSync: 1, minInSync: 1, settled: true}), Policy{}, "writes would stop"},
		{oneReplica(set{noLoss: "degraded", inSync: 1, minInSync: 1, settled: true}), Policy{AllowDowntime: true}, ""},
		{oneReplica(set{noLoss: "blocked", minInSync: 1, settled: true}), Policy{AllowDowntime: true}, "to spare"},
		{func(s *state) { s.Masters[0].Replicas = nil }, Policy{}, "no replica that can take over"},
		{func(s *state) { s.Masters[0].Replicas[0].Standby, s.Masters[0].Replicas[1].Priority = true, 0 }, Policy{}, "no replica that can take over"},
		{func(s *state) { s.processes[1].runID = "2" }, Policy{}, "restarted unexpectedly"},
		{func(s *state) { s.processes = s.processes[:5] }, Policy{}, "no longer list"},
		{func(s *state) { s.Masters[0].Addr, s.Masters[0].Epoch = "b:1", 1 }, Policy{}, "failed over"},
	} {
		s := healthy()
		tt.change(s)
		err := cmp.Or(s.surprise(healthy(), service.Process{}, ""), s.missing(healthy()), s.refusal(&tt.policy, s.processes), s.ready(&tt.policy))
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("case %d: %v, want %q", i, err, tt.want)
		}
	}
}

func TestJournal(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	j, _ := openJournal(dir, []string{"a", "b"}, "all", now)
	j.RunIDs = map[string]string{"p": "1"}
	if err := j.save(); err != nil {
		t.Fatal(err)
	}
	if _, err := openJournal(dir, []string{"b", "a"}, "all", now); !errors.Is(err, errLocked) {
		t.Errorf("a concurrent run: %v", err)
	}
	j.close()
	for _, tt := range []struct {
		sentinel, selection string
		after               time.Duration
		resumes             bool
	}{{"b", "all", time.Hour, true}, {"c", "all", 0, false}, {"b", "some", 0, false}, {"b", "all", journalLifetime, false}} {
		j, err := openJournal(dir, []string{"a", tt.sentinel}, tt.selection, now.Add(tt.after))
		if j.close(); err != nil || (j.RunIDs != nil) != tt.resumes {
			t.Errorf("%+v: %v, %v", tt, j.RunIDs, err)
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
		selected := slices.DeleteFunc(slices.Clone(s.processes), func(p process) bool { return !tt.policy.selects(&p) })
		if err := cmp.Or(s.refusal(&tt.policy, selected), s.ready(&tt.policy)); (err == nil) != tt.proceeds {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
