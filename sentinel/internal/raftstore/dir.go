package raftstore

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/platform/durable"
)

// storeDir is the locked directory of an open store. It detects that the store's files have been unlinked,
// moved, replaced or truncated. Such a store is replaced like a corrupt one, because a restart would
// forget its votes. It is safe for concurrent use.
type storeDir struct {
	path string
	loss atomic.Pointer[error] // what verify has found, until the store is replaced

	mu   sync.Mutex // guards what follows; held during I/O
	lock *os.File
	db   *boltStore  // nil while the store is closed
	file fs.FileInfo // raft.db, with the largest size seen: it never shrinks
}

// claim locks the directory, which it creates if needed. It does nothing if the lock is still held.
func (d *storeDir) claim() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock != nil && !durable.IsLoss(d.verifyLock()) {
		return nil
	}
	if err := durable.RestoreDir(d.path); err != nil {
		return err
	}
	lock, err := lockDir(d.path)
	if err != nil {
		return err
	}
	if d.lock != nil {
		d.lock.Close()
	}
	d.lock = lock
	return nil
}

func (d *storeDir) release() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lock.Close()
}

// opened starts to check db, or stops checking if it is nil.
func (d *storeDir) opened(db *boltStore) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.db = db; db != nil {
		d.file, _ = os.Stat(filepath.Join(d.path, boltFile)) // if this fails, so does verify
		d.loss.Store(nil)
	}
}

// lost returns what verify has found. It does no I/O.
func (d *storeDir) lost() error {
	if err := d.loss.Load(); err != nil {
		return *err
	}
	return nil
}

func (d *storeDir) verify() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.lost(); err != nil || d.db == nil {
		return err
	}
	err := errors.Join(d.verifyBolt(), d.verifySnapshots())
	if durable.IsLoss(err) {
		d.loss.Store(&err)
		return err
	}
	return errors.Join(err, d.verifyLock())
}

func (d *storeDir) verifyLock() error {
	info, err := d.lock.Stat()
	if err != nil {
		return err
	}
	return durable.Linked(d.lock.Name(), info, 0)
}

func (d *storeDir) verifyBolt() error {
	path := filepath.Join(d.path, boltFile)
	if d.file == nil {
		return durable.Lost(path, durable.ErrMissing)
	}
	if err := durable.Linked(path, d.file, d.file.Size()); err != nil {
		return err
	}
	if now, err := os.Stat(path); err == nil && os.SameFile(now, d.file) && now.Size() > d.file.Size() {
		d.file = now
	}
	return nil
}

// verifySnapshots checks that there is a snapshot if the Raft log has been compacted.
func (d *storeDir) verifySnapshots() error {
	dir := filepath.Join(d.path, snapshotsDir)
	if _, err := durable.Stat(dir); err != nil {
		return err
	}
	if first, err := d.db.FirstIndex(); err != nil || first <= 1 {
		return nil // Raft finds and reports corruption
	}
	snapshots, err := os.ReadDir(dir)
	if err != nil || slices.ContainsFunc(snapshots, func(e fs.DirEntry) bool { return hasSnapshotFiles(filepath.Join(dir, e.Name())) }) {
		return err
	}
	if first, err := d.db.FirstIndex(); err != nil || first <= 1 {
		return nil // the sentinel has just left its cluster
	}
	return durable.Lost(dir, durable.ErrMissing)
}

func hasSnapshotFiles(dir string) bool {
	return !slices.ContainsFunc([]string{"meta.json", "state.bin"}, func(name string) bool { // named by the Raft library
		info, err := durable.Stat(filepath.Join(dir, name))
		return durable.IsLoss(err) || err == nil && info.Size() == 0
	})
}

// Watch registers the store's files. The membership loop replaces the store if they are lost.
func (s *Store) Watch(files *durable.Set) {
	if s.dir != nil {
		files.Watch(durable.Watch{Name: "Raft store", Verify: s.dir.verify, Repair: s.dir.claim})
	}
}

// Lost returns an error if a restart would not find what was written to the store.
func (s *Store) Lost() error {
	if s.dir == nil {
		return nil
	}
	return s.dir.lost()
}
