package migrate_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// writer appends unique numbers to lists, on whichever server of either side accepts them.
type writer struct {
	mu    sync.Mutex
	acked map[string]bool // by value; true if the target acknowledged it
	turns []bool          // the sides that acknowledged, without repetitions
}

func startWriter(t *testing.T, source, target []*harness.Process, keys ...string) *writer {
	w, stop := &writer{acked: map[string]bool{}}, make(chan struct{})
	var running sync.WaitGroup
	t.Cleanup(func() { close(stop); running.Wait() })
	servers := slices.Concat(source, target)
	running.Go(func() {
		copied := false
		for n, i := 0, 0; ; n++ {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
			}
			key := keys[n%len(keys)]
			if i >= len(source) && !copied { // the empty target takes writes until the migration closes it
				r, err := harness.Query(servers[i], "DBSIZE")
				if copied = err == nil && r.Raw != ":0\r\n"; !copied {
					i = (i + 1) % len(servers)
					continue
				}
			}
			r, err := harness.Query(servers[i], "RPUSH", key, strconv.Itoa(n))
			if f := strings.Fields(r.Text); err != nil && len(f) == 3 && f[0] == "MOVED" {
				_, err = harness.QueryAddr(f[2], "RPUSH", key, strconv.Itoa(n))
			}
			if err != nil {
				i = (i + 1) % len(servers)
				continue
			}
			w.mu.Lock()
			onTarget := i >= len(source)
			w.acked[strconv.Itoa(n)], w.turns = onTarget, slices.Compact(append(w.turns, onTarget))
			w.mu.Unlock()
		}
	})
	return w
}

// awaitWrites waits until one side has acknowledged some more writes.
func (w *writer) awaitWrites(t *testing.T, onTarget bool) {
	before := len(w.ackedBy(onTarget))
	harness.Eventually(t, func() error {
		if n := len(w.ackedBy(onTarget)) - before; n < 5 {
			return fmt.Errorf("%d writes", n)
		}
		return nil
	})
}

func (w *writer) ackedBy(onTarget bool) (values []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for value, side := range w.acked {
		if side == onTarget {
			values = append(values, value)
		}
	}
	return values
}

func masterOf(s *harness.Set) (master *harness.Process) {
	harness.Eventually(s.T, func() (err error) { master, err = s.AgreedMaster(); return err })
	return master
}

func listOf(s *harness.Set) (list []string) {
	harness.Eventually(s.T, func() error {
		r, err := harness.Query(masterOf(s), "LRANGE", "log", "0", "-1")
		list = r.Strings()
		return err
	})
	return list
}

func TestLongMigrateWithKills(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Run("sample", func(t *testing.T) {
		migrateWithKills(t, map[cutover.Phase]string{cutover.Copying: "driver", cutover.Following: "target master", cutover.Fencing: "driver", cutover.Closing: "driver"})
	})
	if !tier.Includes(t, tier.Full) {
		return
	}
	for _, victim := range []string{"driver", "source master", "source replica", "source sentinel", "target master", "target replica", "target sentinel"} {
		kills := map[cutover.Phase]string{}
		for _, p := range phases() {
			kills[p] = victim
		}
		if victim == "driver" { // it exits by itself
			delete(kills, cutover.RolledBack)
		}
		t.Run(victim, func(t *testing.T) { migrateWithKills(t, kills) })
	}
}

func phases() []cutover.Phase {
	return []cutover.Phase{cutover.Starting, cutover.Copying, cutover.Following, cutover.Fencing, cutover.Opening,
		cutover.Open, cutover.Closing, cutover.Reopening, cutover.RolledBack}
}

