// Package raftstore is a sentinel's durable state: the Raft log, term, vote and snapshots ([Store]), and its
// unreplicated metadata ([Local]). It detects corruption, lost files, and slow or full disks.
//
// It does not run Raft, and does not decide when a faulty store is replaced. No other package knows the file format.
package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// The keys under which the Raft library keeps its term and vote.
const (
	KeyCurrentTerm  = "CurrentTerm"
	KeyLastVoteTerm = "LastVoteTerm"
	KeyLastVoteCand = "LastVoteCand"
)

// snapshotsKept is the number of Raft snapshots retained: the newest and one fallback.
const snapshotsKept = 2

// Store is a sentinel's persistent state: the Raft log, term, vote and snapshots, plus its [Meta].
// It is locked while open.
type Store struct {
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Writes    WriteMonitor
	// bolt backs the Raft log store and the stable store. It is nil for an in-memory store
	// (MemoryDisk).
	bolt *boltStore
	dir  *storeDir // nil for an in-memory store

	diskSpace diskSpace

	dropSnapshots func() error
	recreate      func() error // replaces a file that lost data with an empty one
	close         func() error
	free          func() (bytes uint64, known bool) // free disk space; nil for a MemoryDisk
}

// The contents of a store's directory.
const (
	lockFile     = "lock"
	boltFile     = "raft.db"
	snapshotsDir = "snapshots" // name fixed by the Raft library
)

// Open opens or creates <dir>/vedette-sentinel-<port>, mode 0700. It fails if another process
// has it open. A corrupt store is moved to a subdirectory and replaced by an empty one.
func Open(dir string, port int, log zerolog.Logger) (*Store, error) {
	return openStore(dir, port, log, func(path string, cause error) error { return quarantine(path, cause, log) })
}

// OpenIntact is Open, but leaves a corrupt store in place and fails.
func OpenIntact(dir string, port int) (*Store, error) {
	return openStore(dir, port, zerolog.Nop(), func(_ string, cause error) error {
		return fmt.Errorf("%w. Nothing was changed. Recover on another sentinel, or start this one: it replaces the store and uses sentinel.conf", cause)
	})
}

func openStore(dir string, port int, log zerolog.Logger, onCorrupt func(path string, cause error) error) (*Store, error) {
	// The path is absolute, so that it still names the same place if the working directory is moved.
	path, err := filepath.Abs(storePath(dir, port))
	if err == nil {
		err = os.MkdirAll(path, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("create the sentinel's store: %w", err)
	}
	if reason := volatileStorage(path); reason != "" {
		log.Warn().Str("path", path).Msg("the Raft store is in " + reason + " and may not survive a reboot; in production, point dir at persistent storage")
	}
	s := &Store{
		dir:           &storeDir{path: path},
		dropSnapshots: func() error { return clearDir(filepath.Join(path, snapshotsDir)) },
		free:          func() (uint64, bool) { return freeBytes(path) },
	}
	if err := s.dir.claim(); err != nil {
		return nil, err
	}
	if err = s.openFiles(path, log); errors.Is(err, ErrCorrupt) {
		if err = onCorrupt(path, err); err == nil {
			err = s.openFiles(path, log)
		}
	}
	if err != nil {
		return nil, errors.Join(err, s.dir.release())
	}
	s.close = func() error {
		s.dir.opened(nil)
		return errors.Join(s.bolt.close(), s.dir.release())
	}
	s.recreate = func() error {
		if err := s.dir.claim(); err != nil {
			return fmt.Errorf("%w: %w", ErrUnwritable, err)
		}
		s.dir.opened(nil)
		err := s.bolt.close()
		if cause := s.bolt.corruption(); cause != nil {
			err = errors.Join(err, onCorrupt(path, cause))
		} else if cause := s.Lost(); errors.Is(cause, durable.ErrReplaced) {
			err = errors.Join(err, onCorrupt(path, cause)) // keep the foreign file
		}
		err = errors.Join(err, os.RemoveAll(filepath.Join(path, boltFile)), s.dropSnapshots())
		if openErr := s.openFiles(path, log); openErr != nil {
			return fmt.Errorf("%w: %w", ErrUnwritable, errors.Join(err, openErr))
		}
		return nil
	}
	return s, nil
}

func (s *Store) openFiles(path string, log zerolog.Logger) error {
	file := filepath.Join(path, boltFile)
	db, err := openBolt(file)
	if err != nil {
		return fmt.Errorf("open the sentinel's store %s: %w", file, err)
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(path, snapshotsKept, RaftLogger(log))
	if err != nil {
		return errors.Join(fmt.Errorf("open the sentinel's snapshots: %w", err), db.close())
	}
	s.bolt, s.Logs, s.Stable, s.Snapshots = db, db, db, snaps
	s.dir.opened(db)
	return nil
}

// DataLossError returns an error if the open store may have lost data.
func (s *Store) DataLossError() error {
	if s.bolt == nil {
		return s.Writes.dataLossError()
	}
	return errors.Join(s.Writes.dataLossError(), s.bolt.corruption(), s.Lost())
}

func clearDir(path string) error {
	names, err := os.ReadDir(path)
	for _, n := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(path, n.Name())))
	}
	return err
}

// Close closes the store and releases its directory.
func (s *Store) Close() error { return s.close() }

// Recreate replaces a store that has lost data with an empty one. Raft must not be running.
func (s *Store) Recreate() error { return s.recreate() }

// Slow adds delay to every write, for benchmarks.
func (s *Store) Slow(delay time.Duration) { s.Writes.delay = delay }

// lockDir takes an exclusive flock on the store directory's lock file.
func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the sentinel's store: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("the sentinel's store %s is in use by another process", path)
		}
		return nil, fmt.Errorf("lock the sentinel's store %s: %w", path, err)
	}
	return f, nil
}

// volatileStorage describes the storage under path if a reboot may wipe it, and otherwise returns "".
func volatileStorage(path string) string {
	abs, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	if strings.HasPrefix(abs, "/tmp/") || strings.HasPrefix(abs, "/var/tmp/") {
		return "a temporary directory"
	}
	if inMemory(abs) {
		return "an in-memory file system"
	}
	return ""
}

func storePath(dir string, port int) string {
	return filepath.Join(dir, fmt.Sprintf("vedette-sentinel-%d", port))
}

// Probe reports whether a store exists, and returns an error if its files could not be opened or created. It
// takes no lock and changes nothing.
func Probe(dir string, port int) (exists bool, err error) {
	path := storePath(dir, port)
	_, err = os.Stat(path)
	return !errors.Is(err, os.ErrNotExist), fscheck.Writable(path, lockFile, boltFile, snapshotsDir+"/")
}
