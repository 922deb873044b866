package objects

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func tempDirectory(t *testing.T) (Store, string) {
	root := t.TempDir()
	s, err := Open(root, Options{})
	must(t, err)
	return s, root
}

func TestDirectoryCleansOnlyItsOwnFiles(t *testing.T) {
	s, root := tempDirectory(t)
	put(t, s, "d/object.tmp", nil)
	foreign := []string{".gitignore", ".dump.rdb.123.tmp", ".put-notes.tmp", ".nfs0001"}
	for _, name := range foreign {
		must(t, os.WriteFile(filepath.Join(root, "d", name), nil, 0o600))
	}
	wantFiles := func(want int) {
		t.Helper()
		if entries, err := os.ReadDir(filepath.Join(root, "d")); err != nil || len(entries) != want {
			t.Errorf("files: %v, %v; want %d", entries, err, want)
		}
	}
	// While Put reads the content, its temporary file is what a crash would leave.
	err := s.Put(t.Context(), "d/x", readerAtFunc(func(p []byte, _ int64) (int, error) {
		wantList(t, s, "d", Object{"d/object.tmp", 0})
		must(t, s.Clean(t.Context(), "d", time.Now().Add(-time.Hour)))
		wantFiles(len(foreign) + 2)
		must(t, s.Clean(t.Context(), "d", time.Now().Add(time.Hour)))
		wantFiles(len(foreign) + 1)
		return len(p), nil
	}), 1)
	if err == nil {
		t.Error("Put succeeded without its temporary file")
	}
}

func TestDirectoryFollowsLinks(t *testing.T) {
	s, root := tempDirectory(t)
	target := t.TempDir()
	must(t, os.Symlink(target, filepath.Join(root, "stream")))
	put(t, s, "stream/1.segment", []byte("12345"))
	must(t, os.Symlink("1.segment", filepath.Join(target, "2.segment")))
	must(t, os.Symlink(target, filepath.Join(target, "cycle")))
	for _, dir := range []string{"", "stream"} {
		wantList(t, s, dir, Object{"stream/1.segment", 5}, Object{"stream/2.segment", 5})
	}
	must(t, os.RemoveAll(target))
	for _, op := range operations(t.Context(), s, "stream/x") {
		wantError(t, op(), "symbolic link to "+target)
	}
	_, err := s.List(t.Context(), "")
	wantError(t, err, "symbolic link to "+target)
}

func TestDirectoryIsAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	s, err := Open(file, Options{})
	must(t, err)
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("Open created the directory: %v", err)
	}
	must(t, os.WriteFile(file, nil, 0o600))
	for _, op := range operations(t.Context(), s, "x") {
		wantError(t, op(), file, "not a directory")
	}
	for _, location := range []string{file, file + "/below"} {
		_, err := Open(location, Options{})
		wantError(t, err, location+" is not a directory")
	}
}

// A file size limit fails a write midway, like a full disk. It affects the whole process, so this
// test is not parallel.
func TestDirectoryFailedWriteLeavesNoFile(t *testing.T) {
	s, root := tempDirectory(t)
	var old syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &old))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 1 << 20, Max: old.Max}))
	err := s.Put(t.Context(), "x", readerAtFunc(zeros), 2<<20)
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &old))
	if !errors.Is(err, syscall.EFBIG) || !strings.HasSuffix(err.Error(), root+"/x: file too large") {
		t.Errorf("Put = %v", err)
	}
	if left, _ := os.ReadDir(root); len(left) > 0 {
		t.Errorf("files are left: %v", left)
	}
}

func TestLongDirectoryPutSpansSeveralSyncs(t *testing.T) {
	tier.Need(t, tier.CI)
	s, _ := tempDirectory(t)
	testRoundTrip(t, s, syncIntervalBytes+1)
}

func TestRootWritesForTheDirectorysOwner(t *testing.T) {
	s, dir := tempDirectory(t)
	const service = 12345
	if os.Chown(dir, service, service) != nil {
		skip.Unsupported(t, "needs root")
	}
	put(t, s, "d/x", []byte("content"))
	for _, name := range []string{"d", "d/x"} {
		var info syscall.Stat_t
		if err := syscall.Stat(filepath.Join(dir, name), &info); err != nil || info.Uid != service || info.Gid != service {
			t.Errorf("%s belongs to %d:%d, %v", name, info.Uid, info.Gid, err)
		}
	}
}
