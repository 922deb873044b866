// Package atomicfile replaces files atomically and durably: it writes a temporary file in the same
// directory, fsyncs it, renames it and fsyncs the directory. After a crash at any point, the file
// has either its old or its complete new contents.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Options configure [Write].
type Options struct {
	// Perm is the mode of the new file. The umask applies only if Temp is set.
	Perm fs.FileMode
	// Temp is the path of the temporary file, in the target's directory. A fixed path lets the caller
	// reclaim what a crash left behind, but allows only one writer. The default is a unique hidden file.
	Temp string
	// RequireDirSync makes it an error if the directory is unreadable or its file system cannot fsync
	// directories. By default the rename is then left to the kernel's writeback.
	RequireDirSync bool
}

// Write replaces path with a file that fill writes. If fill or any step up to the rename fails, path
// is unchanged and the temporary file is removed. fill must not close the file.
func Write(path string, o Options, fill func(*os.File) error) error {
	f, err := createTemp(path, o)
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // best effort: report the original error, not a failed cleanup
		return err
	}
	err = SyncDir(filepath.Dir(path))
	if !o.RequireDirSync && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL)) {
		return nil
	}
	return err
}

// WriteBytes is [Write] for contents that are in memory.
func WriteBytes(path string, o Options, contents []byte) error {
	return Write(path, o, func(f *os.File) error {
		_, err := f.Write(contents)
		return err
	})
}

func createTemp(path string, o Options) (*os.File, error) {
	if o.Temp != "" {
		// What is there is replaced, never opened: the directory's owner may have put a link there.
		if err := syscall.Unlink(o.Temp); err != nil && err != syscall.ENOENT {
			return nil, &fs.PathError{Op: "open", Path: o.Temp, Err: err}
		}
		return os.OpenFile(o.Temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, o.Perm)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*.tmp")
	if err != nil || o.Perm == 0o600 { // os.CreateTemp already uses mode 0600
		return f, err
	}
	if err := f.Chmod(o.Perm); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return f, nil
}

// SyncDir makes changes to the entries of dir, such as a rename, durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
