package plan

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

const (
	threeHosts = "db1@a, db2@b, db3@c"
	sixHosts   = threeHosts + ", db4@a, db5@b, db6@c"
	placed     = `hosts: [` + sixHosts + `]
sentinels: 3
binary: 0.4.0
applications: [app1]
sets:
  events: {shards: 4, copies: 3}
  pages: {kind: cache, copies: 2}
`
)

func placementScenarios() []scenario {
	change := func(name string, from, to []string, prepare func(*world, *Goal)) scenario {
		return scenario{"installed sets: " + name, example, strings.NewReplacer(from...).Replace(placed), func(w *world, g *Goal) {
			w.install(strings.NewReplacer(from...).Replace(placed), nil)
			w.used = map[string]int64{"events": 200 << 20, "pages": 100 << 20}
			*g = *w.goal(strings.NewReplacer(to...).Replace(placed))
			if prepare != nil {
				prepare(w, g)
			}
		}}
	}
	idle := func(w *world, g *Goal) {
		g.File.Set.Copies = 3
		g.Software = software("0.4.0")
		for _, m := range w.machines {
			m.Version = "0.4.0"
		}
	}
	small, withoutOne := []string{sixHosts, threeHosts}, []string{"db2@b, ", ""}
	return []scenario{
		{"install on six hosts", example, placed, nil},
		{"a host that nothing needs", "db3]", "db3, db4]\nsentinels: 3", idle},
		{"it leaves again", "", "", func(w *world, _ *Goal) {
			g := w.goal(strings.Replace(example, "db3]", "db3, db4]\nsentinels: 3", 1))
			idle(w, g)
			w.run(g, nil)
		}},
		change("three hosts become six", small, nil, nil),
		change("six hosts become three", nil, small, nil),
		change("a lost host is replaced", nil, []string{"db2", "db7"}, func(w *world, _ *Goal) { w.lose("db2") }),
		change("a lost host is deleted", nil, withoutOne, func(w *world, _ *Goal) { w.lose("db2") }),
		change("its copies do not fit", nil, withoutOne, func(w *world, _ *Goal) { w.lose("db2"); w.used["events"] = 1300 << 20 }),
		change("copies wait for a host that is down", small, nil, func(w *world, _ *Goal) { w.lose("db2") }),
		change("five sentinels", nil, []string{"sentinels: 3", "sentinels: 5"}, nil),
		change("three sentinels again", []string{"sentinels: 3", "sentinels: 5"}, nil, nil),
		change("roll back with a placement", nil, []string{"0.4.0", "0.3.0"}, nil),
	}
}

// checkPlaced verifies the rules of a placement on equal hosts in equal zones, without the planner's help.
func (w *world) checkPlaced(g *Goal, zones int) {
	zoneOf, servers := map[string]string{}, map[string]int{}
	for _, h := range g.File.Hosts {
		zoneOf[h.Name], servers[h.Name] = h.Zone, 0
	}
	checkSpread := func(name string, hosts []string, want int) {
		inZone := map[string]int{}
		for _, host := range hosts {
			inZone[zoneOf[host]]++
		}
		if len(hosts) != want || slices.Max(slices.Collect(maps.Values(inZone))) > (want+zones-1)/zones {
			w.t.Fatalf("%s is on %v, want %d copies", name, hosts, want)
		}
	}
	checkSpread("a sentinel", w.running(bundle.Sentinel), g.File.Sentinels)
	for _, i := range w.spec.Instances() {
		set, _ := g.File.Named(i.Set)
		checkSpread(i.Monitored(), w.copies(i), set.Copies)
		for _, host := range w.copies(i) {
			servers[host]++
		}
	}
	if counts := slices.Collect(maps.Values(servers)); len(g.File.Hosts)%zones == 0 && slices.Max(counts)-slices.Min(counts) > 1 {
		w.t.Fatalf("the hosts have %v servers", servers)
	}
}

