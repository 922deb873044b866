package daemon

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

func TestForeignPIDFileIsKept(t *testing.T) {
	f := pidFile{path: filepath.Join(t.TempDir(), "pid")}
	if err := f.write(); err != nil {
		t.Fatal(err)
	}
	if b, _ := os.ReadFile(f.path); string(b) != strconv.Itoa(os.Getpid())+"\n" {
		t.Errorf("the PID file contains %q", b)
	}
	if err := os.WriteFile(f.path, []byte("1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.remove()
	if _, err := os.Stat(f.path); err != nil {
		t.Errorf("removed: %v", err)
	}
}
