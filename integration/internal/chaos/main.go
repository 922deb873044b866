//go:build linux

// Chaos injects seeded combinations of faults into real servers and sentinels and checks the outcome
// from outside. Each seed runs in a "world": an isolated deployment with its own network. Package
// schedule generates the faults, this package injects them and records observations, and package judge
// checks the invariants. See README.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

type options struct {
	binary, dir, kinds string
	persistence, old   string
	modes              []schedule.Mode
	filter             schedule.Filter
	seed, from         uint64
	faults, parallel   int
	restores           int
	scenarios          []schedule.Scenario // mode Redis: the only rounds to run
	unparked           bool                // mode Redis: servers restart without being parked
	keep, sample       bool
	disks              bool // each host has a file system of its own
}

// mixed reports whether one sentinel of that seed runs the older version.
func (o options) mixed(mode schedule.Mode, seed uint64) bool {
	return o.old != "" && !mode.Sharded() && !mode.Proxied() && mode != schedule.Witness && !mode.IsLayout() && seed%8 == 0
}

// olderNodes returns the names of the processes of that seed that run the older version.
func (o options) olderNodes(mode schedule.Mode, seed uint64) map[string]bool {
	names := map[string]bool{}
	if o.mixed(mode, seed) {
		names[fmt.Sprint("sentinel", schedule.Sentinels-1)] = true
	} else if o.old != "" && mode == schedule.Proxy {
		for _, name := range schedule.OlderNodes(seed) {
			names[name] = true
		}
	}
	return names
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	if code, ran := runIsolated(ctx); ran {
		os.Exit(code)
	}
	o, err := parseFlags()
	if err == nil {
		err = run(ctx, o)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

func parseFlags() (o options, err error) {
	mode := flag.String("mode", "both", fmt.Sprint("comma-separated, from ", schedule.Modes(), "; both means default,no-loss"))
	flag.StringVar(&o.binary, "binary", "./vedette", "binary under test")
	flag.Func("old", "older binary to run as one sentinel in every eighth replica-set seed, or as a proxy or two servers in mode proxy", func(path string) (err error) {
		o.old, err = filepath.Abs(path)
		return err
	})
	flag.StringVar(&o.dir, "dir", os.TempDir(), "parent directory for the files of each world (test deployment)")
	flag.StringVar(&o.kinds, "kinds", "", fmt.Sprint("comma-separated [-][server:|sentinel:]KIND; a minus excludes. Kinds: ", schedule.Kinds()))
	flag.StringVar(&o.persistence, "persistence", "", fmt.Sprint("override the seed's choice with one of ", schedule.Persistences()))
	flag.Uint64Var(&o.seed, "seed", 0, "run only this seed")
	flag.Uint64Var(&o.from, "from", 1, "the first seed")
	flag.IntVar(&o.faults, "faults", 200, "faults to schedule in each mode")
	flag.IntVar(&o.parallel, "parallel", 0, "number of worlds to run concurrently (default 10; with proxies, a cache or a standby, one for every two CPUs)")
	flag.IntVar(&o.restores, "restores", 100, "point-in-time restores to check in each mode; 0 runs no backup")
	flag.BoolVar(&o.keep, "keep", false, "also keep the directories of worlds that pass")
	flag.BoolVar(&o.sample, "sample", false, "run only one round of two seeds in each mode, with both host sizes, and nothing on a host that cannot inject faults")
	flag.Func("scenario", fmt.Sprint("in mode redis, run only this round of each seed; may be repeated: ", schedule.Scenarios()), func(name string) error {
		if !slices.Contains(schedule.Scenarios(), schedule.Scenario(name)) {
			return errors.New("unknown scenario")
		}
		o.scenarios = append(o.scenarios, schedule.Scenario(name))
		return nil
	})
	flag.BoolVar(&o.unparked, "unparked", false, "in mode redis, restart the servers without parking them, which must cause a violation")
	flag.Parse()
	for name := range strings.SplitSeq(strings.ReplaceAll(*mode, "both", "default,no-loss"), ",") {
		if !slices.Contains(schedule.Modes(), schedule.Mode(name)) {
			return o, fmt.Errorf("unknown mode %q: choose both, or from %v", name, schedule.Modes())
		}
		o.modes = append(o.modes, schedule.Mode(name))
	}
	switch {
	case o.persistence != "" && slices.ContainsFunc(o.modes, schedule.Mode.Sharded):
		return o, errors.New("-persistence does not apply to clusters: their faults depend on the seed's choice")
	case o.persistence != "" && !slices.Contains(schedule.Persistences(), schedule.Persistence(o.persistence)):
		return o, fmt.Errorf("unknown persistence %q: choose from %v", o.persistence, schedule.Persistences())
	case (o.unparked || o.scenarios != nil) && !slices.Equal(o.modes, []schedule.Mode{schedule.Redis}):
		return o, errors.New("-scenario and -unparked apply only to mode redis")
	case flag.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flag.Arg(0))
	case o.faults < 1 || o.parallel < 0 || o.from < 1:
		return o, errors.New("-faults, -parallel and -from must be positive")
	case o.restores < 0:
		return o, errors.New("-restores must not be negative")
	case o.seed != 0:
		o.from, o.faults = o.seed, 1
	case o.sample:
		o.from = schedule.SampleStart(o.from)
	}
	if o.binary, err = filepath.Abs(o.binary); err != nil {
		return o, err
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return o, err
	}
	_, err = exec.LookPath(o.binary)
	if err == nil && slices.Contains(o.modes, schedule.Redis) {
		_, err = exec.LookPath(redisProgram)
	}
	return o, errors.Join(err, os.MkdirAll(o.dir, 0o700))
}

var errUnsupported = errors.New("this host cannot inject faults")

// preflight checks which faults this host can inject, and sets the filter accordingly.
func (o *options) preflight() error {
	network, err := sandbox.New(1)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnsupported, err)
	}
	defer network.Close()
	if _, err := network.Drop(nil); err != nil {
		return fmt.Errorf("%w: partitions require the bridge family of nftables: %w", errUnsupported, err)
	}
	if err := network.Hub.FsyncError(); err != nil {
		fmt.Println("slow-fsync and hung-disk are unavailable and excluded:", err)
		o.kinds += ",-" + string(schedule.SlowFsync) + ",-" + string(schedule.HungDisk)
	}
	err = checkDisks(o.dir)
	if o.disks = err == nil; err != nil {
		fmt.Println("loop mounts are unavailable, so full-disk is excluded and a power failure keeps the page cache:", err)
		o.kinds += ",-" + string(schedule.FullDisk)
	}
	o.filter, err = schedule.ParseFilter(o.kinds)
	return err
}

