package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// WriteAtomic replaces the file at path by data so that a crash at any instant
// leaves the old text or the new one: a temporary file next to it, fsync, rename,
// fsync of the directory. An existing file keeps its mode; a new one gets perm.
// A symbolic link is followed and stays.
//
// Where the directory does not allow that but the file itself can be written
// (a single file mounted into a container), it is written in place and fsynced,
// which a crash may tear.
func WriteAtomic(path string, data []byte, perm os.FileMode) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	if st, err := os.Stat(path); err == nil {
		perm = st.Mode().Perm()
	}
	err := atomicfile.WriteBytes(path, atomicfile.Options{Perm: perm}, data)
	if onlyInPlace(err) {
		return overwriteFile(path, data)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// onlyInPlace reports that a failed replacement is worth a try in place: the
// directory is not writable, or the file is a mount point.
func onlyInPlace(err error) bool {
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