// migrateWithKills moves Redis under its sentinels into the reference deployment and back. It kills each victim
// as soon as it sees that phase, or a later one if the phase was too short.
func migrateWithKills(t *testing.T, kills map[cutover.Phase]string) {
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	source := harness.StartSet(t, harness.Plain, harness.With(reference.TLS|reference.AOF), harness.NoSyncDelay, harness.ShortTimers,
		harness.Servers(redis, redis, redis), harness.Sentinels(redis, 3), harness.BareSentinels)
	target := harness.StartSet(t)
	target.Env = []string{"VEDETTE_SOURCE_CACERT=" + source.CAFile(), "VEDETTE_SOURCE_CERT=" + source.CertFile(), "VEDETTE_SOURCE_KEY=" + source.CertFile(),
		"VEDETTE_SENTINELS=" + strings.Join(harness.Addrs(target.Sentinels), ",")}
	source.WriteKeys(source.Servers[0], "old")
	w := startWriter(t, source.Servers, target.Servers, "log")
	pass := startDriver(t, source, target, kills)

	pass(cutover.Starting, cutover.Copying, cutover.Following)
	w.awaitWrites(t, false)
	awaitReady(target) // a kill of the source may have started a new copy
	command := target.StartTool("migrate", "cutover")
	pass(cutover.Fencing, cutover.Opening)
	awaitExit(t, command, 0, "The target takes writes")
	t.Log(command.Out.String())
	pass(cutover.Open)
	w.awaitWrites(t, true)
	onTarget := listOf(target)
	if survivors := harness.Difference(listOf(source), listOf(target)); len(survivors) > 0 {
		t.Errorf("the target lacks writes of the source: %v", survivors)
	}
	if kills[cutover.Open] != "source master" { // whose failover may lose acknowledged writes
		if lost := harness.Difference(w.ackedBy(false), onTarget); len(lost) > 0 {
			t.Errorf("the target lacks writes that the source acknowledged: %v", lost)
		}
	}

	command = target.StartTool("migrate", "rollback")
	pass(cutover.Closing, cutover.Reopening)
	awaitExit(t, command, 0, "The source takes writes again")
	t.Log(command.Out.String())
	pass(cutover.RolledBack)
	w.awaitWrites(t, false)
	final, all := listOf(source), listOf(target)
	if lost := harness.Difference(w.ackedBy(true), final); len(lost) > 0 {
		t.Errorf("the source lacks writes that the target acknowledged: %v", lost)
	}
	if len(final) < len(all) || !slices.Equal(final[:len(all)], all) || len(slices.Compact(slices.Sorted(slices.Values(final)))) != len(final) {
		t.Errorf("the source's list does not continue the target's, or has duplicates:\n%v\n%v", final, all)
	}
	w.mu.Lock()
	harness.Equal(t, fmt.Sprint(w.turns), "[false true false]")
	w.mu.Unlock()
	source.CheckKeys(masterOf(source), "old")
	for _, p := range source.Sentinels {
		m, err := harness.QueryMap(p, "SENTINEL", "MASTER", harness.MasterName)
		harness.Must(t, err)
		harness.Equal(t, m["quorum"]+" "+m["num-other-sentinels"], "2 2")
	}
	target.MustTool([]string{"No migration"}, "migrate", "finish")
}

// awaitPhase returns as soon as the migration is in the given phase or a later one.
func awaitPhase(target *harness.Set, phase cutover.Phase) {
	for deadline := time.Now().Add(harness.WaitTimeout); ; time.Sleep(time.Millisecond) {
		m, _ := harness.QueryMap(target.Sentinels[1], "SENTINEL", "MASTER", harness.MasterName)
		if cutover.Phase(m[cutover.Field]).Rank() >= phase.Rank() {
			return
		} else if time.Now().After(deadline) {
			target.T.Fatalf("the phase is %q, want %s", m[cutover.Field], phase)
		}
	}
}

// awaitReady waits until a cutover is the next step.
func awaitReady(target *harness.Set) {
	harness.Eventually(target.T, func() error {
		if out, _ := target.RunTool("migrate", "status"); !strings.Contains(out, "Next: vedette migrate cutover") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// startDriver starts vedette migrate run. pass waits for each of the given phases, and kills its victim.
func startDriver(t *testing.T, source, target *harness.Set, kills map[cutover.Phase]string) (pass func(...cutover.Phase)) {
	start := func() *harness.RunningTool { return target.StartTool("migrate", "run", source.Sentinels[0].Addr()) }
	driver := start()
	kill := func(victim string) {
		side, role, _ := strings.Cut(victim, " ")
		if side == "driver" {
			driver.Kill()
			driver = start()
			return
		}
		set := map[string]*harness.Set{"source": source, "target": target}[side]
		p := masterOf(set)
		switch {
		case role == "replica":
			p = set.Servers[(slices.Index(set.Servers, p)+1)%len(set.Servers)]
		case role == "sentinel" && set == target:
			p = set.RaftLeader()
		case role == "sentinel":
			p = set.Sentinels[0]
		}
		p.Kill()
		if victim == "source master" && kills[cutover.Following] != "" {
			kills[cutover.Following] = ""
			source.AwaitMaster(p)
		}
		p.Restart()
	}
	return func(list ...cutover.Phase) {
		for _, phase := range list {
			awaitPhase(target, phase)
			if victim := kills[phase]; victim != "" {
				kill(victim)
			}
		}
	}
}