// keepCopies makes the world fail if a set ever has fewer copies, or spans fewer zones, than both now and in the file.
func (w *world) keepCopies(g *Goal) {
	zonesOf := func(hosts []string) int {
		zones := map[string]bool{}
		for _, host := range hosts {
			zones[w.host(host).zone] = true
		}
		return len(zones)
	}
	type floor struct{ copies, zones int }
	floors := map[bundle.Instance]floor{}
	for i := range w.sets {
		if set, stays := g.File.Named(i.Set); stays && i.Shard <= set.Shards {
			floors[i] = floor{min(len(w.copies(i)), set.Copies), min(zonesOf(w.copies(i)), set.Copies)}
		}
	}
	w.invariant = func(step Step) {
		for i, f := range floors {
			if hosts := w.copies(i); len(hosts) < f.copies || zonesOf(hosts) < f.zones {
				w.t.Fatalf("%v leaves %s on %v, below %+v", step, i.Monitored(), hosts, f)
			}
		}
	}
}

// fleet generates the files of a deployment whose hosts come and go.
type fleet struct {
	t     *rapid.T
	zones int
	hosts []string
	named int
}

func (f *fleet) add(zone int) {
	f.named++
	f.hosts = append(f.hosts, fmt.Sprintf("h%d@z%d", f.named, zone))
}

func (f *fleet) resize(perZone int) {
	f.hosts = slices.Clone(f.hosts)
	for zone := range f.zones {
		inZone := func() []string {
			return slices.DeleteFunc(slices.Clone(f.hosts), func(h string) bool { return !strings.HasSuffix(h, fmt.Sprint("@z", zone)) })
		}
		for len(inZone()) < perZone {
			f.add(zone)
		}
		for len(inZone()) > perZone {
			gone := rapid.SampledFrom(inZone()).Draw(f.t, "removed")
			f.hosts = slices.DeleteFunc(f.hosts, func(h string) bool { return h == gone })
		}
	}
}

func (f *fleet) file(shards int) string {
	draw := func(low, high int) int { return rapid.IntRange(low, min(high, len(f.hosts))).Draw(f.t, "count") }
	cache := ""
	if rapid.Bool().Draw(f.t, "cache") {
		cache = fmt.Sprintf(", b: {kind: cache, copies: %d}", draw(2, 3))
	}
	return fmt.Sprintf("hosts: [%s]\nsentinels: %d\nbinary: 0.4.0\nsets: {a: {shards: %d, copies: %d}%s}", strings.Join(f.hosts, ", "), draw(3, 5), shards, draw(3, 4), cache)
}

// Hosts come, go and die while the numbers of copies, sentinels and shards change. Runs are interrupted, and
// some are then abandoned for another file, perhaps after either host of a move has died.
func TestGeneratedPlacementsConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := &fleet{t: t, zones: rapid.SampledFrom([]int{1, 3}).Draw(t, "zones")}
		w := &world{t: t}
		sometimes := func() bool { return rapid.IntRange(0, 7).Draw(t, "chance") == 7 }
		next := func() string {
			f.resize(rapid.IntRange(3/f.zones, 6/f.zones).Draw(t, "size"))
			return f.file(rapid.SampledFrom([]int{1, 2, 4}).Draw(t, "shards"))
		}
		w.install(next(), sometimes)
		for range 2 {
			if w.abandoned = rapid.Bool().Draw(t, "abandoned"); w.abandoned {
				g := w.goal(next())
				w.keepCopies(g)
				t.Logf("abandoned %q", w.run(g, sometimes))
				w.abandoned = false
				if len(w.spec.Leaving) > 0 { // they cannot return before they are gone
					w.run(g, nil)
				}
			}
			if victim := rapid.IntRange(0, 3*len(f.hosts)).Draw(t, "victim"); victim < len(f.hosts) && w.canLose(f.hosts[victim]) {
				name, zone, _ := strings.Cut(f.hosts[victim], "@")
				w.lose(name)
				f.hosts = slices.Delete(slices.Clone(f.hosts), victim, victim+1)
				f.add(int(zone[1] - '0'))
			}
			g := w.goal(next())
			if p := Make(g, w.observe(g)); strings.Contains(fmt.Sprint(p.Refusals), "none of the hosts") {
				t.Skip()
			}
			w.keepCopies(g)
			t.Logf("%q", w.run(g, sometimes))
			w.checkReached(g)
			w.checkPlaced(g, f.zones)
		}
	})
}

