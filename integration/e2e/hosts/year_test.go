package hosts

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// revision is one commit of vedette.yaml.
type revision struct {
	hosts         []string
	version       string
	settings      map[string]string // of the set orders
	user          string            // the rules of the user reports, if it exists
	shards        int
	metrics       int
	dataDirectory string
}

// yearSettings has, for each setting, what a fresh installation shows, and then the values that a file may have.
func yearSettings() map[string][]string {
	return map[string][]string{
		"timeout": {"0", "300", "600"}, "appendfsync": {"always", "everysec"}, "maxmemory-policy": {"noeviction", "volatile-lru"},
		"databases": {"16", "32"}, "slowlog-max-len": {"128", "256"}, "failover-timeout": {"60000", "50000"},
	}
}

func (r revision) text() string {
	var settings []string
	for _, name := range slices.Sorted(maps.Keys(r.settings)) {
		settings = append(settings, name+": "+r.settings[name])
	}
	text := fmt.Sprintf("hosts: [%s]\nsentinels: 3\napplications: [app1]\nbinary: ../../vedette-%s\n", strings.Join(r.hosts, ", "), r.version)
	if r.dataDirectory != "" {
		text += "data-directory: " + r.dataDirectory + "\n"
	}
	text += "sets:\n  orders:\n    copies: 3\n    backup: {host: app1, to: /var/backups/orders}\n    settings: {" + strings.Join(settings, ", ") + "}\n"
	if r.user != "" {
		text += "    users: {reports: " + r.user + "}\n"
	}
	if r.metrics != 0 {
		text += fmt.Sprintf("    metrics-port: %d\n", r.metrics)
	}
	return text + fmt.Sprintf("  pages: {kind: cache, copies: 3, port: 6381, server-port: 16381}\n  events: {shards: %d, copies: 3, port: 6382, server-port: 17000}\n", r.shards)
}

// year is a deployment on three or all of four machines, whose operators take turns.
type year struct {
	team
	rng     *rand.Rand
	history []revision
	off     string // the machine that has no power, if any
	turn    int
}

// applyCommand gives up before the test does, so that it says why.
const applyCommand = "vedette apply --yes --wait 90s"

func yearMachines() []string { return []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"} }

// A year of a team's work, under clients with default settings. CI has only short steps.
func TestYear(t *testing.T) {
	hosts.Need(t)
	if !tier.Includes(t, tier.Full) {
		runYear(t, 1, 6, []string{"edit", "edit again", "revert"})
		return
	}
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed+1), func(t *testing.T) { runYear(t, seed+1, 300, make([]string, 30)) })
	}
	t.Run("growing", func(t *testing.T) {
		runYear(t, 4, 30, []string{"grow", "edit everything", "rotate", "a host dies and returns", "revert", "lose a host permanently", "grow", "shrink", "upgrade or roll back"})
	})
}

// runYear takes the named steps, and a random one for each empty name.
func runYear(t *testing.T, seed uint64, megabytes int, steps []string) {
	old := harness.BuildRelease(t, harness.LatestRelease)
	harness.Alone(t)
	y := &year{team: newTeam(t, yearMachines()...), rng: rand.New(rand.NewPCG(seed, 0))}
	// A change of version restarts up to twenty processes, one at a time. applyCommand limits each of its waits.
	y.ScriptTimeout = 10 * harness.WaitTimeout
	y.Run("ln -s "+old+" vedette-0.3.0", "ln -s bin/vedette vedette-0.4.0")
	y.apply(revision{hosts: yearMachines()[:3], version: "0.4.0", shards: 2})
	pages, events := manualSets()
	orders := hosts.Set{Addr: hosts.LocalProxy}
	data := []*dataset{{set: orders}, {set: events}, {set: pages}}
	for _, d := range data {
		y.Check(d.resize(y.Fleet, int64(megabytes/3*1e6)))
	}
	applications := []*hosts.Application{y.StartApplicationOf("app1", orders), y.StartApplicationOf("app1", events)}
	kinds := y.kindsOfStep()
	for i, name := range steps {
		if name == "" {
			name = pickOne(y.rng, slices.Sorted(maps.Keys(kinds))...)
		}
		step := kinds[name]
		if step == nil {
			step = y.stepsOfGrowth()[name]
		}
		y.Step(fmt.Sprint(i+1, " ", name), func(*testing.T, *hosts.Fleet) {
			step()
			y.check()
			for _, app := range applications {
				app.AwaitProgress()
			}
		})
	}
	for _, app := range applications {
		app.Verify()
	}
	for _, d := range data[:2] { // a cache may have restarted empty
		d.check(y.Fleet)
	}
}

