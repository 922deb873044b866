package main

import (
	"path"
	"regexp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A stage is one `go test` command.
type stage struct {
	name string
	// variant names the build or configuration, if that is not the default. A test has one result per variant.
	variant string

	tier      tier.Tier // the lowest that runs it
	quickOnly bool      // later stages have its tests in the higher tiers
	// shortTests keeps the tests at the size of the quick tier, for a build that slows them down.
	shortTests bool
	packages   func(*sourcePackage) bool
	only       string // a regular expression for the tests' names; empty means all
	except     string

	build   build
	flags   []string // of go test
	args    []string // of the test binaries
	env     []string
	timeout time.Duration // of each package; it only ends a hung test

	targets  []string // what make must build first, above the quick tier
	program  string   // without it, the tests are recorded as skipped
	binary   bool     // above the quick tier, the tests run the release binary
	fuzz     bool     // each test is a fuzz target, and runs with new inputs
	prebuilt []string // a command that replaces go test, in the package's directory

	// background stages run beside the others at the lowest priority. Their tests must use only virtual time.
	background bool
	quiet      bool // it waits for the background stages, because its tests limit real time
	slice      int  // how many of its tests in the full tier CI runs
}

// build is what decides which files are compiled.
type build struct {
	arch string // empty for this machine's
	tags []string
	race bool
}

// stages returns all stages, in the order in which they start.
func stages() []stage {
	return slices.Concat(quickStages(), ciStages(), fullStages())
}

func quickStages() []stage {
	return []stage{
		{
			name: "packages", packages: (*sourcePackage).isUnitPackage, except: largeModels,
			flags: []string{"-p=3"}, timeout: 15 * time.Minute, targets: []string{"bin/versitygw"},
		},
		{
			// It compares replies with Redis, follows the tutorial, and injects faults into processes and the simulator.
			name: "sample", quickOnly: true, packages: in("integration/e2e/compat", "integration/e2e/operations", simulator),
			only:  `^Test(DifferentialScripts|SentinelProtocol|DevPage|Demo|Seeds|NoLossSeeds|ProxySeeds|DocumentedInvariantsAreChecked)$`,
			flags: []string{"-p=3"}, timeout: 15 * time.Minute,
		},
	}
}

func ciStages() []stage {
	return []stage{
		{name: "simulator", tier: tier.CI, packages: in(simulator), timeout: 2 * time.Hour, background: true},
		{
			name: "seeds", variant: "more seeds", tier: tier.CI, packages: in(simulator),
			only:    `^Test(Seeds|NoLossSeeds|WitnessSeeds|Members|Pods|ComebackSeeds|PowerCutSeeds)$`,
			args:    []string{"-from=31", "-seeds=15", "-noloss-seeds=15", "-member-seeds=5", "-pod-seeds=5", "-comeback-seeds=15"},
			timeout: 2 * time.Hour, background: true,
		},
		{
			// The packages share six slots for their tests (harness.Parallel); -p=6 keeps them all busy.
			name: "e2e", tier: tier.CI, packages: (*sourcePackage).isProcessTestPackage, except: manualCoverage,
			flags: []string{"-p=6"}, args: []string{"-random.commands=30000", "-crashes=20"}, timeout: 2 * time.Hour,
			targets: []string{"bin/versitygw", "bin/render"}, binary: true, slice: 4,
		},
		{
			// Two fleets at a time: more starve each other on a small machine.
			name: "hosts", tier: tier.CI, packages: in(hostTests),
			flags: []string{"-parallel=2"}, timeout: 8 * time.Hour, binary: true, slice: 1,
		},
		raceStage("race", tier.CI, (*sourcePackage).racesInCI, 0),
		{
			name: "failpoints", variant: "failpoints", tier: tier.CI, packages: (*sourcePackage).isInMainModule, only: `^TestFailpoints`,
			build: build{tags: []string{"failpoints"}}, timeout: 30 * time.Minute,
		},
		{name: "chaos", tier: tier.CI, packages: in(chaosTests), timeout: time.Hour, binary: true, quiet: true},
	}
}

func fullStages() []stage {
	return []stage{
		// One package at a time, because a model needs up to 5 GB.
		{name: "models", tier: tier.Full, packages: (*sourcePackage).isUnitPackage, only: largeModels, flags: []string{"-p=1"}, timeout: time.Hour},
		raceStage("race-rest", tier.Full, func(p *sourcePackage) bool { return p.mayRace() && !p.racesInCI() }, 5),
		{
			name: "io-threads", variant: "I/O threads", tier: tier.Full, packages: in("server"), except: `CostGrows`,
			env: []string{"VEDETTE_TEST_IO_THREADS=random"}, shortTests: true, timeout: time.Hour, slice: 10,
		},
		{
			name: "arm64", variant: "arm64", tier: tier.Full, packages: (*sourcePackage).dependsOnTheCPU,
			build: build{arch: "arm64"}, flags: []string{"-exec=qemu-aarch64"}, program: "qemu-aarch64", shortTests: true, timeout: 2 * time.Hour,
		},
		{
			// With a count instead of a time, a busy machine tries as many inputs as an idle one.
			name: "fuzz", variant: "fuzzing", tier: tier.Full, packages: (*sourcePackage).isInMainModule, only: `^Fuzz`, fuzz: true,
			flags: []string{"-fuzztime=3000x", "-fuzzminimizetime=10x"}, timeout: 15 * time.Minute,
		},
		{
			name: "kubernetes", tier: tier.Full, packages: in(kubernetesTests), targets: []string{"bin/kube", "bin/kubernetes.test", "bin/released"},
			prebuilt: []string{"./sandbox.sh", "../../bin/kubernetes.test", "-test.parallel=2"},
			args:     []string{"-kube=$ROOT/bin/kube"}, env: []string{"SANDBOX_LOGS=$ROOT/bin/kubernetes-logs"},
			program: "containerd", timeout: 2 * time.Hour, binary: true, quiet: true,
		},
		// This is last, because it reads what the other tests have recorded.
		{name: "manual", tier: tier.Full, packages: (*sourcePackage).isProcessTestPackage, only: manualCoverage, timeout: 15 * time.Minute, binary: true},
	}
}

func raceStage(name string, lowest tier.Tier, packages func(*sourcePackage) bool, slice int) stage {
	return stage{
		name: name, variant: "race", tier: lowest, packages: packages, build: build{race: true},
		shortTests: true, timeout: 30 * time.Minute, slice: slice,
	}
}

// Patterns of test names.
const (
	largeModels    = `LargeModel`
	manualCoverage = `^TestEveryBlockIsRun$`
)

// Packages with a stage of their own.
const (
	simulator       = "integration/sim"
	hostTests       = "integration/e2e/hosts"
	chaosTests      = "integration/e2e/chaos"
	kubernetesTests = "integration/kubernetes"
)

func in(dirs ...string) func(*sourcePackage) bool {
	return func(p *sourcePackage) bool { return slices.Contains(dirs, p.dir) }
}

func (p *sourcePackage) isInMainModule() bool { return p.module == "." }

func (p *sourcePackage) isEndToEnd() bool { return path.Dir(p.dir) == "integration/e2e" }

func (p *sourcePackage) isUnitPackage() bool {
	return p.isInMainModule() && !p.isEndToEnd() && p.dir != simulator
}

func (p *sourcePackage) isProcessTestPackage() bool {
	return p.isEndToEnd() && p.dir != hostTests && p.dir != chaosTests
}

var (
	// The race detector slows the integration tests tenfold. The models and the three slow packages start no goroutines.
	neverRaces = regexp.MustCompile(`^integration|/model(/|$)|^(server/cluster|internal/lua|server/keyspace/json)$`)
	// These are too slow under the race detector for CI.
	racesSlowly = regexp.MustCompile(`^(server/(search|search/vector|indexes|wasm|keyspace)|proxy/internal/session|cli(/.*)?|` +
		`vedettetest|sentinel/quorum|backup/internal/restore)$`)
	// The tests of these collections read snapshots concurrently.
	sharesSnapshots     = regexp.MustCompile(`^server/keyspace/(dict|hash|list|zset)$`)
	suggestsConcurrency = regexp.MustCompile(`^(context|net|sync|sync/atomic|testing/synctest)$|/(servertest|vedettetest)$`)
)

func (p *sourcePackage) mayRace() bool { return p.isInMainModule() && !neverRaces.MatchString(p.dir) }

func (p *sourcePackage) racesInCI() bool {
	concurrent := sharesSnapshots.MatchString(p.dir) || slices.ContainsFunc(p.imports, suggestsConcurrency.MatchString)
	return concurrent && p.mayRace() && !racesSlowly.MatchString(p.dir)
}

// dependsOnTheCPU selects the shipped packages that have assembly or unsafe code.
func (p *sourcePackage) dependsOnTheCPU() bool {
	forTests := regexp.MustCompile(`^(integration|internal/testsupport)/`).MatchString(p.dir)
	return p.lowLevel && !forTests
}