// canLose reports whether the sentinels keep their quorum without a host, and every set two copies.
func (w *world) canLose(host string) bool {
	name, _, _ := strings.Cut(host, "@")
	for i := range w.sets {
		if slices.Contains(w.copies(i), name) && len(w.copies(i)) < 3 {
			return false
		}
	}
	left := len(w.running(bundle.Sentinel)) - bit.Of(w.runs(name, bundle.Sentinel))
	return 2*left > len(w.listed)+1-len(w.listed)%2 && fmt.Sprint(left) >= w.values[quorum]
}

// Deployments of up to 100 shards double their hosts to up to 30, and then lose one.
func TestLargeDeploymentsKeepTheRules(t *testing.T) {
	type size struct{ shards, hosts int }
	sizes := []size{{12, 12}}
	if tier.Includes(t, tier.Full) {
		sizes = append(sizes, size{100, 30})
		for rng := rand.New(rand.NewPCG(1, 0)); len(sizes) < 8; {
			sizes = append(sizes, size{1 + rng.IntN(100), 6 * (1 + rng.IntN(5))})
		}
	}
	for _, s := range sizes {
		t.Run(fmt.Sprint(s.shards, " shards on ", s.hosts, " hosts"), func(t *testing.T) { doubleAndLose(t, s.shards, s.hosts) })
	}
}

func doubleAndLose(t *testing.T, shards, hosts int) {
	file := func(hosts int) string {
		var list []string
		for n := range hosts {
			list = append(list, fmt.Sprintf("h%d@z%d", n, n%3))
		}
		return fmt.Sprintf("hosts: [%s]\nsentinels: 3\nbinary: 0.4.0\nsets: {a: {shards: %d, copies: 3}}", strings.Join(list, ", "), shards)
	}
	w := &world{t: t, slots: shards}
	w.goal(file(hosts / 2))
	for n := range hosts {
		w.host(fmt.Sprint("h", n)).Memory = 64 << 30
	}
	w.install(file(hosts/2), nil)
	apply := func(text string, maxCopies int) {
		g := w.goal(text)
		w.keepCopies(g)
		steps := w.run(g, nil)
		w.checkReached(g)
		w.checkPlaced(g, 3)
		if copies := slices.DeleteFunc(steps, func(s Step) bool { return s.Action != AddCopy || s.Set == "" }); len(copies) > maxCopies {
			t.Errorf("%d copies have moved, want at most %d", len(copies), maxCopies)
		}
	}
	apply(file(hosts), 3*shards/2)
	lost := len(w.spec.InstancesOn("h0"))
	w.lose("h0")
	apply(strings.Replace(file(hosts), "h0@z0, ", "", 1), lost)
}

// The first copy of a new host is installed, but the sentinels do not list it before it has started.
func TestInterruptedCopyIsNoFormerMember(t *testing.T) {
	w := &world{t: t}
	w.install(strings.Replace(placed, sixHosts, threeHosts, 1), nil)
	g := w.goal(placed)
	w.abandoned = true
	w.run(g, func() bool { return w.host("db4").Configured })
	if resets := runnable(g, w.observe(g), Reset); len(resets) > 0 || w.record.Moving.Host != "db4" {
		t.Errorf("%v, while %v moves", resets, w.record.Moving)
	}
}

func TestInterruptedMoveEndsWithItsSet(t *testing.T) {
	w := &world{t: t}
	w.install(placed, nil)
	w.record.Moving = Move{"server-pages", w.spec.HostsOf("server-pages")[0]}
	for _, step := range w.run(w.goal(strings.Replace(placed, "pages:", "#", 1)), nil) {
		if step.Process == "server-pages" {
			t.Error(step)
		}
	}
}

