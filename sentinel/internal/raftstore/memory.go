package raftstore

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// MemoryDisk is an in-memory Raft store for simulations. It outlives the sentinel that uses it and
// loses unsynced writes on [MemoryDisk.Crash]. It is safe for concurrent use.
type MemoryDisk struct {
	mu       sync.Mutex // guards the fields below; never held while waiting
	durable  *raft.InmemStore
	snapshot *memorySnapshot
	owner    *memoryHandle // the handle that is open, nil after a crash
	delay    time.Duration
	full     bool
	changed  chan struct{} // closed and replaced when delay changes
}

// NewMemoryDisk returns an empty disk.
func NewMemoryDisk() *MemoryDisk {
	return &MemoryDisk{durable: raft.NewInmemStore(), changed: make(chan struct{})}
}

// SetDelay sets the write latency, also for writes in progress. A crash during the delay loses the
// write.
func (d *MemoryDisk) SetDelay(delay time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delay = delay
	close(d.changed)
	d.changed = make(chan struct{})
}

// SetFull sets whether writes fail with ENOSPC.
func (d *MemoryDisk) SetFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// Crash simulates a crash of the process that has the disk open, losing the writes in progress. The
// simulated process keeps running until it is stopped, and its writes succeed on a private copy, so
// disconnect its network first.
func (d *MemoryDisk) Crash() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detachOwner()
}

// detachOwner disconnects the disk from its open handle. The caller holds mu.
func (d *MemoryDisk) detachOwner() {
	if d.owner != nil {
		close(d.owner.dead)
		d.owner = nil
	}
}

// Copy returns a clone of the disk.
func (d *MemoryDisk) Copy() *MemoryDisk {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &MemoryDisk{durable: copyStore(d.durable), snapshot: d.snapshot, changed: make(chan struct{})}
}

// Erase is like Crash but also wipes the disk.
func (d *MemoryDisk) Erase() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detachOwner()
	d.durable, d.snapshot = raft.NewInmemStore(), nil
}

// Open returns a Store backed by the disk. It is the in-memory counterpart of the function [Open].
func (d *MemoryDisk) Open() *Store {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.detachOwner()
	h := &memoryHandle{InmemStore: copyStore(d.durable), disk: d, dead: make(chan struct{}), snapshot: d.snapshot}
	d.owner = h
	return &Store{
		Logs:          h,
		Stable:        h,
		Snapshots:     memorySnapshots{h},
		dropSnapshots: func() error { return h.saveSnapshot(nil) },
		recreate:      func() error { return nil },
		close:         func() error { return nil },
	}
}

// copyStore copies a store's log entries and stable values.
func copyStore(from *raft.InmemStore) *raft.InmemStore {
	to := raft.NewInmemStore()
	first, _ := from.FirstIndex() // an InmemStore fails only with "not found"
	last, _ := from.LastIndex()
	for i := first; i > 0 && i <= last; i++ {
		var e raft.Log
		_ = from.GetLog(i, &e)
		_ = to.StoreLog(&e)
	}
	for _, key := range []string{KeyLastVoteCand, storeKey} {
		if v, err := from.Get([]byte(key)); err == nil {
			_ = to.Set([]byte(key), v)
		}
	}
	for _, key := range []string{KeyCurrentTerm, KeyLastVoteTerm} {
		v, _ := from.GetUint64([]byte(key))
		_ = to.SetUint64([]byte(key), v)
	}
	return to
}

// memoryHandle is one sentinel's open handle on a MemoryDisk.
type memoryHandle struct {
	*raft.InmemStore // private view that serves reads
	disk             *MemoryDisk
	dead             chan struct{}   // closed by detachOwner
	snapshot         *memorySnapshot // private view of the snapshot; guarded by disk.mu
}

// write waits for the disk's latency and applies change to the private view. The change also becomes
// durable unless the process has crashed by then.
func (h *memoryHandle) write(change func(s *raft.InmemStore) error) error {
	h.simulateLatency()
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	if h.disk.owner == h {
		if h.disk.full {
			return syscall.ENOSPC
		}
		if err := change(h.disk.durable); err != nil {
			return err
		}
	}
	return change(h.InmemStore)
}

// simulateLatency blocks for the disk's write delay or until a crash.
func (h *memoryHandle) simulateLatency() {
	for start := time.Now(); ; {
		h.disk.mu.Lock()
		left, changed := h.disk.delay-time.Since(start), h.disk.changed
		h.disk.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-changed:
		case <-h.dead:
			return
		}
	}
}

func (h *memoryHandle) StoreLog(e *raft.Log) error {
	return h.write(func(s *raft.InmemStore) error { return s.StoreLog(e) })
}

func (h *memoryHandle) StoreLogs(es []*raft.Log) error {
	return h.write(func(s *raft.InmemStore) error { return s.StoreLogs(es) })
}

func (h *memoryHandle) DeleteRange(first, last uint64) error {
	return h.write(func(s *raft.InmemStore) error { return s.DeleteRange(first, last) })
}

func (h *memoryHandle) Set(k, v []byte) error {
	return h.write(func(s *raft.InmemStore) error { return s.Set(k, v) })
}

func (h *memoryHandle) SetUint64(k []byte, v uint64) error {
	return h.write(func(s *raft.InmemStore) error { return s.SetUint64(k, v) })
}

func (h *memoryHandle) saveSnapshot(s *memorySnapshot) error {
	h.disk.mu.Lock()
	defer h.disk.mu.Unlock()
	if h.disk.owner == h {
		if s != nil && h.disk.full {
			return syscall.ENOSPC
		}
		h.disk.snapshot = s
	}
	h.snapshot = s
	return nil
}

// memorySnapshots keeps the newest complete snapshot of a MemoryDisk.
type memorySnapshots struct{ h *memoryHandle }

// memorySnapshot is both a raft.SnapshotSink and the snapshot stored through it.
type memorySnapshot struct {
	bytes.Buffer
	h    *memoryHandle
	meta raft.SnapshotMeta
}

func (m memorySnapshots) Create(version raft.SnapshotVersion, index, term uint64,
	conf raft.Configuration, confIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	return &memorySnapshot{h: m.h, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d", term, index), Index: index, Term: term,
		Configuration: conf, ConfigurationIndex: confIndex,
	}}, nil
}

func (m memorySnapshots) List() ([]*raft.SnapshotMeta, error) {
	m.h.disk.mu.Lock()
	defer m.h.disk.mu.Unlock()
	if m.h.snapshot == nil {
		return nil, nil
	}
	meta := m.h.snapshot.meta
	return []*raft.SnapshotMeta{&meta}, nil
}

func (m memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	m.h.disk.mu.Lock()
	defer m.h.disk.mu.Unlock()
	s := m.h.snapshot
	if s == nil || s.meta.ID != id {
		return nil, nil, fmt.Errorf("no snapshot %s", id)
	}
	meta := s.meta
	return &meta, io.NopCloser(bytes.NewReader(s.Bytes())), nil
}

func (s *memorySnapshot) ID() string { return s.meta.ID }

func (s *memorySnapshot) Cancel() error { return nil }

func (s *memorySnapshot) Close() error {
	s.meta.Size = int64(s.Len())
	return s.h.saveSnapshot(s)
}
