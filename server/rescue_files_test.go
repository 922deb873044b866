package server

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Only the newest rescue files are kept, even if the directory name has glob characters.
func TestPruneRescueFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a[b")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"dump.rdb", "dump.rdb.alone-1", "dump.rdb.alone-2", "dump.rdb.alone-3", "dump.rdb.alone-4", "dump.rdb.alone-5", "other"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pruneRescueFiles(filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "dump.rdb.alone-5"), 3)
	var left []string
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if want := []string{"dump.rdb", "dump.rdb.alone-3", "dump.rdb.alone-4", "dump.rdb.alone-5", "other"}; !slices.Equal(left, want) {
		t.Errorf("remaining files %q, want %q", left, want)
	}
}
