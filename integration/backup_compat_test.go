package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Archives that the first version wrote can be listed, verified and restored.
func TestBackupFormat1(t *testing.T) {
	t.Parallel()
	key, err := filepath.Abs("testdata/backup/test.key")
	if err != nil {
		t.Fatal(err)
	}
	target := startVedette(t)
	for name, flags := range map[string][]string{"plain": nil, "encrypted": {"--identity", key}} {
		b := newBackupTool(t, "--server", target.Addr())
		if err := os.CopyFS(b.dir, os.DirFS("testdata/backup/"+name)); err != nil {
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
			if got := strings.Join(slices.Sorted(slices.Values(keysOf(t, target.Addr()))), " "); got != want {
				t.Errorf("%s %q: the keys are %q, want %q", name, point, got, want)
			}
		}
	}
}

// Servers and sentinels of an older version are backed up. Once the master is upgraded, they follow a
// restore.
func TestLongBackupOfOlderVersion(t *testing.T) {
	needExtraRounds(t)
	t.Parallel()
	old := buildRelease(t, withoutLineage)
	s := newSetWith(t, debugConf, old, old, vedette)
	s.addSentinels(old, 3)
	b := newBackupTool(t, "--sentinel", s.sentinels[0].Addr())
	s.writeKeys(s.data[0], "snapshot")
	b.record()
	s.writeKeys(s.data[0], "stream")
	want, at := contentsOf(t, s.data[0].Addr()), b.mark(s.data[0].Addr())
	b.fails("--to-dir", "restore")
	want.check(t, "--to-dir", b.restored(old))

	mustOK(t, s.data[1].Addr(), "CONFIG", "SET", "replica-priority", "0")
	eventually(t, func() error {
		for _, p := range s.sentinels {
			if r, err := query(p, "SENTINEL", "REPLICAS", setName); !strings.Contains(r.raw, "priority\r\n$1\r\n0\r\n") {
				return fmt.Errorf("%s has not seen the priority (%v)", p.name, err)
			}
		}
		return nil
	})
	master := s.failOver(s.sentinels[0])
	s.writeKeys(master, "replaced")
	b.must("restore", "--at", at)
	for _, p := range s.data {
		want.check(t, p.name, contentsOf(t, p.Addr()))
	}
	mustOK(t, master.Addr(), "SET", "after", "restore")
	s.awaitSettled()
	b.mark(master.Addr())
	contentsOf(t, master.Addr()).check(t, "the stream after the restore", b.restored(vedette))
}
