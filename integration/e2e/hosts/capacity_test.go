package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/reference/placement"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// checkProcesses verifies how many servers each of the hosts has, and whether it has a sentinel. A copy that has moved
// leaves neither a unit nor a configuration.
func checkProcesses(f *hosts.Fleet, servers int, sentinel bool, names ...string) {
	f.T.Helper()
	for _, name := range names {
		units, confs := f.Units(name), strings.Fields(f.Run("find hosts/"+name+"/var/lib/vedette/ -name server.conf"))
		if slices.Contains(units, "vedette-sentinel") != sentinel || len(units) != servers+bit.Of(sentinel) || len(confs) != servers {
			f.T.Fatalf("%s has the units %v and the servers %v, want %d", name, units, confs, servers)
		}
	}
}

func bootSized(t *testing.T, memory int64, text string, names ...string) *hosts.Fleet {
	hosts.Need(t)
	harness.Alone(t)
	f := hosts.New(t)
	f.Boot("app1")
	f.HostMemory = memory
	f.Boot(names...)
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(strings.ReplaceAll(text, "$SHARE", f.Share)), 0o644))
	applied(f, "vedette apply --yes")
	return f
}

const (
	threeHosts = "db1@a, db2@b, db3@c"
	sixHosts   = threeHosts + ", db4@a, db5@b, db6@c"
)

// A host in a third zone takes a sentinel, and a copy of a replica set and of each shard. In the full tier, the
// others then take the copies of one that has died.
func TestCopiesMove(t *testing.T) {
	f := bootSized(t, 2<<30, `hosts: [db1@a, db2@a, db3@b]
sentinels: 3
applications: [app1]
sets:
  orders: {copies: 3}
  events: {shards: 2, copies: 3, port: 6382}
`, "db1", "db2", "db3", "db4")
	_, events := manualSets()
	apps := []*hosts.Application{f.StartApplication("app1"), f.StartApplicationOf("app1", events)}
	f.Run("for host in db1 db2; do echo rescued > hosts/$host/var/lib/vedette/dump.rdb.alone-20270101-000000; done")
	edit(f, "db3@b]", "db3@b, db4@c]")
	applied(f, strings.TrimSpace(harness.CodeOf(t, "how-to/capacity.md", "Adding hosts", "sh")[0])+" --yes", "db4: add a copy of orders", "delete its copy of orders", "remove its sentinel", "will be copied between the hosts")
	checkProcesses(f, 3, true, "db3", "db4")
	harness.Equal(t, len(f.Units("db1"))+len(f.Units("db2")), 4)
	f.Run("find hosts/db[12]/var/lib/vedette*/ -maxdepth 3 -ls")
	f.AwaitOutput("for name in '*.manifest' '*.alone-*' 'discarded.*' 'events-*'; do find hosts/db[12]/var/lib/vedette/ -name $name | wc -l; done", "3 2 0 2")
	if tier.Includes(t, tier.Full) {
		f.PowerOff("db3")
		edit(f, "db3@b, ", "")
		applied(f, "vedette apply --yes", "add a sentinel")
		checkProcesses(f, 3, true, "db1", "db2", "db4")
		f.Run(`grep '"format": 3' vedette-deploy/deployment.json`)
	}
	for _, app := range apps {
		app.Verify()
	}
}

// The example of docs/how-to/capacity.md: four shards spread from three hosts to six.
func TestCapacityPage(t *testing.T) {
	tier.Need(t, tier.Full)
	f := bootSized(t, 2<<30, "hosts: ["+threeHosts+`]
sentinels: 3
applications: [app1]
sets:
  events: {shards: 4, copies: 3}
`, "db1", "db2", "db3", "db4", "db5", "db6")
	data := &dataset{set: hosts.Set{Addr: hosts.LocalProxy, Sharded: true}}
	f.Check(data.resize(f, 40<<20))
	edit(f, threeHosts, sixHosts)
	apply := confirmed([]string{harness.CodeOf(t, "how-to/capacity.md", "Adding hosts", "sh")[0]})
	f.Record("capacity-apply", converged(f, transcript.Echo(apply), "will be copied between the hosts"))
	f.Record("capacity-limit", f.Run(transcript.Echo("vedette config get maxmemory --master events")))
	checkProcesses(f, 2, false, "db4", "db5", "db6")
	data.check(f)
}

