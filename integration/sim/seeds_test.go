package sim

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/simruntime"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

var (
	seeds         = flag.Uint64("seeds", seedsByDefault, "number of seeds with random faults")
	noLossSeeds   = flag.Uint64("noloss-seeds", seedsByDefault, "number of seeds with random faults in no-loss mode")
	memberSeeds   = flag.Uint64("member-seeds", seedsByDefault, "number of seeds that readdress or replace sentinels")
	podSeeds      = flag.Uint64("pod-seeds", seedsByDefault/5, "number of seeds that restart pods")
	comebackSeeds = flag.Uint64("comeback-seeds", seedsByDefault, "number of seeds that restart servers with intact, wiped or rolled-back disks")
	firstSeed     = flag.Uint64("from", 1, "first seed")
	seed          = flag.Uint64("seed", 0, "run only this seed; with -script, the network seed (0: use -seeds)")
	report        = flag.Duration("report", 0, "interval between progress reports (0: none)")
	script        = flag.String("script", "", "fault script file for TestScript")
)

// The invariants in the package comment hold after any sequence of random, overlapping faults.
func TestSeeds(t *testing.T) {
	eachSeed(t, *seeds, func(t *testing.T, n uint64) {
		withCluster(t, n, func(c *cluster) { c.run(generateScript(n)) })
	})
}

// eachSeed calls run in parallel subtests for count seeds, or only for -seed if set.
func eachSeed(t *testing.T, count uint64, run func(t *testing.T, n uint64)) {
	first, last := *firstSeed, *firstSeed+count-1
	if *seed != 0 {
		first, last = *seed, *seed
	}
	p := &progress{total: last - first + 1, begun: time.Now()}
	if *report > 0 {
		done := make(chan struct{})
		t.Cleanup(func() { close(done) })
		go p.run(*report, done)
	}
	for n := first; n <= last; n++ {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			defer func() { p.ran(n, t.Failed()) }()
			simruntime.Isolate(t, func() { run(t, n) })
		})
	}
}

// progress prints periodic status during a long run, because go test reports failures only at the end.
type progress struct {
	total uint64
	begun time.Time

	mu     sync.Mutex // guards the fields below
	done   uint64
	failed []uint64
}

func (p *progress) ran(seed uint64, failed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done++
	if failed {
		p.failed = append(p.failed, seed)
	}
}

func (p *progress) run(interval time.Duration, done <-chan struct{}) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-done:
			return
		}
		p.mu.Lock()
		fmt.Fprintf(os.Stderr, "%s: %d of %d seeds, failed: %v\n", time.Since(p.begun).Round(time.Second), p.done, p.total, p.failed)
		p.mu.Unlock()
	}
}

// TestScript replays the fault script given by -script.
func TestScript(t *testing.T) {
	if *script == "" {
		skip.Manual(t, "go test ./integration/sim -run Script -args -script FILE")
	}
	text, err := os.ReadFile(*script)
	if err != nil {
		t.Fatal(err)
	}
	faults, err := readScript(string(text))
	if err != nil {
		t.Fatal(err)
	}
	withCluster(t, max(*seed, 1), func(c *cluster) { c.run(faults) })
}

// generateScript returns the fault script for a seed.
func generateScript(seed uint64) (script []fault) {
	d := &faultGenerator{r: rand.New(rand.NewPCG(seed, 1)), broken: map[string]string{}}
	at := time.Duration(0)
	for range 6 + d.r.IntN(8) {
		at += d.pause()
		script = append(script, fault{at, d.fault()})
	}
	return append(script, fault{at + d.pause(), "heal"})
}

// faultGenerator generates random faults and tracks the active ones, so that it can undo them later.
type faultGenerator struct {
	r      *rand.Rand
	broken map[string]string // script line that undoes the fault, by host
	cuts   bool
}

// pause returns the time until the next fault. It is often short enough to overlap recovery from the
// previous one, and sometimes long enough for a failover to finish.
func (d *faultGenerator) pause() time.Duration {
	limit := []time.Duration{30 * time.Millisecond, 2 * time.Second, 5 * time.Second}[d.r.IntN(3)]
	return time.Duration(d.r.Int64N(int64(limit))).Truncate(time.Millisecond)
}

// fault generates one script line. Repairs are about as frequent as new faults.
func (d *faultGenerator) fault() string {
	if d.r.IntN(5) < 2 {
		if line := d.repair(); line != "" {
			return line
		}
	}
	switch d.r.IntN(10) {
	case 0, 1, 2:
		return d.processFault("kill", "start")
	case 3:
		if d.r.IntN(2) == 0 {
			return d.processFault("pause", "resume")
		}
		return d.processFault("freeze", "thaw")
	case 4, 5:
		return d.cut()
	case 6:
		return d.eventFault()
	case 7:
		return "failover " + d.sentinel()
	}
	return d.degradation()
}

