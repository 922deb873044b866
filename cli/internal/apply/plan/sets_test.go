package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

const layout = `hosts: [db1, db2, db3]
applications: [app1]
sets:
  orders: {}
  events: {shards: 2, users: {reports: +@read}, backup: {host: backup1, to: /events}}
  pages: {kind: cache, settings: {maxmemory: 1gb}}
`

func setScenarios() []scenario {
	change := func(name, old, replacement string, prepare func(*world, *Goal)) scenario {
		return scenario{"installed sets: " + name, example, layout, func(w *world, g *Goal) {
			w.install(layout, nil)
			if *g = *w.goal(strings.Replace(layout, old, replacement, 1)); prepare != nil {
				prepare(w, g)
			}
		}}
	}
	smallDisk := func(w *world, _ *Goal) { w.host("db2").Disk = 8 << 30 }
	return []scenario{
		{"install several sets", example, layout, nil},
		{"install several sets on a small disk", example, layout, smallDisk},
		change("a disk has shrunk", "", "", smallDisk),
		{"install shards", "settings: {maxmemory: 4gb}", "shards: 3", nil},
		{"add a cache above the first set", "sets:\n", "sets:\n  pages: {kind: cache}\n", nil},
		{"add a set to an old release", "sets:\n", "sets:\n  pages: {}\n", func(w *world, _ *Goal) { w.host("app1").Version = "0.2.0" }},
		change("add a shard", "shards: 2", "shards: 3", nil),
		change("remove a shard", "shards: 2", "shards: 1", nil),
		change("remove a shard without a member", "shards: 2", "shards: 1", func(w *world, _ *Goal) { w.lose("db3") }),
		change("remove the cache", "pages:", "#", nil),
		change("remove a set with keys", "events:", "#", nil),
		change("remove a set by force", "events:", "#", func(_ *world, g *Goal) { g.Force = true }),
		change("remove the first set", "orders:", "#", nil),
		change("fixed facts", "{}\n  events: {", "{shards: 2}\n  events: {kind: cache, ", nil),
		change("no room for another", "  pages", "  jobs: {}\n  pages", func(w *world, _ *Goal) { w.used = map[string]int64{"orders": 1500 << 20} }),
		change("a port is in use", "  pages", "  jobs: {port: 8080}\n  pages", func(w *world, _ *Goal) { w.host("app1").Listening = []int{8080} }),
		change("replace a lost host", "db2", "db4", func(w *world, _ *Goal) { w.lose("db2") }),
		change("replace a host", "db2", "db4", nil),
		change("upgrade", "hosts:", "binary: 0.4.0\nhosts:", nil),
		change("spread", "", "", func(w *world, g *Goal) { w.failOver("db2"); g.Spread = true }),
	}
}

func generatedSets(t *rapid.T, sharded bool) string {
	pick := func(list ...string) string { return rapid.SampledFrom(list).Draw(t, "choice") }
	first := "a: {" + map[bool]string{true: "shards: " + pick("1", "2", "3")}[sharded] + "}, "
	return "sets: {" + first + pick("", "b: {kind: cache}, ") + pick("", "c: {users: {u: +get}, backup: {host: vault, to: /c}}, ", "c: {users: {u: +set}}, ") +
		pick("", "d: {settings: {maxmemory: "+pick("200mb", "500mb")+"}, shards: "+pick("1", "2", "4")+"}") + "}"
}

// Sets and shards come and go while hosts and versions change. Runs are interrupted, and some are then abandoned
// for another file.
func TestGeneratedLayoutsConverge(t *testing.T) {
	tier.Need(t, tier.CI)
	rapid.Check(t, func(t *rapid.T) {
		w, hosts, version := &world{t: t}, []string{"h1", "h2", "h3"}, "0.3.0"
		sometimes := func() bool { return rapid.IntRange(0, 5).Draw(t, "chance") == 5 }
		sharded := rapid.Bool().Draw(t, "sharded")
		file := func() string {
			return fmt.Sprintf("hosts: [%s]\napplications: [app]\nbinary: %s\n%s", strings.Join(hosts, ", "), version, generatedSets(t, sharded))
		}
		goal := func() *Goal { g := w.goal(file()); g.Force = true; return g }
		w.install(file(), sometimes)
		for round := range 4 {
			if w.abandoned = rapid.Bool().Draw(t, "abandoned"); w.abandoned {
				g := goal()
				t.Logf("abandoned %q", w.run(g, sometimes))
				if w.abandoned = false; len(w.spec.Leaving) > 0 { // they cannot return before they are gone
					w.run(g, nil)
				}
			}
			if i := rapid.IntRange(0, 5).Draw(t, "replaced"); i < len(hosts) {
				if sometimes() {
					w.lose(hosts[i])
				}
				hosts[i] = fmt.Sprint("new", round)
			}
			if sometimes() {
				version = fmt.Sprintf("0.%d.0", 4+round)
			}
			g := goal()
			t.Logf("%q", w.run(g, sometimes))
			w.checkReached(g)
		}
	})
}

