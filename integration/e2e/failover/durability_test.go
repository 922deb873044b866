package failover

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
)

// newDurableSet returns a replica set in no-loss mode that survives a power failure.
func newDurableSet(t *testing.T) *harness.Set {
	s := harness.StartSet(t, harness.Plain, harness.With(reference.AOF))
	s.SetNoLoss("yes")
	s.AwaitSettled()
	return s
}

// awaitFiles waits until each pattern matches a file in p's directory, and p reports no file as lost.
func awaitFiles(p *harness.Process, patterns ...string) {
	p.T.Helper()
	harness.Eventually(p.T, func() error {
		for _, pattern := range patterns {
			if found, _ := filepath.Glob(filepath.Join(p.Dir, pattern)); found == nil {
				return fmt.Errorf("%s has no %s", p.Name, pattern)
			}
		}
		if r, err := harness.Query(p, "INFO"); err != nil || strings.Contains(r.Text, "vedette_file_faults") {
			return fmt.Errorf("%s reports a lost file (%v)", p.Name, err)
		}
		return nil
	})
}

func TestDurabilityIsChecked(t *testing.T) {
	harness.Parallel(t)
	s := newDurableSet(t)
	s.WriteKeys(s.Servers[0], "before")

	// A marker file that cannot be rewritten is reported until it can.
	marker := filepath.Join(s.Servers[1].Dir, "dump.rdb.no-loss")
	harness.Must(t, errors.Join(os.Mkdir(marker+".new", 0o700), os.Remove(marker)))
	s.AwaitNoLossState("degraded")
	s.AwaitStatus(1, "no-loss marker file")
	harness.Must(t, os.Remove(marker+".new"))
	s.AwaitNoLossState("safe")

	// A setting that ends the guarantee is accepted with a warning, and reported until it is confirmed.
	s.MustTool([]string{"Warning: with appendfsync no"}, "config", "set", "appendfsync", "no")
	s.AwaitStatus(1, "runs with appendfsync no")
	s.MustTool(nil, "config", "ignore", "appendfsync")
	s.AwaitStatus(0, "runs with appendfsync no")
	s.MustTool(nil, "config", "set", "appendfsync", "always")

	// The set has no save points, so it would be left without persistence.
	s.RefusedTool("would end all persistence", "config", "set", "appendonly", "no")
	s.MustTool([]string{"loses all data"}, "config", "set", "appendonly", "no", "--force")
	s.AwaitStatus(1, "no save points either")
	s.MustTool(nil, "config", "set", "appendonly", "yes")
	s.AwaitNoLossState("safe")

	// Every process loses its files, and then they all crash.
	for _, p := range s.Servers {
		harness.Must(t, errors.Join(harness.DeleteLive(t, filepath.Join(p.Dir, "appendonlydir")), os.Remove(filepath.Join(p.Dir, "dump.rdb.no-loss"))))
	}
	for _, p := range s.Sentinels {
		harness.Must(t, os.Rename(p.Dir, p.Dir+".moved"))
	}
	for _, p := range s.Servers {
		awaitFiles(p, "appendonlydir/*.manifest", "dump.rdb.no-loss")
	}
	for _, p := range s.Sentinels {
		awaitFiles(p, "sentinel.conf", "vedette-sentinel-*/raft.db")
	}
	s.AwaitSettled()
	s.WriteKeys(s.Servers[0], "after")
	all := append(s.Servers[:len(s.Servers):len(s.Servers)], s.Sentinels...)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.Restart()
	}
	s.AwaitNoLossState("safe")
	master := s.AwaitMaster(nil)
	s.CheckKeys(master, "before")
	s.CheckKeys(master, "after")
}

func TestLostNodesFileIsRewritten(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(harness.FreePort(t)))
	id := harness.Dial(t, p).Do("CLUSTER", "MYID").Text
	path := filepath.Join(p.Dir, "nodes.conf")
	for _, damage := range []func() error{func() error { return os.Truncate(path, 5) }, func() error { return harness.DeleteLive(t, p.Dir) }} {
		harness.Must(t, damage())
		harness.Eventually(t, func() error {
			if text, err := os.ReadFile(path); !strings.Contains(string(text), id) {
				return fmt.Errorf("nodes.conf: %q (%v)", text, err)
			}
			return nil
		})
		awaitFiles(p)
	}
}