// processFault generates a fault that kills, pauses or freezes a process.
func (d *faultGenerator) processFault(how, undo string) string {
	name := pick(d, d.node(), d.node(), d.sentinel())
	if name != "m" && name != "l" {
		if d.broken[name] != "" {
			return d.degradation()
		}
		d.broken[name] = undo + " " + name
	} else if how == "kill" {
		name := hostNames()[d.r.IntN(6)] // the alias resolves only at run time, so guess which host to restart
		d.broken[name] = undo + " " + name
	}
	return how + " " + name
}

// cut generates a partition.
func (d *faultGenerator) cut() string {
	d.cuts = true
	switch d.r.IntN(6) {
	case 0:
		return pick(d, "cut ", "oneway ") + d.pair()
	case 1:
		return "part " + pick(d, d.host(), d.node()+" "+d.sentinel()+" c")
	case 2:
		return "bridge " + d.host() + d.half()
	}
	return pick(d, "cut ", "cut ", "oneway ") + d.classes()
}

// classes picks two host groups, in random order.
func (d *faultGenerator) classes() string {
	pairs := classPairs()
	p := pairs[d.r.IntN(len(pairs))]
	if d.r.IntN(2) == 0 {
		return p[0] + " " + p[1]
	}
	return p[1] + " " + p[0]
}

// half picks about half of the hosts.
func (d *faultGenerator) half() string {
	some := ""
	for _, name := range hostNames() {
		if d.r.IntN(2) == 0 {
			some += " " + name
		}
	}
	return some
}

// eventFault generates a fault that is triggered by a failover event.
func (d *faultGenerator) eventFault() string {
	event := pick(d, "+sdown", "+odown", "+try-failover", "+elected-leader", "+selected-slave", "+promoted-slave",
		"+switch-master", "+slave-reconf-sent", "+convert-to-slave")
	who := pick(d, "k", "k", "l", "m", d.node(), d.sentinel())
	how := pick(d, "kill", "kill", "pause", "freeze", "part", "cut")
	if how != "cut" {
		d.cuts = d.cuts || how == "part"
		return "on " + event + " " + how + " " + who
	}
	d.cuts = true
	return "on " + event + " cut " + who + " " + pick(d, "nodes", "sentinels", "m", "replicas")
}

// repair returns a script line that undoes one active fault, or "" if there is none.
func (d *faultGenerator) repair() string {
	names := slices.Sorted(maps.Keys(d.broken))
	if d.cuts && (len(names) == 0 || d.r.IntN(2) == 0) {
		d.cuts = false
		return "heal"
	}
	if len(names) == 0 {
		return ""
	}
	name := names[d.r.IntN(len(names))]
	line := d.broken[name]
	delete(d.broken, name)
	if name[0] == 'n' && strings.HasPrefix(line, "start") {
		line += pick(d, "", " anew", " empty")
	}
	return line
}

// degradation generates latency, a disk fault, hello loss, clock skew, CPU starvation or a connection
// reset.
func (d *faultGenerator) degradation() string {
	switch d.r.IntN(7) {
	case 0:
		return fmt.Sprintf("delay %s %dms", d.pair(), 1+d.r.IntN(50))
	case 1:
		return fmt.Sprintf("disk %s %s", d.sentinel(), pick(d, fmt.Sprintf("%dms", 1+d.r.IntN(100)), "stuck", "full", "ok"))
	case 2:
		return fmt.Sprintf("hello %s %s", d.sentinel(), pick(d, "lost", fmt.Sprintf("%dms", d.r.IntN(5000)), "ok"))
	case 3:
		return fmt.Sprintf("clock %s %ds", pick(d, d.node(), d.sentinel()), d.r.IntN(7200)-3600)
	case 4:
		return fmt.Sprintf("slow %s %dms", pick(d, d.node(), d.sentinel()), 1+d.r.IntN(10))
	}
	return "reset " + d.host()
}

// pick returns a random choice.
func pick(d *faultGenerator, choices ...string) string { return choices[d.r.IntN(len(choices))] }

func (d *faultGenerator) host() string     { return hostNames()[d.r.IntN(len(hostNames()))] }
func (d *faultGenerator) node() string     { return pick(d, "n1", "n2", "n3", "m") }
func (d *faultGenerator) sentinel() string { return pick(d, "s1", "s2", "s3", "l") }

// pair picks two distinct hosts.
func (d *faultGenerator) pair() string {
	names := hostNames()
	a := d.r.IntN(len(names))
	b := (a + 1 + d.r.IntN(len(names)-1)) % len(names)
	return names[a] + " " + names[b]
}
