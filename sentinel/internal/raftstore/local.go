package raftstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
)

// ErrStopping means that the store lock is unavailable, because the sentinel is shutting down.
var ErrStopping = errors.New("the sentinel is shutting down")

// Local holds a store's metadata and saved state in memory, so that readers never wait for the disk. It also has
// the store lock, which serializes changes to the metadata with starting and stopping Raft. It is safe for
// concurrent use.
type Local struct {
	store *Store
	lock  chan struct{} // a semaphore, because it is held during disk I/O and a wait must be cancelable
	done  <-chan struct{}

	mu    sync.Mutex // guards the pointers below, whose targets are copy-on-write; never held during I/O
	meta  *Meta
	state *failover.Agreed
}

// LoadOptions configures [Load].
type LoadOptions struct {
	MyID      string           // if empty, read from the store or generated
	Initial   *failover.Agreed // the state to use if none is saved
	RandomHex func(bytes int) string
	Done      <-chan struct{} // closed at shutdown
	Log       zerolog.Logger
}

// Load reads the metadata and the saved state from store, or initializes a new store.
func Load(store *Store, o LoadOptions) (*Local, error) {
	m, err := store.ReadMeta()
	if err != nil {
		return nil, err
	}
	switch {
	case o.MyID != "":
	case m != nil:
		o.MyID = m.MyID
	default:
		o.MyID = o.RandomHex(20)
	}
	if m == nil || m.MyID != o.MyID {
		if m != nil {
			o.Log.Warn().Str("store", m.MyID).Str("myid", o.MyID).
				Msg("replacing the Raft store, which belongs to a sentinel with another myid")
		}
		m = &Meta{Version: Version, MyID: o.MyID}
	}
	if m.Incarnation == "" {
		next := *m
		next.Incarnation = o.RandomHex(8)
		if m = &next; m.Cluster == "" {
			if err := store.ClearRaftState(); err != nil {
				return nil, err
			}
		}
		if err := store.SaveMeta(m); err != nil {
			return nil, err
		}
	}
	l := &Local{store: store, lock: make(chan struct{}, 1), done: o.Done, meta: m, state: o.Initial.Clone()}
	if len(m.Local) > 0 {
		if l.state, err = failover.ReadSnapshot(m.Local); err != nil {
			return nil, fmt.Errorf("read the sentinel's store: %w", err)
		}
	}
	l.Unlock()
	return l, nil
}

// Meta returns the metadata, which the caller must not modify.
func (l *Local) Meta() *Meta {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.meta
}

// State returns a member's last copy of the replicated state, or the state of a sentinel that is in no cluster.
// The caller must not modify it.
func (l *Local) State() *failover.Agreed {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state
}

// LoggedSwitches returns the masters whose address in the Raft log is newer than in the saved copy of the
// state. A new address is in the Raft log before it is published to clients, and in the saved copy only
// afterward.
func (l *Local) LoggedSwitches() []failover.Master {
	if !l.Meta().Merged {
		return nil
	}
	logged, err := l.store.ReplayLog()
	if err != nil {
		return nil // CheckReplayable reports an unreadable Raft log
	}
	return slices.DeleteFunc(logged.Agreed.Masters, func(m failover.Master) bool {
		copied := l.State().Master(m.Name)
		return copied == nil || copied.ConfigEpoch >= m.ConfigEpoch
	})
}

// Lock acquires the store lock, or returns false during shutdown.
func (l *Local) Lock() bool {
	select {
	case <-l.lock:
		return true
	case <-l.done:
		return false
	}
}

// LockContext is like Lock, but fails with ErrStopping or the cause of ctx.
func (l *Local) LockContext(ctx context.Context) error {
	select {
	case <-l.lock:
		return nil
	case <-l.done:
		return ErrStopping
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// LockAtShutdown acquires the store lock for the last write, when Lock may already fail.
func (l *Local) LockAtShutdown() { <-l.lock }

// Unlock releases the store lock.
func (l *Local) Unlock() { l.lock <- struct{}{} }

// Update calls edit on a shallow copy of the metadata, then persists and installs the copy. An
// error from edit aborts the update. The caller holds the store lock.
func (l *Local) Update(edit func(m *Meta) error) error {
	next := *l.Meta()
	if err := edit(&next); err != nil {
		return err
	}
	if err := l.store.SaveMeta(&next); err != nil {
		return err
	}
	l.mu.Lock()
	l.meta = &next
	l.mu.Unlock()
	return nil
}

// SaveState persists and installs next as the state of a sentinel that is in no cluster yet. The
// caller holds the store lock.
func (l *Local) SaveState(next *failover.Agreed) error {
	b, err := next.Snapshot()
	if err != nil {
		return err
	}
	if err := l.Update(func(m *Meta) error { m.Local = b; return nil }); err != nil {
		return err
	}
	l.SetState(next)
	return nil
}

// SetState replaces the state in memory only. The caller holds the store lock.
func (l *Local) SetState(state *failover.Agreed) { l.Reset(l.Meta(), state) }

// Reset installs metadata that is already durable, and its state. The caller holds the store lock.
func (l *Local) Reset(meta *Meta, state *failover.Agreed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.meta, l.state = meta, state
}
