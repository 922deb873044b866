package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func wantContents(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("contents = %q, %v; want %q", got, err, want)
	}
}

// Readers see the old contents until every step has succeeded, and no temporary file remains.
func TestWriteIsAllOrNothing(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		finish     func(*os.File) error
		err        error
	}{
		{"success", "new", func(*os.File) error { return nil }, nil},
		{"write fails", "old", func(*os.File) error { return syscall.ENOSPC }, syscall.ENOSPC},
		{"fsync fails", "old", (*os.File).Close, os.ErrClosed},
		{"rename fails", "old", func(f *os.File) error { return os.Remove(f.Name()) }, os.ErrNotExist},
	} {
		t.Run(tt.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			for _, temp := range []string{"", path + ".new"} {
				o := Options{Perm: 0o640, Temp: temp}
				if err := WriteBytes(path, o, []byte("old")); err != nil {
					t.Fatal(err)
				}
				err := Write(path, o, func(f *os.File) error {
					_, err := f.WriteString("new")
					wantContents(t, path, "old")
					return errors.Join(err, tt.finish(f))
				})
				if !errors.Is(err, tt.err) {
					t.Errorf("Write = %v, want %v", err, tt.err)
				}
				wantContents(t, path, tt.want)
				if files, _ := os.ReadDir(filepath.Dir(path)); len(files) != 1 {
					t.Errorf("directory has %v, want only the target", files)
				}
			}
		})
	}
}

func TestWriteTruncatesAbandonedTempFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	o := Options{Perm: 0o600, Temp: path + ".new"}
	if err := errors.Join(os.WriteFile(o.Temp, []byte("left by a crash"), 0o600), WriteBytes(path, o, []byte("new"))); err != nil {
		t.Fatal(err)
	}
	wantContents(t, path, "new")
}

// Root also writes into directories of other users, who can put a link in the place of the temporary file.
func TestWriteReplacesALinkAtTemp(t *testing.T) {
	for _, link := range []func(target, name string) error{os.Symlink, os.Link} {
		dir := t.TempDir()
		path, other := filepath.Join(dir, "file"), filepath.Join(dir, "other")
		o := Options{Perm: 0o600, Temp: path + ".new"}
		if err := errors.Join(os.WriteFile(other, []byte("other"), 0o600), link(other, o.Temp), WriteBytes(path, o, []byte("new"))); err != nil {
			t.Fatal(err)
		}
		wantContents(t, path, "new")
		wantContents(t, other, "other")
	}
}
