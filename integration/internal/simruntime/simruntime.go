// Package simruntime makes tests in virtual time deterministic: one seed gives one run.
//
// Go offers no seed for select, map order, simultaneous timers or the scheduler. [Main] therefore reruns the
// test binary on one CPU, linked with a copy of the runtime in which they follow the seed of [Run]. Neither
// the Go installation nor any other binary is affected.
package simruntime

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Environment variables.
const (
	runtimeVariable  = "VEDETTE_SIM_RUNTIME" // "seeded", "stock" or "unavailable"; unset until Main has chosen
	failureVariable  = "VEDETTE_SIM_FAILURE" // why the seeded runtime is unavailable
	isolatedVariable = "VEDETTE_SIM_TEST"    // the test for which Isolate started this process
)

// memoryLimit is the size at which a simulation starts to collect garbage, and so stops being deterministic.
const memoryLimit = 1 << 30

// Seeded reports whether this process has the seeded runtime.
func Seeded() bool { return os.Getenv(runtimeVariable) == "seeded" }

// Stock reports whether the stock runtime was requested, explicitly or by an instrumented build.
func Stock() bool {
	return os.Getenv(runtimeVariable) == "stock" || buildSetting("-race") != "" || testing.CoverMode() != "" ||
		strings.Contains(os.Getenv("GOFLAGS"), "-overlay")
}

// RequireSeeded ends a test that needs determinism, unless this process has the seeded runtime. It skips the
// test if the stock runtime was requested, and otherwise fails it.
func RequireSeeded(t testing.TB) {
	t.Helper()
	switch {
	case Seeded():
	case Stock():
		skip.Unsupported(t, "the stock runtime was requested, and is not deterministic")
	default:
		unknown := fmt.Sprintf("%s is %q", runtimeVariable, os.Getenv(runtimeVariable))
		t.Fatalf("the seeded runtime is unavailable: %s", cmp.Or(os.Getenv(failureVariable), unknown))
	}
}

// Main runs the tests with the seeded runtime, and returns the exit status. If that cannot be built, it
// says so and uses the stock runtime, and the tests that call [RequireSeeded] fail.
func Main(m *testing.M) int {
	if os.Getenv(runtimeVariable) != "" || Stock() {
		return m.Run()
	}
	dir, err := os.MkdirTemp("", "vedette-simruntime")
	binary := filepath.Join(dir, "seeded.test")
	if err == nil {
		defer os.RemoveAll(dir)
		err = build(binary)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "simruntime: runs are not deterministic: %v\n", err)
		os.Setenv(runtimeVariable, "unavailable")
		os.Setenv(failureVariable, err.Error())
		return m.Run()
	}
	cmd := exec.Command(binary, append([]string{fmt.Sprint("-test.parallel=", runtime.GOMAXPROCS(0))}, os.Args[1:]...)...)
	cmd.Env = append(os.Environ(), runtimeVariable+"=seeded", "GOMAXPROCS=1", "GOGC=off", fmt.Sprint("GOMEMLIMIT=", memoryLimit))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "simruntime:", err)
		return 1
	}
	return 0
}

// Run runs f in a synctest bubble, with all randomness derived from seed. Its sources are global, so a test
// uses [Isolate] instead of t.Parallel.
func Run(t *testing.T, seed uint64, f func(*testing.T)) {
	t.Helper()
	// Files go to tmpfs, since disk latency is invisible in virtual time. Random names would collide.
	dir := filepath.Join("/dev/shm", fmt.Sprintf("vedette-sim-%010d", os.Getpid()))
	if os.MkdirAll(dir, 0o700) != nil {
		dir = t.TempDir()
	}
	defer os.RemoveAll(dir)
	defer os.Setenv("TMPDIR", os.TempDir())
	os.Setenv("TMPDIR", dir)
	cryptotest.SetGlobalRandom(t, seed)
	if !Seeded() {
		defer debug.SetGCPercent(debug.SetGCPercent(800)) // simulations allocate much and retain little
	} else if os.Getenv(isolatedVariable) != t.Name() {
		defer runtime.GC() // makes room for the next simulation
	}
	synctest.Test(t, func(t *testing.T) {
		// The runtime restarts one random sequence in each bubble. The seed selects the position in it.
		for range rand.New(rand.NewPCG(seed, 0)).IntN(1 << 18) {
			rand.Uint64()
		}
		f(t)
	})
}

// Isolate runs f in a process of its own, in parallel with other tests, so that its run does not depend on
// which tests precede it. That process executes the enclosing tests again, up to this call.
func Isolate(t *testing.T, f func()) {
	t.Helper()
	if os.Getenv(isolatedVariable) == t.Name() {
		f()
		return
	}
	t.Parallel()
	out, err := Output(t.Name())
	switch {
	case err != nil:
		t.Errorf("%v\n%s", err, out)
	case !strings.Contains(out, "--- PASS: "+t.Name()+" ("):
		t.Errorf("the test did not run in its process:\n%s", out)
	default:
		t.Log(out)
	}
}

// Output runs one test in a new process, with this one's flags followed by args, and returns its log.
func Output(test string, args ...string) (string, error) {
	all := []string{"-test.v", "-test.run=" + Pattern(test), "-test.timeout=" + flag.Lookup("test.timeout").Value.String()}
	cmd := exec.Command(os.Args[0], append(append(all, Flags()...), args...)...)
	cmd.Env = append(os.Environ(), isolatedVariable+"="+test)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Flags returns the command line's flags, except those of package testing.
func Flags() (args []string) {
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	return args
}

// Pattern returns the argument of -run that selects only the named test.
func Pattern(test string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
}
