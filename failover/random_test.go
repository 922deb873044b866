package failover

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var commandSeeds = flag.Int("command-seeds", 6, "number of seeds for TestRandomFaultsAndCommands")

// deployment returns a running simulation with three sentinels, a master and two replicas.
func deployment(t *testing.T, seed uint64, lines ...string) *simulation {
	t.Helper()
	w := newSimulation(seed)
	for _, line := range append([]string{
		"sentinels 3",
		"master 10.0.0.1:6379",
		"replica 10.0.0.2:6379",
		"replica 10.0.0.3:6379",
		"set down-after-milliseconds 1000",
		"set failover-timeout 5000",
	}, lines...) {
		w.must(t, line)
	}
	w.deploy()
	w.runUntil(3 * time.Second)
	return w
}

func (w *simulation) must(t *testing.T, line string) {
	t.Helper()
	var until time.Duration
	if err := w.line(line, &until); err != nil {
		t.Fatalf("%q: %v", line, err)
	}
}

// randomFault returns a script line that injects or clears a fault.
func (w *simulation) randomFault(rng *rand.Rand) string {
	node := fmt.Sprintf("10.0.0.%d:6379", 1+rng.IntN(3))
	sentinel := fmt.Sprintf("s%d", 1+rng.IntN(3))
	faults := []string{
		"kill " + node, "start " + node, "start " + node, "freeze " + node, "thaw " + node,
		"kill " + sentinel, "start " + sentinel, "start " + sentinel,
		"freeze " + sentinel, "thaw " + sentinel, "thaw " + sentinel,
		"failover " + sentinel, "cut " + sentinel + " " + node,
		fmt.Sprintf("cut s%d s%d", 1+rng.IntN(3), 1+rng.IntN(3)), "heal x",
		"node " + node + fmt.Sprintf(" priority=%d", rng.IntN(3)),
		"node " + node + " features=" + []string{"failover", "pause", "none", "redis", "nopause"}[rng.IntN(5)],
	}
	return faults[rng.IntN(len(faults))]
}

// applies reports whether a script line is valid in the current state.
func (w *simulation) applies(line string) bool {
	f := strings.Fields(line)
	addr, _ := ParseAddr(f[1])
	n, s := w.node(addr), w.sentinel(f[1])
	switch {
	case f[0] == "start" && n != nil:
		return !n.alive
	case f[0] == "start" && s != nil:
		return !s.alive
	case n != nil && f[0] != "node":
		return n.alive && n.frozen == (f[0] == "thaw")
	case s != nil && f[0] != "cut":
		return s.alive && s.frozen == (f[0] == "thaw")
	}
	return true
}

// healAll clears all faults.
func (w *simulation) healAll(t *testing.T) {
	w.must(t, "heal x")
	for i, n := range w.nodes {
		n.priority, n.ignoresPromotion, n.refuse, n.lag = 100, false, "", 0
		name := fmt.Sprintf("10.0.0.%d:6379", i+1)
		for _, line := range []string{"thaw " + name, "start " + name} {
			if w.applies(line) {
				w.must(t, line)
			}
		}
	}
	for _, s := range w.sentinels {
		for _, line := range []string{"thaw " + s.name, "start " + s.name} {
			if w.applies(line) {
				w.must(t, line)
			}
		}
	}
}

// convergenceErrors checks that all sentinels and replicas agree on one master and that no failover is
// running.
func (w *simulation) convergenceErrors() []string {
	errs := slices.Clone(w.problems)
	first := w.agreed.Master("m")
	for _, s := range w.sentinels {
		m := s.m.Agreed().Master("m")
		if m == nil {
			errs = append(errs, s.name+" does not know the master")
			continue
		}
		if m.Addr != first.Addr || m.ConfigEpoch != first.ConfigEpoch {
			errs = append(errs, fmt.Sprintf("%s says %s in %d, s1 %s in %d",
				s.name, m.Addr, m.ConfigEpoch, first.Addr, first.ConfigEpoch))
		}
		if m.Claim != nil {
			errs = append(errs, fmt.Sprintf("%s: unfinished failover: %+v", s.name, *m.Claim))
		}
		if v, _ := s.m.Master(w.now, "m"); v.Flags != "master" {
			errs = append(errs, fmt.Sprintf("%s: flags %s", s.name, v.Flags))
		}
	}
	for _, n := range w.nodes {
		switch {
		case n.addr != first.Addr && first.Replica(n.addr) == nil && first.Resets+w.removed > 0:
			// The node was down during a RESET or REMOVE, so it is no longer monitored.
		case n.addr == first.Addr && n.role != RoleMaster:
			errs = append(errs, fmt.Sprintf("master %s has role %s", n.addr, n.role))
		case n.addr != first.Addr && (n.role != RoleSlave || n.master != first.Addr):
			errs = append(errs, fmt.Sprintf("%s is a %s of %s", n.addr, n.role, n.master))
		}
	}
	return errs
}

