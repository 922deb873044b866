package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"
)

func newFile(t *testing.T) (s *Set, f *File, path string) {
	log := zerolog.Nop()
	s = NewSet(&log)
	f, path = s.File(FileOptions{Name: "state", Perm: 0o600, Follow: true}), filepath.Join(t.TempDir(), "data", "state")
	check(t, errors.Join(RestoreDir(filepath.Dir(path)), f.Write(path, []byte("first"))))
	return s, f, path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func want(t *testing.T, s *Set, path, text, faults string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != text || s.Faults() != faults {
		t.Errorf("contents %q (%v) and faults %q, want %q and %q", got, err, s.Faults(), text, faults)
	}
}

func TestLostFileIsRewritten(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"unlinked":          os.Remove,
		"truncated":         func(path string) error { return os.Truncate(path, 2) },
		"replaced":          func(path string) error { return os.WriteFile(path, []byte("foreign"), 0o600) },
		"directory deleted": func(path string) error { return os.RemoveAll(filepath.Dir(path)) },
		"directory moved":   func(path string) error { return os.Rename(filepath.Dir(path), filepath.Dir(path)+".old") },
	} {
		t.Run(name, func(t *testing.T) {
			s, _, path := newFile(t)
			check(t, damage(path))
			s.Check()
			want(t, s, path, "first", "")
		})
	}
}

func TestFailedWriteIsReportedAndRetried(t *testing.T) {
	s, f, path := newFile(t)
	check(t, os.Mkdir(path+".new", 0o700))
	if f.WriteOrEmpty(path, []byte("second")) == nil {
		t.Fatal("the write succeeded")
	}
	want(t, s, path, "", "state=Is a directory")
	s.Check()
	want(t, s, path, "", "state=Is a directory")
	check(t, os.Remove(path+".new"))
	s.Check()
	want(t, s, path, "second", "")
}

func TestMovedAndRemovedFilesStayGone(t *testing.T) {
	s, f, path := newFile(t)
	check(t, f.Write(path+"2", []byte("second")))
	want(t, s, path+"2", "second", "")
	f.Remove()
	s.Check()
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) > 0 || s.Faults() != "" {
		t.Errorf("files %v, faults %q", left, s.Faults())
	}
}

func TestReadOnlyOptionalFileIsRetriedButNoFault(t *testing.T) {
	s, _, _ := newFile(t)
	repairs := 0
	s.Watch(Watch{Name: "optional", Optional: true, Verify: func() error { return fs.ErrPermission }, Repair: func() error { repairs++; return nil }})
	for range 1 + readOnlyRetryChecks {
		s.Check()
	}
	if repairs != 2 || s.Faults() != "" {
		t.Errorf("%d repairs, faults %q", repairs, s.Faults())
	}
}