func pickOne[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

func (y *year) kindsOfStep() map[string]func() {
	return map[string]func(){
		"edit":                  func() { y.apply(y.edited()) },
		"edit again":            func() { y.apply(y.edited()) },
		"revert":                func() { y.apply(y.history[max(len(y.history)-2, 0)]) },
		"go far back":           func() { y.apply(pickOne(y.rng, y.history...)) },
		"upgrade or roll back":  func() { y.apply(y.otherVersion()) },
		"rotate":                y.rotate,
		"interrupted run":       y.interrupt,
		"replace a dead master": y.replaceMaster,
		"a host dies and returns": func() {
			name := pickOne(y.rng, y.current().hosts...)
			y.PowerOff(name)
			y.awaitMasters(name)
			y.PowerOn(name)
			y.apply(y.current())
		},
	}
}

// stepsOfGrowth are never chosen at random, because the previous release cannot run on more hosts than copies.
func (y *year) stepsOfGrowth() map[string]func() {
	withHosts := func(names []string) revision {
		r := y.current()
		r.hosts = names
		return r
	}
	return map[string]func(){
		"grow":   func() { y.apply(withHosts(yearMachines())) },
		"shrink": func() { y.apply(withHosts(yearMachines()[1:])) },
		"edit everything": func() {
			r := y.edited()
			r.settings["databases"], r.shards, r.metrics, r.dataDirectory = "32", 3, 9379, "/var/data/a"
			y.apply(r)
		},
		"lose a host permanently": y.replaceMaster,
	}
}

func (y *year) current() revision { return y.history[len(y.history)-1] }

// operator returns a script for the next operator. bob always has a fresh checkout.
func (y *year) operator(script string) string {
	if y.turn++; y.turn%2 == 0 {
		return fresh("bob", script)
	}
	return as("alice", script)
}

// push commits r, and powers on the machines that it lists.
func (y *year) push(r revision) {
	if slices.Contains(r.hosts, y.off) {
		y.PowerOn(y.off)
		y.off = ""
	}
	y.history = append(y.history, r)
	y.commit(y.header("alice", "bob") + r.text())
	y.T.Log(r.text())
}

func (y *year) apply(r revision) {
	y.push(r)
	y.Run(y.operator(applyCommand))
}

func (y *year) edited() revision {
	r := y.current()
	settings := map[string]string{}
	maps.Copy(settings, r.settings)
	for range 2 {
		name := pickOne(y.rng, slices.Sorted(maps.Keys(yearSettings()))...)
		if _, given := settings[name]; given {
			delete(settings, name)
		} else {
			settings[name] = pickOne(y.rng, yearSettings()[name][1:]...)
		}
	}
	r.settings, r.user = settings, pickOne(y.rng, "", "+get ~*", "+@read ~*")
	switch y.rng.IntN(8) {
	case 0:
		r.shards = 3 - r.shards
	case 1:
		r.dataDirectory = pickOne(y.rng, "", "/var/data/a", "/var/data/b")
	case 2, 3:
		r.metrics = pickOne(y.rng, 0, 9379, 9479)
	}
	return r
}

func (y *year) otherVersion() revision {
	r := y.current()
	r.version = map[string]string{"0.3.0": "0.4.0", "0.4.0": "0.3.0"}[r.version]
	return r
}

// rotate has one operator begin a rotation, and the other finish it.
func (y *year) rotate() {
	kind := pickOne(y.rng, "admin", "internal", "ca", "backup")
	y.Run(y.operator(applyCommand + " --rotate " + kind))
	if kind != "backup" {
		y.Run(y.operator(applyCommand + " --finish --rotate " + kind))
	}
}

// interrupt kills a run within one of its steps. The other operator then completes that commit, or reverts it.
func (y *year) interrupt() {
	before := y.current()
	y.push(pickOne(y.rng, y.edited, y.otherVersion)())
	y.Run(y.operator(fmt.Sprintf(`vedette apply --yes > ../run.txt 2>&1 & run=$!
		while kill -0 $run 2>/dev/null && ! grep -q '^\[%d/' ../run.txt; do sleep 0.05; done
		sleep 0.%d; kill -9 $run 2>/dev/null || true; wait; cat ../run.txt`, 1+y.rng.IntN(9), y.rng.IntN(10))))
	y.apply(pickOne(y.rng, y.current(), before))
}

func (y *year) replaceMaster() {
	r := y.current()
	dead := strings.Fields(y.Run(hosts.On(y.Hosts()[0], "vedette cli -e -p 26379 sentinel get-master-addr-by-name orders")))[0]
	y.PowerOff(dead)
	y.awaitMasters(dead)
	r.hosts = slices.DeleteFunc(yearMachines(), func(name string) bool { return name == dead })
	y.push(r)
	y.off = dead
	y.Run(y.operator(applyCommand))
}

// awaitMasters waits until no master is on a dead host.
func (y *year) awaitMasters(dead string) {
	y.AwaitOutput(hosts.On(y.Hosts()[0], "vedette cli -e -p 26379 sentinel masters | grep -A1 -x ip | grep -cx "+dead+" | sed 's/^/masters: /'"), "masters: 0")
}

// runningReleases prints the release of each process. A build from a repository appends its commit with a plus sign.
const runningReleases = `for pid in $(pidof vedette); do /proc/$pid/exe version; done | cut -d ' ' -f 2 | cut -d + -f 1`

// check compares the machines with the last commit. It asks their processes and their kernel, but not apply.
func (y *year) check() {
	r, copies := y.current(), map[string]int{}
	for _, name := range yearMachines() {
		script, want := `echo "running $(`+runningReleases+` | uniq -c)"`, []string{"running"}
		if slices.Contains(r.hosts, name) {
			script, want = r.memberFacts(script, y.Units(name))
			for _, unit := range y.Units(name) {
				copies[unit]++
			}
		} else if name == y.off {
			continue
		}
		y.AwaitOutput("echo begin; "+hosts.On(name, script)+"; echo end", "begin "+strings.Join(strings.Fields(strings.Join(want, " ")), " ")+" end")
	}
	if len(copies) != 3+r.shards || slices.ContainsFunc(slices.Collect(maps.Values(copies)), func(n int) bool { return n != 3 }) {
		y.T.Fatalf("the members have the units %v", copies)
	}
	y.AwaitOutput(hosts.On("app1", runningReleases+" | xargs echo versions"), "versions "+r.version+" "+r.version)
	y.Run(y.operator("vedette apply --dry-run | tee /dev/stderr | grep -x 'Nothing to change.'"))
	y.turn--
}

// memberFacts returns a script that follows first, and what both print on a member with the units.
func (r revision) memberFacts(first string, units []string) (script string, want []string) {
	script, want = first, []string{fmt.Sprint("running ", len(units), " ", r.version)}
	const server, sentinel = "vedette-server", "vedette-sentinel"
	add := func(unit, command string, output ...any) {
		if slices.Contains(units, unit) {
			script, want = script+"\n"+command, append(want, fmt.Sprintln(output...))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(yearSettings())) {
		unit, command := server, "vedette cli -e -p 6379 config get "+name
		if name == "failover-timeout" {
			unit, command = sentinel, "vedette cli -e -p 26379 sentinel master orders | grep -A1 -x "+name
		}
		add(unit, command, name, cmp.Or(r.settings[name], yearSettings()[name][0]))
	}
	add(server, "vedette cli -e -p 6379 config get http-port", "http-port", r.metrics)
	add(server, "echo user $(vedette cli -e -p 6379 acl list | grep '^user reports ' | grep -Eo '[+][^ ]+') .", "user", strings.TrimSuffix(r.user, " ~*"), ".")
	add(server, "echo data $(for dir in /var/data/*; do [ ! $dir/server.conf -ef /var/lib/vedette/server.conf ] || echo $dir; done) .", "data", r.dataDirectory, ".")
	add(sentinel, "echo voters $(vedette cli -e -p 26379 sentinel raft-status | grep -A1 -x voter | grep -cx yes)", "voters", 3)
	add(sentinel, "echo replicas $(vedette cli -e -p 26379 sentinel masters | grep -A1 -x num-slaves | grep -cx 2)", "replicas", 2+r.shards)
	add(sentinel, "echo safe $(vedette cli -e -p 26379 sentinel masters | grep -cx safe)", "safe", 1+r.shards)
	add(server+"-events-1", "echo nodes $(vedette cli -e -p 17001 cluster nodes | grep -vc fail) $(vedette cli -e -p 17001 cluster nodes | grep -c .)", "nodes", 3*r.shards, 3*r.shards)
	return script, want
}
