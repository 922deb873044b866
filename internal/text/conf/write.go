package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// WriteAtomic atomically replaces the file at path with data: it writes and fsyncs a temporary file,
// renames it, and fsyncs the directory. An existing file keeps its mode; a new one gets perm. Symbolic
// links are followed, not replaced.
//
// If the file is writable but cannot be replaced, such as a single file mounted into a container, it is
// overwritten in place and fsynced. A crash can then leave it partially written.
func WriteAtomic(path string, data []byte, perm os.FileMode) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	if st, err := os.Stat(path); err == nil {
		perm = st.Mode().Perm()
	}
	err := atomicfile.WriteBytes(path, atomicfile.Options{Perm: perm}, data)
	if shouldWriteInPlace(err) {
		return overwriteFile(path, data)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// shouldWriteInPlace reports whether err indicates that the directory is not writable or the file is a
// mount point.
func shouldWriteInPlace(err error) bool {
	for _, e := range []error{syscall.EACCES, syscall.EPERM, syscall.EROFS,
		syscall.EBUSY, syscall.EXDEV} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func overwriteFile(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s in place: %w", path, err)
	}
	return nil
}
