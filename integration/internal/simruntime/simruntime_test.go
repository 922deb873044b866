package simruntime

import (
	cryptorand "crypto/rand"
	"flag"
	"fmt"
	"hash/maphash"
	"maps"
	randv1 "math/rand"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var drawSeed = flag.Uint64("draw", 0, "make TestSourcesFollowTheSeed print what it draws with this seed")

func TestMain(m *testing.M) { os.Exit(Main(m)) }

// Each source of randomness gives the same values in two processes with one seed, and others with another.
func TestSourcesFollowTheSeed(t *testing.T) {
	RequireSeeded(t)
	if *drawSeed != 0 {
		Run(t, *drawSeed, printDraws)
		return
	}
	draw := func(seed string) []string {
		out, err := Output(t.Name(), "-draw="+seed)
		lines := regexp.MustCompile(`drew .*`).FindAllString(out, -1)
		if err != nil || len(lines) != 7 {
			t.Fatal(err, out)
		}
		return lines
	}
	first, again, other := draw("1"), draw("1"), draw("2")
	for i := range first {
		if first[i] != again[i] || first[i] == other[i] {
			t.Errorf("seed 1 %s\nseed 1 %s\nseed 2 %s", first[i], again[i], other[i])
		}
	}
}

// Go keeps a toolchain that it downloaded in the module cache, whose files an overlay may not replace.
func TestToolchainInTheModuleCache(t *testing.T) {
	RequireSeeded(t)
	goroot, _, err := locate()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOMODCACHE", goroot)
	t.Chdir(t.TempDir()) // outside a module, go writes nothing to the module cache
	t.Setenv("GOWORK", "off")
	tc, err := newToolchain(goroot, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tc.run("list", "-overlay="+tc.overlay, "runtime"); err != nil {
		t.Error(err)
	}
}

// Without a go command, Main cannot build the seeded runtime.
func TestOnlyARequestedStockRuntimeSkips(t *testing.T) {
	RequireSeeded(t) // an instrumented binary always requests the stock runtime
	for _, c := range []struct {
		name, variable string
		fails          bool
		want           string
	}{
		{"build fails", "", true, `the seeded runtime is unavailable: exec: "go": executable file not found`},
		{"misspelled request", runtimeVariable + "=stok", true, `the seeded runtime is unavailable: VEDETTE_SIM_RUNTIME is "stok"`},
		{"stock requested", runtimeVariable + "=stock", false, "--- SKIP"},
		{"overlay requested", "GOFLAGS=-overlay=pauses.json", false, "--- SKIP"},
	} {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^TestSourcesFollowTheSeed$")
		cmd.Env = append(os.Environ(), "PATH="+t.TempDir(), runtimeVariable+"=", c.variable)
		out, err := cmd.CombinedOutput()
		if failed := err != nil; failed != c.fails || !strings.Contains(string(out), c.want) {
			t.Errorf("%s: got %v, want failure = %v and %q in:\n%s", c.name, err, c.fails, c.want, out)
		}
	}
}

func printDraws(t *testing.T) {
	set, cases, woken, closed := map[string]bool{}, "", make(chan int, 40), make(chan int)
	close(closed)
	var wg sync.WaitGroup
	for i := range cap(woken) {
		set[fmt.Sprint(i)] = true
		select {
		case <-closed:
			cases += "a"
		case <-closed:
			cases += "b"
		}
		wg.Go(func() {
			time.Sleep(time.Second)
			woken <- i
		})
	}
	wg.Wait()
	t.Log("drew crypto/rand", cryptorand.Text())
	t.Log("drew math/rand", randv1.Int63())
	t.Log("drew math/rand/v2", rand.Uint64())
	t.Log("drew maphash", maphash.String(maphash.MakeSeed(), "key"))
	t.Log("drew map order", slices.Collect(maps.Keys(set)))
	t.Log("drew select", cases)
	t.Log("drew timers", <-woken, <-woken, <-woken, <-woken)
}
