package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/integration/internal/replay/recording"
	"github.com/vedette-ha/vedette/integration/internal/simruntime"
)

var (
	repeats = flag.Int("repeats", 2, "how often TestOneRunPerSeed runs each seed, at least")
	failing = flag.Bool("fail", false, "be the failing run of TestFailedRunKeepsItsTrace")
)

// The trace covers the order and time of all steps, the sentinels' IDs, and replication IDs and offsets. An
// occasional run diverges (see README.md), so the test requires only that a trace repeats within five runs.
func TestOneRunPerSeed(t *testing.T) {
	simruntime.RequireSeeded(t)
	n := fmt.Sprint(max(*seed, 1))
	for _, test := range []string{"TestSeeds/", "TestNoLossSeeds/", "TestShardSeeds/", "TestProxySeeds/no-loss/"} {
		traces := map[string]int{}
		runs := 0
		for ; runs < *repeats || runs == len(traces) && runs < 5; runs++ {
			out, _ := simruntime.Output(test+n, "-seed="+n) // a failure must repeat too
			traces[regexp.MustCompile(`trace \w+, \d{3,} steps`).FindString(out)]++
		}
		if t.Log(test+n, traces); len(traces) == runs || traces[""] > 0 {
			t.Errorf("no trace repeats; compare the .steps files of two runs with -record")
		}
	}
}

func TestFailedRunKeepsItsTrace(t *testing.T) {
	if *failing {
		withUncheckedCluster(t, 1, func(*cluster) {})
		t.Fatal("a check after the run fails")
	}
	out, _ := simruntime.Output(t.Name(), "-fail")
	kept := regexp.MustCompile(`The trace is in (.*)\n.*-run '\^` + t.Name()).FindStringSubmatch(out)
	if kept == nil {
		t.Fatal(out)
	}
	files, _ := filepath.Glob(kept[1])
	traced, replayed := 0, 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if strings.HasSuffix(file, ".events") {
			err = recording.Replay(strings.NewReader(string(text)), func(failover.Event, *recording.Output) { replayed++ })
		} else {
			traced += strings.Count(string(text), " event ")
		}
		if err = errors.Join(err, os.Remove(file)); err != nil {
			t.Error(err)
		}
	}
	if traced == 0 || replayed != traced {
		t.Errorf("%q: %d events were traced, and %d replayed", files, traced, replayed)
	}
}
