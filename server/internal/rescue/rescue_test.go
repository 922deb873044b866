package rescue

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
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
	Prune(filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "dump.rdb.alone-5"), 3)
	var left []string
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		left = append(left, e.Name())
	}
	if want := []string{"dump.rdb", "dump.rdb.alone-3", "dump.rdb.alone-4", "dump.rdb.alone-5", "other"}; !slices.Equal(left, want) {
		t.Errorf("remaining files %q, want %q", left, want)
	}
}

func TestUnfinishedRescueFilesAreRemoved(t *testing.T) {
	dir := t.TempDir()
	names := []string{"temp-7-dump.rdb.alone-1.rdb", "temp-7-other.rdb.alone-1.rdb", "dump.rdb.alone-2", "temp-8-dump.rdb.alone-3.rdb"}
	for i, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, time.Time{}, time.Unix(int64(1000+i), 0))); err != nil {
			t.Fatal(err)
		}
	}
	Prune(filepath.Join(dir, "dump.rdb"), filepath.Join(dir, names[2]), 3)
	for i, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); (err != nil) != (i == 0) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
