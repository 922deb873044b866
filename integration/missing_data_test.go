package integration

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A master that starts without loading its previously persisted data logs a warning that names the
// file.
func TestStartWithoutTheData(t *testing.T) {
	t.Parallel()
	const field = "vedette_started_without"
	dir := t.TempDir()
	run := func(wantLog string, wantMissing string, args ...string) {
		t.Helper()
		s := startVedette(t, append([]string{"--dir", dir}, args...)...)
		p := dial(t, s)
		if got := p.info("persistence", field); got != wantMissing {
			t.Errorf("%s:%s, want %q", field, got, wantMissing)
		}
		if wantMissing == "" {
			p.do("SET", "a", "1")
			p.do("SAVE")
		}
		s.stop()
		if warned := strings.Contains(s.out.String(), "STARTING WITHOUT DATA"); warned != (wantLog != "") || !strings.Contains(s.out.String(), wantLog) {
			t.Errorf("the log lacks %q:\n%s", wantLog, s.out)
		}
	}
	run("", "")
	run("", "")
	run("dbfilename is other.rdb, which does not exist, but dump.rdb does", "dump.rdb", "--dbfilename", "other.rdb")
	if err := os.Remove(filepath.Join(dir, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	run("dump.rdb is missing: it held 1 keys", "dump.rdb")
	s := startVedette(t, "--dir", dir, "--appendonly", "yes")
	dial(t, s).do("SET", "a", "1")
	s.stop()
	run("with appendonly yes the server would load it", "appendonlydir/appendonly.aof.manifest")
}
