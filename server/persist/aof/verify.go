package aof

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/platform/durable"
)

// expected describes the files of the manifest as the Folder left them. Folder.mu guards it.
type expected struct {
	manifest fs.FileInfo
	sealed   map[string]fs.FileInfo // the files before tail, by name
	tail     *Log                   // the file that is appended to; nil until the AOF is in use
	// loss is set from the discovery that a file is lost until the next Publish. It needs no lock.
	loss atomic.Pointer[error]
	kept string // the subdirectory that keepFiles has chosen for this loss, or ""
	// inherited is set if this process wrote the files before it disabled the AOF; see Folder.Inherit.
	inherited bool
}

// expect starts to check the files of the manifest, the last of which is tail. base describes a new base
// file before it got its name, or is nil.
func (f *Folder) expect(tail *Log, base fs.FileInfo) {
	x := &f.expected
	x.sealed, x.tail, x.kept = map[string]fs.FileInfo{}, tail, ""
	for _, e := range f.manifest.Files() {
		if e == f.manifest.Base && base != nil {
			x.sealed[e.Name] = base
		} else if e.Name != tail.Entry.Name {
			x.sealed[e.Name] = f.stat(e.Name)
		}
	}
	if x.manifest == nil {
		x.manifest = f.stat(f.name + manifestSuffix)
	}
	x.loss.Store(nil)
}

// stat returns nil if the file cannot be examined. Verify then treats it as lost.
func (f *Folder) stat(name string) fs.FileInfo {
	info, _ := os.Stat(f.Path(name))
	return info
}

// onDisk reports whether the files are in the operating system's file system, rather than simulated.
func (f *Folder) onDisk() bool { return f.disk == FS(Disk{}) }

// Loss returns why a restart would not load the AOF as it was written, or nil. It does no I/O: it is
// what [Folder.Verify] has found since the last [Folder.Publish].
func (f *Folder) Loss() error {
	if err := f.expected.loss.Load(); err != nil {
		return *err
	}
	return nil
}

// Verify checks that the manifest, its files and the lock file are still in the directory, and intact.
func (f *Folder) Verify() error {
	if !f.onDisk() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	if err := f.Loss(); err != nil {
		return err
	}
	err := errors.Join(f.verifyFiles()...)
	if durable.IsLoss(err) {
		// Lock the directory before the loss can start a rewrite, but report the loss in any case.
		reclaimErr := f.reclaim(true)
		f.expected.loss.Store(&err)
		return errors.Join(err, reclaimErr)
	}
	return errors.Join(err, f.verifyLock())
}

func (f *Folder) verifyFiles() (errs []error) {
	x := &f.expected
	if x.tail == nil {
		return nil
	}
	for name, was := range x.sealed {
		errs = append(errs, durable.Unchanged(f.Path(name), was))
	}
	return append(errs, durable.Unchanged(f.Path(f.name+manifestSuffix), x.manifest), x.tail.verify())
}

func (f *Folder) verifyLock() error {
	if f.lock == nil {
		return nil
	}
	return durable.Linked(f.Path(f.name+lockSuffix), identity(f.lock), 0)
}

// identity returns what [os.SameFile] needs to recognize an open file, or nil for a simulated one.
func identity(f File) fs.FileInfo {
	var info fs.FileInfo
	if file, ok := f.(diskFile); ok {
		info, _ = file.Stat()
	}
	return info
}

// Reclaim prepares the directory for a rewrite after [Folder.Verify] has failed: it recreates and locks
// it. It returns ErrInUse if the directory is now another server's.
func (f *Folder) Reclaim() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reclaim(f.Loss() != nil)
}

func (f *Folder) reclaim(lost bool) error {
	if f.closed || !f.onDisk() {
		return nil
	}
	if durable.IsLoss(f.verifyLock()) {
		if err := durable.RestoreDir(filepath.Dir(f.dir)); err != nil {
			return err
		}
		old := f.lock
		if err := f.acquireLock(); err != nil {
			return err
		}
		old.Close()
	}
	if lost && f.expected.kept == "" {
		_ = f.keepFiles() // Publish tries again
	}
	return nil
}

// verify checks that the file is still at its path, and that no other process has changed its size. It is
// safe to call during a write.
func (l *Log) verify() error {
	path := *l.path.Load()
	if err := durable.Linked(path, l.identity, l.size.Load()); err != nil {
		return err
	}
	now, err := durable.Stat(path)
	if err == nil && now.Size() > l.maxSize.Load() {
		return durable.Lost(path, durable.ErrReplaced)
	}
	return err
}