func run(ctx context.Context, o options) error {
	if err := o.preflight(); o.sample && errors.Is(err, errUnsupported) {
		fmt.Println("chaos: skipped, because", err)
		return nil
	} else if err != nil {
		return err
	}
	failed := 0
	for _, mode := range o.modes {
		failed += runMode(ctx, o, mode)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	if failed > 0 {
		return fmt.Errorf("failed worlds: %d", failed)
	}
	return nil
}

// sampleSeeds is the number of seeds of -sample. Consecutive seeds differ in their variations.
const sampleSeeds = 2

// plans returns the plans of a mode, or none if the filter leaves it no fault.
func (o options) plans(mode schedule.Mode) (plans []schedule.Plan) {
	for faults := 0; faults < o.faults && !(o.sample && len(plans) == sampleSeeds); faults += plans[len(plans)-1].Faults() {
		seed, filter := o.from+uint64(len(plans)), o.filter
		if o.mixed(mode, seed) {
			filter = filter.Mixed()
		} else if len(o.olderNodes(mode, seed)) > 0 {
			filter = filter.MixedProxy()
		}
		plan := schedule.Generate(seed, mode, filter).WithGrayRound(filter).WithDiskRound(filter)
		if o.scenarios != nil {
			plan = plan.Only(o.scenarios...)
		} else if o.sample {
			plan = plan.Sample(len(plans) == sampleSeeds-1) // the last round is the disk round
		}
		if plans = append(plans, plan); faults == 0 && len(plans) > 100 {
			return nil
		}
	}
	switch { // the two modes with shards share one sample, and one seed has every accident or tests a layout
	case o.sample && (mode == schedule.ProxiedShards || mode == schedule.Accidents || mode.IsLayout()):
		return plans[:1]
	case o.sample && mode == schedule.Supervised:
		return plans[len(plans)-1:]
	}
	return plans
}

// worlds returns how many worlds of a mode run concurrently. The reference deployment needs more CPU time,
// and its short timeouts cannot hold without it.
func (o options) worlds(mode schedule.Mode) int {
	const most = 10
	if mode.Proxied() || mode.IsLayout() {
		return cmp.Or(o.parallel, min(max(runtime.NumCPU()/2, 1), most))
	}
	return cmp.Or(o.parallel, most)
}

// runMode runs one isolated deployment per seed in the given mode, and returns how many failed.
func runMode(ctx context.Context, o options, mode schedule.Mode) int {
	plans := o.plans(mode)
	if plans == nil {
		fmt.Printf("%s: -kinds leaves no fault for this mode\n", mode)
		return 1
	}
	fmt.Printf("%s: seeds %d to %d, up to %d concurrently\n", mode, plans[0].Seed, plans[len(plans)-1].Seed, o.worlds(mode))
	total := totals{began: time.Now(), planned: len(plans), violations: map[string]int{}}
	total.backup.gaps = map[string]int{}
	slots := make(chan struct{}, o.worlds(mode))
	var worlds sync.WaitGroup
	for i, plan := range plans {
		if o.persistence != "" {
			plan.Persistence = schedule.Persistence(o.persistence)
		}
		slots <- struct{}{}
		if !sleep(ctx, 300*time.Millisecond) { // stagger startups to spread the load
			break
		}
		worlds.Go(func() {
			defer func() { <-slots }()
			if r := runWorld(ctx, o, plan, (o.restores+i)/len(plans)); ctx.Err() == nil {
				total.add(plan, r)
			}
		})
	}
	worlds.Wait()
	total.print(mode)
	return total.failed
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
