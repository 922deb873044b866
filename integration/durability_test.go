package integration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newDurableSet returns a replica set in no-loss mode that survives a power failure.
func newDurableSet(t *testing.T) *replicaSet {
	s := newSet(t, vedette, vedette, vedette)
	for _, p := range s.data {
		p.Kill()
		p.Args = append(p.Args, "--appendonly", "yes", "--appendfsync", "always")
		p.restart()
	}
	s.addSentinels(vedette, 3)
	s.setNoLoss("yes")
	s.awaitSafe()
	return s
}

func (s *replicaSet) awaitNoLossState(want string) {
	s.t.Helper()
	for _, p := range s.sentinels {
		eventually(s.t, func() error {
			if m, err := queryMap(p, "SENTINEL", "MASTER", setName); err != nil || m["no-loss-state"] != want {
				return fmt.Errorf("%s: no-loss-state %q (%v)", p.name, m["no-loss-state"], err)
			}
			return nil
		})
	}
}

// deleteLive deletes a directory atomically, since a running process may add files to it meanwhile.
func deleteLive(t *testing.T, dir string) error {
	moved := filepath.Join(t.TempDir(), "deleted")
	err := os.Rename(dir, moved)
	_ = os.RemoveAll(moved) // the cleanup removes what is left
	return err
}

// breakDir makes all writes to p's directory fail. Merely deleting it would not, because p recreates it.
func breakDir(p *process) {
	p.t.Helper()
	must(p.t, errors.Join(deleteLive(p.t, p.Dir), os.WriteFile(p.Dir, nil, 0o600)))
}

// awaitFiles waits until each pattern matches a file in p's directory, and p reports no file as lost.
func awaitFiles(p *process, patterns ...string) {
	p.t.Helper()
	eventually(p.t, func() error {
		for _, pattern := range patterns {
			if found, _ := filepath.Glob(filepath.Join(p.Dir, pattern)); found == nil {
				return fmt.Errorf("%s has no %s", p.name, pattern)
			}
		}
		if r, err := query(p, "INFO"); err != nil || strings.Contains(r.text, "vedette_file_faults") {
			return fmt.Errorf("%s reports a lost file (%v)", p.name, err)
		}
		return nil
	})
}

func TestDurabilityIsChecked(t *testing.T) {
	t.Parallel()
	s := newDurableSet(t)
	s.writeKeys(s.data[0], "before")

	// A marker file that cannot be rewritten is reported until it can.
	marker := filepath.Join(s.data[1].Dir, "dump.rdb.no-loss")
	must(t, errors.Join(os.Mkdir(marker+".new", 0o700), os.Remove(marker)))
	s.awaitNoLossState("degraded")
	s.awaitStatus(1, "no-loss marker file")
	must(t, os.Remove(marker+".new"))
	s.awaitNoLossState("safe")

	// A setting that ends the guarantee is accepted with a warning, and reported until it is confirmed.
	s.mustTool([]string{"Warning: with appendfsync no"}, "config", "set", "appendfsync", "no")
	s.awaitStatus(1, "runs with appendfsync no")
	s.mustTool(nil, "config", "ignore", "appendfsync")
	s.awaitStatus(0, "runs with appendfsync no")
	s.mustTool(nil, "config", "set", "appendfsync", "always")

	// Every process loses its files, and then they all crash.
	for _, p := range s.data {
		must(t, errors.Join(deleteLive(t, filepath.Join(p.Dir, "appendonlydir")), os.Remove(filepath.Join(p.Dir, "dump.rdb.no-loss"))))
	}
	for _, p := range s.sentinels {
		must(t, os.Rename(p.Dir, p.Dir+".moved"))
	}
	for _, p := range s.data {
		awaitFiles(p, "appendonlydir/*.manifest", "dump.rdb.no-loss")
	}
	for _, p := range s.sentinels {
		awaitFiles(p, "sentinel.conf", "vedette-sentinel-*/raft.db")
	}
	s.awaitSettled()
	s.awaitNoLossState("safe")
	s.writeKeys(s.data[0], "after")
	all := append(s.data[:len(s.data):len(s.data)], s.sentinels...)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.restart()
	}
	s.awaitNoLossState("safe")
	master := s.awaitMaster(nil)
	s.checkKeys(master, "before")
	s.checkKeys(master, "after")
}

func TestLostNodesFileIsRewritten(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--cluster-enabled", "yes", "--cluster-port", fmt.Sprint(freePort(t)))
	id := dial(t, p).do("CLUSTER", "MYID").text
	path := filepath.Join(p.Dir, "nodes.conf")
	for _, damage := range []func() error{func() error { return os.Truncate(path, 5) }, func() error { return deleteLive(t, p.Dir) }} {
		must(t, damage())
		eventually(t, func() error {
			if text, err := os.ReadFile(path); !strings.Contains(string(text), id) {
				return fmt.Errorf("nodes.conf: %q (%v)", text, err)
			}
			return nil
		})
		awaitFiles(p)
	}
}