// Six hosts hold 1.6 times what one of them can, under a cluster client with default settings.
func TestCapacityGrowsWithTheHosts(t *testing.T) {
	tier.Need(t, tier.Full)
	const memory = 2 << 30
	oneHost := placement.Host{Memory: memory}.MemoryRoom(1)
	f := bootSized(t, memory, "hosts: ["+threeHosts+`]
sentinels: 3
applications: [app1]
sets:
  events: {shards: 4, copies: 3, backup: {host: app1, to: $SHARE/events}}
`, "db1", "db2", "db3", "db4", "db5", "db6", "db7")
	data := &dataset{set: hosts.Set{Addr: hosts.LocalProxy, Sharded: true}}
	app := f.StartApplicationOf("app1", data.set)
	step := func(name string, do func(*hosts.Fleet)) {
		f.Step(name, func(t *testing.T, f *hosts.Fleet) {
			do(f)
			data.check(f)
			app.AwaitProgress()
			t.Logf("%d MB; the longest pause so far is %v", data.keys*valueBytes>>20, app.LongestPause())
		})
	}
	step("fill three hosts", func(f *hosts.Fleet) { f.Check(data.resize(f, oneHost/2)) })
	step("grow to six, with interruptions", func(f *hosts.Fleet) {
		edit(f, threeHosts, sixHosts)
		f.Run(killedAt("add a copy", "1"), killedAt("delete its copy", "1"))
		appliedUnderLoad(f)
		checkProcesses(f, 2, true, "db1", "db2", "db3")
		checkProcesses(f, 2, false, "db4", "db5", "db6")
	})
	step("fill six hosts", func(f *hosts.Fleet) {
		f.Check(data.resize(f, oneHost*16/10))
		f.AwaitOutput("vedette status | grep -A2 Capacity", "its copies would not fit")
	})
	step("replace a lost host", func(f *hosts.Fleet) {
		f.PowerOff("db2")
		f.AwaitOutput("vedette status | tee status.txt", "Capacity: if db2 is lost, replace it")
		f.Run("cat status.txt")
		edit(f, "db2@b, ", "")
		f.Fails("vedette apply --yes", "would not fit on db5")
		edit(f, "db6@c", "db6@c, db7@b")
		appliedUnderLoad(f)
	})
	app.Verify()
	recoverFromBackups(f, data, memory)
	app = f.StartApplicationOf("app1", data.set)
	step("lose a host permanently", func(f *hosts.Fleet) {
		f.Check(data.resize(f, oneHost/3))
		f.PowerOff("db4")
		f.AwaitOutput("vedette status | tee status.txt", "Capacity: if db4 is lost, delete its line")
		f.Run("cat status.txt; grep -q 'The host db4 is unreachable' status.txt")
		edit(f, "db4@a, ", "")
		appliedUnderLoad(f)
	})
	step("shrink to three", func(f *hosts.Fleet) {
		edit(f, "db5@b, db6@c, ", "")
		appliedUnderLoad(f)
		checkProcesses(f, 4, true, "db1", "db3", "db7")
		harness.Equal(f.T, len(f.Units("db5"))+len(f.Units("db6")), 0)
		f.Run("ls hosts/db5/var/lib/vedette/sets/*/appendonlydir")
	})
	app.Verify()
}

// recoverFromBackups restores and rebuilds the set events, which has more data than the memory of a host.
func recoverFromBackups(f *hosts.Fleet, data *dataset, memory int64) {
	f.Step("verify, drill and restore", func(_ *testing.T, f *hosts.Fleet) {
		const key = " --identity vedette-deploy/secrets/backup.key"
		f.Run("vedette backup create $SHARE/once --master events")
		runWithin(f, memory, "vedette backup verify $SHARE/once")
		runWithin(f, memory, "vedette drill run restore $SHARE/events"+key)
		f.Run(cliOf(data.set) + " del data:1")
		runWithin(f, memory, "vedette restore $SHARE/once --master events --yes")
		data.check(f)
	})
	f.Step("rebuild", func(_ *testing.T, f *hosts.Fleet) {
		f.Run(cliOf(data.set) + " set last written")
		awaitBackedUp(f, "$SHARE/events", "last", "written")
		f.Destroy("db1", "db3", "db4", "db5", "db6", "db7")
		runWithin(f, memory, "vedette init --rebuild")
		appliedUnderLoad(f)
		data.check(f)
	})
}

// appliedUnderLoad is like applied, but allows the forecasts that a fast fill causes, since all hosts share one disk.
func appliedUnderLoad(f *hosts.Fleet) {
	f.T.Helper()
	converged(f, "vedette apply --yes")
	f.Eventually(func() error {
		out, _ := f.Try("vedette status --json")
		var p admin.Snapshot
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&p); err != nil || len(p.Masters) == 0 {
			return fmt.Errorf("%v: %s", err, out)
		}
		for _, w := range p.Warnings {
			if w.Health > admin.Healthy && !w.CountsRecentEvents() && !w.Is(diagnosis.KindDiskSoon, diagnosis.KindMemorySoon) {
				return errors.New(w.Text)
			}
		}
		return nil
	})
}

// killedAt returns a script that kills vedette apply some seconds after it has begun a step.
func killedAt(step, seconds string) string {
	return `vedette apply --yes > run.txt 2>&1 & run=$!
		until grep -q '^\[.*` + step + `' run.txt; do kill -0 $run || { cat run.txt; exit 1; }; sleep 0.05; done
		sleep ` + seconds + `; kill -9 $run; wait; cat run.txt`
}

// runWithin runs a script on the workstation, in which no process may use more than half of a host's memory.
func runWithin(f *hosts.Fleet, memory int64, script string) {
	f.T.Helper()
	command := f.Command(script)
	out, err := command.CombinedOutput()
	if err != nil {
		f.T.Fatalf("%s: %v\n%s", script, err, out)
	}
	peak := command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss << 10
	f.T.Logf("$ %s # PEAK %d MB\n%s", script, peak>>20, out)
	if peak > memory/2 {
		f.T.Error("it needs too much memory")
	}
}
