// Package fscheck predicts whether file operations would succeed, without changing any file.
package fscheck

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/info"
)

// minFreeInodes is more than a start, an AOF rewrite and a configuration rewrite create together.
const minFreeInodes = 8

// Creatable checks that a file can be written or else created. The path of a directory ends with a slash.
// An empty path passes.
func Creatable(op, path string) error {
	if path == "" {
		return nil
	}
	err := unix.Access(path, unix.W_OK)
	if errors.Is(err, fs.ErrNotExist) {
		err = unix.Access(filepath.Dir(filepath.Clean(path)), unix.W_OK)
	} else if st, _ := os.Stat(path); st != nil && st.IsDir() && !strings.HasSuffix(path, "/") {
		err = syscall.EISDIR
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: Abs(path), Err: err}
	}
	return nil
}

// Writable checks that dir and its entries in names can be read and written, or else created.
func Writable(dir string, names ...string) error {
	for _, name := range append([]string{""}, names...) {
		path := dir + "/" + name
		if err := Creatable("write to", path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := unix.Access(path, unix.R_OK); errors.Is(err, fs.ErrPermission) {
			return &fs.PathError{Op: "read", Path: Abs(path), Err: err}
		}
	}
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) == nil && st.Files > 0 && st.Ffree < minFreeInodes { // some file systems have no limit
		return &fs.PathError{Op: "create files in", Path: Abs(dir), Err: errors.New(info.NoInodes)}
	}
	return nil
}

// SocketPath checks that a Unix socket can be created at path. An empty path passes.
func SocketPath(path string) error {
	if path == "" || path[0] == '@' { // an abstract socket has no file
		return nil
	}
	err := unix.Access(filepath.Dir(path)+"/", unix.W_OK)
	if st, _ := os.Lstat(path); st != nil && st.Mode()&fs.ModeSocket == 0 {
		err = syscall.EEXIST
	} else if len(path) >= len(unix.RawSockaddrUnix{}.Path) {
		err = syscall.ENAMETOOLONG
	}
	if err != nil {
		return &fs.PathError{Op: "create the Unix socket", Path: Abs(path), Err: err}
	}
	return nil
}

// Open opens a file for reading. Unlike [os.Open], it does not wait for the writer of a named pipe.
func Open(path string) (*os.File, error) { return os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) }

// ReadStart returns the first bytes of a file.
func ReadStart(path string, limit int64) ([]byte, error) {
	f, err := Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}

// IsPipe reports whether path can be read only once.
func IsPipe(path string) bool {
	st, err := os.Stat(path)
	return err == nil && !st.Mode().IsRegular() && !st.IsDir()
}

// Abs returns path as an absolute path, or unchanged if the working directory is gone.
func Abs(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