// randomResetCommands returns script lines for either RESET, or REMOVE and MONITOR.
func (w *simulation) randomResetCommands(rng *rand.Rand) []string {
	tell := fmt.Sprintf("tell s%d ", 1+rng.IntN(3))
	if rng.IntN(2) == 0 {
		return []string{tell + "reset"}
	}
	return []string{tell + "removenow", tell + "monitor"}
}

func randomRun(t *testing.T, seed uint64, commands bool) *simulation {
	w := deployment(t, seed)
	rng := rand.New(rand.NewPCG(seed, 2))
	for w.now.Sub(w.start) < 40*time.Second {
		if commands && rng.IntN(3) == 0 {
			for _, line := range w.randomResetCommands(rng) {
				w.printf("-- %s", line)
				w.must(t, line)
			}
			w.removed++
		}
		line := w.randomFault(rng)
		if w.applies(line) {
			w.printf("-- %s", line)
			w.must(t, line)
		}
		w.runUntil(w.now.Sub(w.start) + time.Duration(rng.IntN(2500))*time.Millisecond)
	}
	w.printf("-- calm")
	w.healAll(t)
	for range 20 { // allow 100 s to converge
		w.runUntil(w.now.Sub(w.start) + 5*time.Second)
		if w.agreed.Master("m") == nil { // a MONITOR failed
			w.must(t, "tell s1 monitor")
			continue
		}
		if len(w.convergenceErrors()) == 0 {
			break
		}
	}
	w.runUntil(w.now.Sub(w.start) + 10*time.Second)
	return w
}

// Under random faults, no epoch has two masters or two failovers, and the deployment converges on one
// master afterward.
func TestRandomFaults(t *testing.T) {
	seeds := 6
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			w := randomRun(t, uint64(seed+1), false)
			if errs := w.convergenceErrors(); len(errs) > 0 {
				t.Errorf("%s\n%s", strings.Join(errs, "\n"), strings.Join(w.out, "\n"))
			}
		})
	}
}

// Like TestRandomFaults, with concurrent RESET, REMOVE and MONITOR commands.
func TestRandomFaultsAndCommands(t *testing.T) {
	for seed := range *commandSeeds {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			w := randomRun(t, uint64(seed+1), true)
			if errs := w.convergenceErrors(); len(errs) > 0 {
				t.Errorf("%s\n%s", strings.Join(errs, "\n"), strings.Join(w.out, "\n"))
			}
		})
	}
}

func TestDeterminism(t *testing.T) {
	a, b := randomRun(t, 4711, true), randomRun(t, 4711, true)
	if !slices.Equal(a.out, b.out) {
		t.Error("two runs of one seed differ")
	}
}

// A manual failover of a live master loses no acknowledged write, however it is
// coordinated.
func TestManualFailoverLosesNothing(t *testing.T) {
	for _, features := range []string{"failover", "pause", "redis", "nopause"} {
		for seed := range 3 {
			t.Run(fmt.Sprint(features, seed), func(t *testing.T) {
				w := deployment(t, uint64(seed+1))
				for _, n := range w.nodes {
					n.features = features
				}
				w.must(t, "failover s"+fmt.Sprint(seed%3+1))
				w.runUntil(10 * time.Second)
				if got := len(grepLines(w.out, "publish +switch-master")); got != 3 {
					t.Fatalf("%d sentinels switched:\n%s", got, strings.Join(w.out, "\n"))
				}
				if w.lost != 0 {
					t.Errorf("lost %d bytes of acknowledged writes", w.lost)
				}
				if errs := w.convergenceErrors(); len(errs) > 0 {
					t.Error(strings.Join(errs, "\n"))
				}
			})
		}
	}
}

// Bounds the time from a fault to +switch-master.
func TestReactionTimes(t *testing.T) {
	for _, tt := range []struct {
		name   string
		set    string
		faults []string
		limit  time.Duration
	}{
		{"killed master", "", []string{"kill 10.0.0.1:6379"}, 1050 * time.Millisecond},
		{"frozen master", "", []string{"freeze 10.0.0.1:6379"}, 1150 * time.Millisecond},
		{"crash-down-after 200", "set crash-down-after-milliseconds 200", []string{"kill 10.0.0.1:6379"}, 250 * time.Millisecond},
		{"manual", "", []string{"failover s2"}, 30 * time.Millisecond},
		{"failover leader dies too", "", []string{"kill 10.0.0.1:6379", "at 5003ms kill s1"}, 2100 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var lines []string
			if tt.set != "" {
				lines = append(lines, tt.set)
			}
			w := deployment(t, 0, lines...)
			w.runUntil(4 * time.Second)
			for _, f := range tt.faults {
				w.must(t, f)
			}
			w.runUntil(12 * time.Second)
			var ms int
			switches := grepLines(w.out, "publish +switch-master")
			if len(switches) == 0 {
				t.Fatalf("no switch:\n%s", strings.Join(w.out, "\n"))
			}
			fmt.Sscanf(switches[0], "at %dms", &ms)
			if took := time.Duration(ms)*time.Millisecond - 4*time.Second; took > tt.limit {
				t.Errorf("took %v, want %v", took, tt.limit)
			}
		})
	}
}
