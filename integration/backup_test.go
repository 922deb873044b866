package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The backup and restore commands in docs/backup.md work as written.
func TestBackupPage(t *testing.T) {
	t.Parallel()
	need(t, "redis-cli")
	root := t.TempDir()
	data := filepath.Join(root, "data")
	if err := os.Mkdir(data, 0o755); err != nil {
		t.Fatal(err)
	}
	s := startVedette(t, "--dir", data, "--appendonly", "yes")
	localize := strings.NewReplacer("-p 6379", fmt.Sprint("-p ", s.Port), "/var/lib/vedette-backup", root+"/backup",
		"/var/lib/vedette", data, "vedette check", vedette+" check")
	settings := codeOf(t, "backup.md", "", "")
	run := func(blocks []string) {
		t.Helper()
		script := localize.Replace("set -e\n" + settings[0] + blocks[0])
		if out, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s\n%s", err, script, out)
		}
	}
	p := dial(t, s)
	fillAllTypes(p)
	want := p.do("DEBUG", "DIGEST").text
	run(codeOf(t, "backup.md", "AOF backup", ""))
	run(codeOf(t, "backup.md", "RDB snapshot backup", ""))
	p.do("FLUSHALL")
	run(codeOf(t, "backup.md", "Restore", ""))
	<-s.Done()
	s.start()
	s.waitReady()
	if got := dial(t, s).do("DEBUG", "DIGEST").text; got != want {
		t.Errorf("restored: %s, want %s", got, want)
	}
	rdb := filepath.Join(root, "rdb")
	if err := os.Mkdir(rdb, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(root, "backup.rdb"), filepath.Join(rdb, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	if got := dial(t, startVedette(t, "--dir", rdb)).do("DEBUG", "DIGEST").text; got != want {
		t.Errorf("the RDB file: %s, want %s", got, want)
	}
}
