package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// FileOptions configure a [File].
type FileOptions struct {
	Name     string // see Watch
	Optional bool   // see Watch
	Perm     fs.FileMode
	// NoSync writes in place and without fsync, for a file whose loss in a power failure is harmless.
	NoSync bool
	// Follow removes the file at the previous path once it has been written at a new one.
	Follow bool
	// Shared means that other processes may write the file too, so that only a missing or empty one is lost.
	Shared bool
}

// File is a small state file whose contents are kept in memory, so that [Set.Check] can write it again.
// It is safe for concurrent use.
type File struct {
	o      FileOptions
	report func(error)
	wanted atomic.Pointer[contents] // nil if there should be no file

	mu      sync.Mutex // guards what follows; held during I/O
	written *contents  // what is on disk, or nil
	info    fs.FileInfo
	path    string // where a version of the file may exist, or ""
}

type contents struct {
	path string
	text []byte
}

var errUnwritten = errors.New("not written yet")

// File registers a state file, which does not exist until it is written.
func (s *Set) File(o FileOptions) *File {
	f := &File{o: o}
	f.report = s.Watch(Watch{Name: o.Name, Optional: o.Optional, Verify: f.verify, Repair: f.repair})
	return f
}

// Path returns where the file should be, or "". It does no I/O.
func (f *File) Path() string {
	if c := f.wanted.Load(); c != nil {
		return c.path
	}
	return ""
}

// Put sets the file's path and contents without any I/O. [File.Flush] or the next check writes them.
func (f *File) Put(path string, text []byte) { f.wanted.Store(&contents{path, text}) }

// Flush writes the last contents atomically and durably, unless they are already written. After an
// error, each check tries again.
func (f *File) Flush() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.flush()
	f.report(err)
	return err
}

// Write is Put followed by Flush.
func (f *File) Write(path string, text []byte) error {
	f.Put(path, text)
	return f.Flush()
}

// WriteOrEmpty is like Write, for a file whose old contents must not outlive a failed write. It then
// truncates the file, which needs no free space.
func (f *File) WriteOrEmpty(path string, text []byte) error {
	f.Put(path, text)
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.flush()
	if err != nil && f.written == nil {
		err = errors.Join(err, truncate(path))
	}
	f.report(err)
	return err
}

func truncate(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// Adopt starts to check an existing file that contains text.
func (f *File) Adopt(path string, text []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Put(path, text)
	f.written, f.path = f.wanted.Load(), path
	f.info, _ = os.Stat(path) // if this fails, the next check writes the file
}

// Remove deletes the file, if there is one. After an error, each check tries again.
func (f *File) Remove() {
	if f.wanted.Swap(nil) != nil {
		_ = f.Flush() // the Set logs and reports the error
	}
}

func (f *File) verify() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.verifyLocked()
}

func (f *File) verifyLocked() error {
	switch c := f.wanted.Load(); {
	case c == nil && f.path == "":
		return nil
	case c == nil || c != f.written || c.path != f.path:
		return errUnwritten
	case f.o.Shared:
		info, err := Stat(c.path)
		if err == nil && info.Size() == 0 {
			return Lost(c.path, ErrTruncated)
		}
		return err
	default:
		return Unchanged(c.path, f.info)
	}
}

func (f *File) repair() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if IsLoss(f.verifyLocked()) {
		f.written = nil
	}
	if path := f.Path(); path != "" {
		if err := RestoreDir(filepath.Dir(path)); err != nil {
			return err
		}
	}
	return f.flush()
}

func (f *File) flush() error {
	c, path := f.wanted.Load(), ""
	if c != nil {
		path = c.path
	}
	if c != nil && c != f.written {
		if f.written = nil; f.path == "" {
			f.path = path // even a failed write may create the file
		}
		if err := f.write(c); err != nil {
			return err
		}
	}
	f.written = c
	if f.path != "" && f.path != path && (c == nil || f.o.Follow) {
		if _, err := Stat(f.path); !IsLoss(err) {
			if err := os.Remove(f.path); err != nil {
				return err
			}
		}
	}
	f.path = path
	return nil
}

// write reads f.info through the descriptor, because the path may already name another file afterwards.
func (f *File) write(c *contents) error {
	fill := func(file *os.File) (err error) {
		if _, err = file.Write(c.text); err == nil { // on NFS, Stat flushes the data and so fixes the time
			f.info, err = file.Stat()
		}
		return err
	}
	if !f.o.NoSync {
		return atomicfile.Write(c.path, atomicfile.Options{Perm: f.o.Perm, Temp: c.path + ".new", RequireDirSync: !f.o.Optional}, fill)
	}
	file, err := os.OpenFile(c.path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, f.o.Perm)
	if err != nil {
		return err
	}
	return errors.Join(fill(file), file.Close())
}
