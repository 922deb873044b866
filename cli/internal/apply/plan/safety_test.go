package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
)

// edited installs the example, and returns the goal of its file after the replacements.
func edited(t *testing.T, replacements ...string) (*world, *Goal) {
	w := &world{t: t}
	w.install(example, nil)
	return w, w.goal(strings.NewReplacer(replacements...).Replace(example))
}

func expectRefusal(t *testing.T, g *Goal, s *State, want string) {
	t.Helper()
	if p := Make(g, s); !strings.Contains(fmt.Sprint(p.Refusals), want) {
		t.Errorf("want the refusal %q; got %q, and the steps %q", want, p.Refusals, p.Steps)
	}
}

// A copy of the file, edited for staging, still refers to the directory of production.
func TestUninstallTouchesOnlyTheFilesMembers(t *testing.T) {
	for _, hosts := range []string{"x, y, z", "x, y, db3"} {
		w, g := edited(t, "db1, db2, db3", hosts)
		for _, g.Purge = range []bool{false, true} {
			g.Uninstall = true
			expectRefusal(t, g, w.observe(g), "db1 is not in the file")
		}
	}
}

func TestUninstallWithoutALostHost(t *testing.T) {
	w, g := edited(t, "applications: [app1]\n", "")
	g.Uninstall, w.host("app1").lost = true, true
	w.run(g, nil)
	if p := Make(g, w.observe(g)); len(p.Steps) > 0 {
		t.Errorf("its line is deleted, but the plan is still %q", p.Steps)
	}
}

func TestHostsFromBeforeARebuildAreLeftAlone(t *testing.T) {
	rebuilt := func(w *world, hosts ...string) {
		w.spec.Rebuild = "1"
		for _, name := range hosts {
			w.host(name).Rebuild = "1"
		}
	}
	w, g := edited(t)
	rebuilt(w, "db1", "db2")
	clear(w.host("db3").Units)
	w.listed = w.listed[:2]
	expectRefusal(t, g, w.observe(g), "may be newer than the backup")

	w, g = edited(t, "db3", "db4") // as in a rehearsal with a copy of the directory
	rebuilt(w, "db1", "db2")
	expectRefusal(t, g, w.observe(g), "db3 is still running")
	clear(w.host("db3").Units)
	w.run(g, nil)
	w.checkReached(g)
}

// The locks and the stamps are on the members.
func TestNothingChangesWithoutSSHToAMember(t *testing.T) {
	w, g := edited(t, "4gb", "3gb")
	s := w.observe(g)
	for name, h := range s.Hosts {
		s.Hosts[name] = Host{Responding: h.Responding, Serial: h.Serial, Err: "Permission denied"}
	}
	expectRefusal(t, g, s, "Permission denied")
}

// A new name fails until its host key is known.
func TestClientStaysUntilItsSuccessorIsReachable(t *testing.T) {
	for old, process := range map[string]string{"app1": service.Proxy, "backup1": service.Backup} {
		w, g := edited(t, old, "next", "4gb", "3gb")
		w.host("next").lost = true
		if w.run(g, nil); !w.host(old).Units[process].Running {
			t.Errorf("the %s was uninstalled", process)
		}
		w.host("next").lost = false
		w.run(g, nil)
		w.checkReached(g)
	}
	w, g := edited(t, "app1", "app1, app2")
	w.run(g, nil)
	w.host("app1").lost = true
	if w.run(w.goal(example), nil); w.host("app2").Units[service.Proxy].Running {
		t.Error("a host that is merely down blocks the removal of another")
	}
}

func TestNewAddressIsCheckedBeforeTheMemberStops(t *testing.T) {
	w, g := edited(t, "db3", "{host: typo, ssh: db3}")
	w.machines["typo"] = w.host("db3")
	s := w.observe(g)
	s.Hosts["typo"] = Host{Survey: s.Hosts["typo"].Survey, Filtered: "typo:6379: no such host"}
	expectRefusal(t, g, s, "no such host")
}

// vedette init and vedette install leave the first host's bundle that of an initial master.
func TestAdoptedDeploymentIsNeverTakenForANewOne(t *testing.T) {
	w := &world{t: t}
	g := w.goal(example)
	w.run(g, nil)
	w.record = Record{}
	w.run(g, nil)
	for _, name := range w.spec.HostNames() {
		delete(w.machines, name)
	}
	if p := Make(g, w.observe(g)); p.Down == "" {
		t.Errorf("the applications and the backup would get an empty dataset: %q", p.Steps)
	}
}

// The executor refuses to stop a server that the settings in effect cannot spare.
func TestRedundancyIsRelaxedBeforeAMemberLeaves(t *testing.T) {
	for _, c := range []struct {
		name, live, value string
		early             bool
	}{
		{"no-loss-prefer", "safety", "consistency", true}, {"no-loss-prefer", "consistency", "safety", false},
		{"min-ack-replicas", "2", "1", true}, {"min-ack-replicas", "1", "2", false}, {"min-replicas-to-write", "2", "1", true},
	} {
		w, g := edited(t, "db3", "db4", "4gb", "4gb, "+c.name+": "+c.value)
		w.values[desired.Item{Kind: desired.KindSetting, Name: c.name}] = c.live
		shown, ran := Make(g, w.observe(g)).Steps, w.run(g, nil)
		index := func(a Action) int { return slices.IndexFunc(ran, func(s Step) bool { return s.Action == a }) }
		if w.checkReached(g); index(Configure) < index(Uninstall) != c.early || fmt.Sprint(shown) != fmt.Sprint(ran) {
			t.Errorf("%v: ran %q", c, ran)
		}
	}
}

func TestPlanNamesWhatCertificatesLose(t *testing.T) {
	w, g := edited(t)
	w.spec.Names = []string{"lb.example.com"}
	if p := Make(g, w.observe(g)); !strings.Contains(p.Steps[0].Text, "lb.example.com") {
		t.Error(p.Steps[0])
	}
}

// The sentinels cannot forget one host while another has only some of its processes.
func TestDegradedMembersStopBeforeAnyIsForgotten(t *testing.T) {
	for _, lost := range []bool{true, false} {
		w, g := edited(t, "db3]", "db3, db4, db5]")
		w.run(g, nil)
		if w.host("db4").Units[service.Server], w.host("db5").Units[service.Server] = (Unit{}), (Unit{}); lost {
			w.lose("db4")
		}
		g = w.goal(example)
		shown, ran := Make(g, w.observe(g)).Steps, fmt.Sprint(w.run(g, nil))
		if w.checkReached(g); strings.Index(ran, "forget") < strings.LastIndex(ran, "uninstall") || fmt.Sprint(shown) != ran {
			t.Errorf("ran %s\nshown %v", ran, shown)
		}
	}
}

func TestPlanSaysWhatBecomesOfData(t *testing.T) {
	w, g := edited(t)
	purge := &Goal{File: g.File, Uninstall: true, Purge: true}
	if p := Make(purge, w.observe(purge)); !strings.Contains(fmt.Sprint(p.Notes), "/backups") {
		t.Errorf("a purge has the notes %q", p.Notes)
	}
	clear(w.machines)
	s := w.observe(g)
	s.Seeded = true
	if p := Make(g, s); !strings.Contains(fmt.Sprint(p.Notes), "--rebuild") {
		t.Errorf("a rebuild has the notes %q", p.Notes)
	}
}
