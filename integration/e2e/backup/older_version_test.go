package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Archives that the first version wrote can be listed, verified and restored.
func TestBackupFormat1(t *testing.T) {
	harness.Parallel(t)
	key, err := filepath.Abs("testdata/test.key")
	if err != nil {
		t.Fatal(err)
	}
	target := harness.StartVedette(t)
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {"--identity", key}} {
		b := newBackupTool(t, "--server", target.Addr())
		if err := os.CopyFS(b.dir, os.DirFS("testdata/"+name)); err != nil {
			t.Fatal(err)
		}
		b.must("verify", flags...)
		l := b.list()
		if len(l.Backups) != 1 || len(l.Ranges) != 1 || len(l.Flushes) != 1 {
			t.Fatalf("%s: %+v", name, l)
		}
		for want, point := range map[string][]string{
			"snapshot":                 {"--backup", l.Backups[0].ID},
			"failover snapshot stream": {"--at", l.Flushes[0].Before},
			"flushed":                  nil,
		} {
			b.must("restore", append(point, flags...)...)
			if got := strings.Join(slices.Sorted(slices.Values(harness.KeysOf(t, target.Addr()))), " "); got != want {
				t.Errorf("%s %q: the keys are %q, want %q", name, point, got, want)
			}
		}
	}
}

// Servers and sentinels of an older version are backed up. Once the master is upgraded, they follow a
// restore.
func TestLongBackupOfOlderVersion(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	old := harness.BuildRelease(t, harness.WithoutLineage)
	s := harness.StartSet(t, harness.Plain, harness.Servers(old, old, harness.Vedette), harness.ServerLines(debugConf),
		harness.Sentinels(old, 3))
	b := newBackupTool(t, "--sentinel", s.Sentinels[0].Addr())
	s.WriteKeys(s.Servers[0], "snapshot")
	b.record()
	s.WriteKeys(s.Servers[0], "stream")
	want, at := contentsOf(t, s.Servers[0].Addr()), b.mark(s.Servers[0].Addr())
	b.fails("--to-dir", "restore")
	want.check(t, "--to-dir", b.restored(old))

	harness.MustOK(t, s.Servers[1].Addr(), "CONFIG", "SET", "replica-priority", "0")
	harness.Eventually(t, func() error {
		for _, p := range s.Sentinels {
			if r, err := harness.Query(p, "SENTINEL", "REPLICAS", harness.MasterName); !strings.Contains(r.Raw, "priority\r\n$1\r\n0\r\n") {
				return fmt.Errorf("%s has not seen the priority (%v)", p.Name, err)
			}
		}
		return nil
	})
	master := s.FailOver(s.Sentinels[0])
	s.WriteKeys(master, "replaced")
	b.must("restore", "--at", at)
	for _, p := range s.Servers {
		want.check(t, p.Name, contentsOf(t, p.Addr()))
	}
	harness.MustOK(t, master.Addr(), "SET", "after", "restore")
	s.AwaitSettled()
	b.mark(master.Addr())
	contentsOf(t, master.Addr()).check(t, "the stream after the restore", b.restored(harness.Vedette))
}
