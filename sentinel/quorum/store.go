package quorum

import (
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

type (
	// StoreHealth holds the write metrics of the Raft store.
	StoreHealth = raftstore.Health
	// StoreTrouble describes a write fault of the Raft store.
	StoreTrouble = raftstore.Fault
)

// Values of StoreTrouble.Kind.
const (
	StoreFailing = raftstore.Failing // writes fail: the disk is full, or broken
	StoreStalled = raftstore.Stalled // a write is hanging
	StoreFull    = raftstore.Full    // the disk is full, and no write has failed yet
)

// StoreHealth returns the current write metrics.
func (q *Quorum) StoreHealth() StoreHealth { return q.store.Health() }

// SlowWrites returns the shortest of the last three writes if all were slow, and otherwise 0.
func (q *Quorum) SlowWrites() time.Duration { return q.store.SlowWrites() }

// Store is a sentinel's persistent state: the Raft log, term, vote and snapshots, plus its metadata. It is locked
// while open.
type Store struct{ store *raftstore.Store }

// OpenStore opens or creates <dir>/vedette-sentinel-<port>, mode 0700. It fails if another process
// has it open. A corrupt store is moved to a subdirectory and replaced by an empty one.
func OpenStore(dir string, port int, log zerolog.Logger) (*Store, error) {
	store, err := raftstore.Open(dir, port, log)
	if err != nil {
		return nil, err
	}
	return &Store{store}, nil
}

// Close closes a store that was not passed to a [Quorum].
func (s *Store) Close() error { return s.store.Close() }

// Slow adds delay to every write, for benchmarks.
func (s *Store) Slow(delay time.Duration) { s.store.Slow(delay) }

// Watch registers the store's files. The membership loop replaces the store if they are lost.
func (s *Store) Watch(files *durable.Set) { s.store.Watch(files) }

// MemoryDisk is an in-memory Raft store for simulations. It outlives the sentinel that uses it and
// loses unsynced writes on [MemoryDisk.Crash]. It is safe for concurrent use.
type MemoryDisk struct{ disk *raftstore.MemoryDisk }

// NewMemoryDisk returns an empty disk.
func NewMemoryDisk() *MemoryDisk { return &MemoryDisk{raftstore.NewMemoryDisk()} }

// SetDelay sets the write latency, also for writes in progress. A crash during the delay loses the
// write.
func (d *MemoryDisk) SetDelay(delay time.Duration) { d.disk.SetDelay(delay) }

// SetFull sets whether writes fail with ENOSPC.
func (d *MemoryDisk) SetFull(full bool) { d.disk.SetFull(full) }

// Crash simulates a crash of the process that has the disk open, losing the writes in progress. The
// simulated process keeps running until it is stopped, and its writes succeed on a private copy, so
// disconnect its network first.
func (d *MemoryDisk) Crash() { d.disk.Crash() }

// Copy returns a clone of the disk.
func (d *MemoryDisk) Copy() *MemoryDisk { return &MemoryDisk{d.disk.Copy()} }

// Erase is like Crash but also wipes the disk.
func (d *MemoryDisk) Erase() { d.disk.Erase() }

// Open returns a Store backed by the disk. It is the in-memory counterpart of OpenStore.
func (d *MemoryDisk) Open() *Store { return &Store{d.disk.Open()} }