func TestGrowingDataMovesNoCopy(t *testing.T) {
	w := &world{t: t}
	w.install(placed, nil)
	w.used = map[string]int64{"pages": 4 << 30}
	w.host("db1").Disk /= 1000
	g := w.goal(placed)
	if p := Make(g, w.observe(g)); len(p.Steps) > 0 {
		t.Error(p.Steps)
	}
}

// A file from vedette init has the keys, which must not rule out a rollback.
func TestCountsOfAllHostsNeedNoPlacement(t *testing.T) {
	w := &world{t: t}
	file := strings.NewReplacer(sixHosts, threeHosts, "copies: 2", "copies: 3").Replace(placed)
	w.install(file, nil)
	for _, text := range []string{strings.Replace(file, "db3", "db4", 1), placed, file} {
		g := w.goal(text)
		w.run(g, nil)
		w.checkReached(g)
		if (w.spec.Placement != nil) != (text == placed) {
			t.Errorf("the placement is %+v after\n%s", w.spec.Placement, text)
		}
	}
}

func TestZoneRulesShapeThePlacement(t *testing.T) {
	const hosts = "hosts: [e1@e, e2@e, e3@e, e4@e, w1@w, w2@w, x1@x]\nsentinels: 4\nbinary: 0.4.0\n"
	for setting, want := range map[string]string{"distant-zones: 'w,x'": "eeewwx", "only-zones: e": "eew", "exclude-zones: x": "ewx"} {
		spec := (&world{t: t}).goal(hosts + "sets: {a: {copies: 3, settings: {" + setting + "}}}").File.Spec()
		zones := ""
		for _, host := range slices.Sorted(slices.Values(spec.HostsOf("server"))) {
			zones += host[:1]
		}
		if master := spec.InitialMaster(spec.FirstInstance()); master[0] != 'e' || zones != want {
			t.Errorf("with %s, the copies are in %s, and the master is %s", setting, zones, master)
		}
	}
}

func TestMisspelledZoneGetsNote(t *testing.T) {
	for added, want := range map[string]bool{"db4@a, db5@bb, db6@c": true, "db4@a, db5@b, db6@c": false, "db4@d, db5@d": false, "db4@d": false} {
		w := &world{t: t}
		w.install(strings.Replace(placed, sixHosts, threeHosts, 1), nil)
		g := w.goal(strings.Replace(placed, sixHosts, threeHosts+", "+added, 1))
		if notes := Make(g, w.observe(g)).Notes; strings.Contains(fmt.Sprint(notes), "only host of the new zone") != want {
			t.Errorf("adding %s gives the notes %q", added, notes)
		}
	}
}

func TestGrowthWithoutCapacityGetsNote(t *testing.T) {
	file := func(hosts, shards int) string {
		names := []string{"db1", "db2", "db3", "db4", "db5", "db6"}[:hosts]
		return fmt.Sprintf("hosts: [%s]\nsentinels: 3\nbinary: 0.4.0\nsets: {events: {shards: %d, copies: 3}}\n", strings.Join(names, ", "), shards)
	}
	for _, tc := range []struct {
		from, to string
		want     bool
	}{
		{file(3, 2), file(4, 2), true},
		{file(3, 2), file(5, 2), true},
		{file(3, 2), file(6, 2), false},
		{file(3, 2), file(5, 5), false},
		{file(3, 4), file(4, 4), false},
		{file(5, 2), file(4, 2), false},
		{file(3, 2), strings.Replace(file(3, 2), "db2", "db7", 1), false},
	} {
		w := &world{t: t}
		w.install(tc.from, nil)
		g := w.goal(tc.to)
		if notes := Make(g, w.observe(g)).Notes; strings.Contains(fmt.Sprint(notes), "limit does not rise") != tc.want {
			t.Errorf("from\n%sto\n%sthe notes are %q", tc.from, tc.to, notes)
		}
	}
}
