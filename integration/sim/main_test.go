package sim

import (
	"os"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/simruntime"
)

func TestMain(m *testing.M) { os.Exit(simruntime.Main(m)) }

// runParallel runs a subtest in a process of its own. It replaces t.Parallel.
func runParallel(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { simruntime.Isolate(t, func() { f(t) }) })
}
