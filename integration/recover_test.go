package integration

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Two of three sentinels are lost permanently. After sentinel-recover --alone, the survivor performs a
// failover and admits new members.
func TestSentinelRecover(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	survivor := s.sentinels[0]
	for _, p := range s.sentinels[1:] {
		p.Kill()
	}
	s.sentinels = s.sentinels[:1]
	file := filepath.Join(survivor.Dir, "sentinel.conf")
	if out, err := runRecover(file); err == nil || !strings.Contains(out, "in use by another process") {
		t.Errorf("with the sentinel running: %v\n%s", err, out)
	}
	survivor.stop()
	if out, err := runRecover(file); err != nil || !strings.Contains(out, "of 3 sentinels") ||
		!strings.Contains(out, fmt.Sprintf("master    %s at 127.0.0.1:%d since epoch 0, quorum 2, 2 replicas", setName, s.firstPort)) ||
		!strings.Contains(out, "Nothing was changed") {
		t.Fatalf("dry run: %v\n%s", err, out)
	}
	if out, err := runRecover("--alone", "--yes", file); err != nil || !strings.Contains(out, "It will run as a single-member cluster") {
		t.Fatalf("recovery: %v\n%s", err, out)
	}
	survivor.start()
	eventually(t, func() error { return checkBootstrapped(survivor, 1) })
	if r, err := query(survivor, "SENTINEL", "SENTINELS", setName); err != nil || len(r.elems) != 0 {
		t.Errorf("the survivor still lists sentinels %v, %v", r, err)
	}
	eventually(t, func() error {
		_, err := query(survivor, "SENTINEL", "SET", setName, "quorum", "1")
		return err
	})
	old := s.data[0]
	old.Kill()
	s.firstPort = s.awaitMaster(old).Port
	s.addSentinel(vedette)
	s.addSentinel(vedette)
	for _, p := range s.sentinels {
		eventually(t, func() error { return checkBootstrapped(p, 3) })
	}
	if out, err := runRecover("--yes", "/nonexistent/sentinel.conf"); err == nil {
		t.Errorf("no such file: %s", out)
	}
}

func runRecover(args ...string) (string, error) {
	out, err := exec.Command(vedette, slices.Concat([]string{"sentinel-recover"}, args)...).CombinedOutput()
	return string(out), err
}