func TestChangingSetsDisturbsNoOther(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const hosts = "hosts: [x, y, z]\napplications: [app]\n"
		w := &world{t: t}
		w.install(hosts+generatedSets(t, true), nil)
		g := w.goal(hosts + generatedSets(t, true))
		if moves := Moves(w.spec.Instances(), w.observe(g).Live); len(moves) > 0 {
			t.Fatalf("the initial masters need the moves %v", moves)
		}
		g.Force = true
		for _, step := range w.run(g, nil) {
			if step.Vacates != "" || slices.Contains([]Action{Restart, Stop, Spread}, step.Action) {
				t.Fatal(step)
			}
		}
		w.checkReached(g)
	})
}

// runnable returns the steps of one kind that the plan allows.
func runnable(g *Goal, s *State, action Action) []Step {
	p := Make(g, s)
	return slices.DeleteFunc(p.Steps, func(step Step) bool { return p.Next() == nil || step.Action != action || step.Blocked != "" })
}

// After SENTINEL REMOVE or the loss of the sentinels' state, an instance with data looks like one that was never formed.
func TestUnmonitoredDataIsNotWithdrawn(t *testing.T) {
	for old, replacement := range map[string]string{"shards: 2": "shards: 1", "events:": "#"} {
		for amount := range 2 {
			w := &world{t: t}
			w.install(layout, nil)
			g := w.goal(strings.Replace(layout, old, replacement, 1))
			s := w.observe(g)
			for _, i := range slices.DeleteFunc(w.spec.Instances(), (&planner{g: g}).isWanted) {
				s.Live.Instances[i] = ReplicaSet{Keys: int64(amount), Slots: amount}
			}
			if steps := runnable(g, s, Withdraw); len(steps) != 1-amount {
				t.Errorf("without %q, with %d keys and slots: %v", old, amount, steps)
			}
		}
	}
}

func TestMaxmemoryFallsOnlyAfterResharding(t *testing.T) {
	const file = "hosts: [x, y, z]\nsets: {a: {shards: %d, settings: {maxmemory: %dmb}}}"
	w := &world{t: t}
	w.install(fmt.Sprintf(file, 1, 800), nil)
	g := w.goal(fmt.Sprintf(file, 2, 400))
	if len(runnable(g, w.observe(g), Configure)) != 1 {
		t.Error("the limit does not change")
	}
	w.lose("z")
	if steps := runnable(g, w.observe(g), Configure); len(steps) > 0 {
		t.Errorf("one shard still has all keys: %v", steps)
	}
}

func TestForcedRemovalKeepsMemoryChecks(t *testing.T) {
	w := &world{t: t}
	w.install(layout, nil)
	w.used = map[string]int64{"orders": 1500 << 20}
	for events, refused := range map[string]bool{"events:": false, "#": true} {
		g := w.goal(strings.Replace(layout, "events:", events, 1) + "  jobs: {}\n  mail: {}\n  logs: {}\n")
		g.Force = true
		s := w.observe(g)
		g.LimitForce(&s.Spec)
		if p := Make(g, s); slices.Contains(p.Unaccepted(), StopWrites.Of("orders")) != refused {
			t.Errorf("%s: effects %v", events, p.Effects)
		}
	}
}

func TestClusterUsersAreNoted(t *testing.T) {
	for rules, want := range map[string]string{"+@read": "+info +command +cluster|slots", "+@all -@dangerous": "+info", "+@all": ""} {
		w := &world{t: t}
		w.install(layout, nil)
		g := w.goal(strings.Replace(layout, "+@read", rules, 1))
		_, rest, _ := strings.Cut(fmt.Sprint(Make(g, w.observe(g)).Notes), "reports of events. Add ")
		if got, _, _ := strings.Cut(rest, " to "); got != want {
			t.Errorf("%s: got %q, want %q", rules, got, want)
		}
	}
}

func TestRemovingASetEndsItsResharding(t *testing.T) {
	for at, parts := 0, 0; at <= parts; at++ { // interrupt the removal after each of its parts
		w := &world{t: t}
		w.install(layout, nil)
		w.record.Begin(Step{Action: Reshard, Instances: w.instancesOf("events")}, w.spec.Serial)
		g := w.goal(strings.Replace(layout, "events:", "#", 1))
		g.Force, parts = true, 0
		w.run(g, func() bool { parts++; return parts == at })
		w.checkReached(g)
	}
}

// Otherwise a restart of another host could leave the shard with one copy.
func TestHostJoinsAHalfFormedShard(t *testing.T) {
	w := &world{t: t}
	w.install(layout, nil)
	shards := w.instancesOf("events")
	w.record.Begin(Step{Action: Form, Instances: shards}, w.spec.Serial)
	w.sets[shards[0]].master = "db1"
	delete(w.sets[shards[0]].joined, "db3")
	g := w.goal(layout)
	if steps := runnable(g, w.observe(g), Join); len(steps) != 1 || steps[0].Host != "db3" {
		t.Errorf("joins: %v", steps)
	}
}
