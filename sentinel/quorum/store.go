package quorum

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// storeKey is where the stable store keeps the [storeMeta].
const storeKey = "vedette-meta"

// The keys under which the Raft library keeps its term and vote.
const (
	keyCurrentTerm  = "CurrentTerm"
	keyLastVoteTerm = "LastVoteTerm"
	keyLastVoteCand = "LastVoteCand"
)

// snapshotsKept is the number of Raft snapshots retained: the newest and one fallback.
const snapshotsKept = 2

// storeMeta is a sentinel's local, unreplicated metadata, stored next to the Raft term and vote. Every
// change is persisted atomically before it takes effect.
type storeMeta struct {
	Version     int    `json:"version"`
	MyID        string `json:"myid"`
	Incarnation string `json:"incarnation"` // random; generated when the store is created
	Cluster     string `json:"cluster,omitempty"`
	Key         []byte `json:"key,omitempty"` // cluster key, which authenticates members of Cluster
	// Keys lists the accepted cluster-secret keys, the configured one first. It is nil without a
	// secret.
	Keys    []string `json:"keys,omitempty"`
	Founder string   `json:"founder,omitempty"` // myid of the sentinel that bootstrapped Cluster
	// Joined is true if this sentinel entered Cluster through a peer's JOIN request, rather than by
	// bootstrapping it.
	Joined bool `json:"joined,omitempty"`
	Need   int  `json:"need,omitempty"`  // voters required to complete the bootstrap
	Ready  bool `json:"ready,omitempty"` // Cluster has reached Need voters at least once
	// Merged is true once the state that this sentinel kept before it joined Cluster has been merged
	// into the Raft log.
	Merged bool `json:"merged,omitempty"`
	// Supersedes lists the clusters that an operator has declared lost, newest last.
	Supersedes []string `json:"supersedes,omitempty"`

	Promise membership.Promise `json:"promise,omitzero"`
	// Round counts how many times this sentinel has been a candidate to bootstrap a cluster.
	Round uint64 `json:"round,omitempty"`

	// Local is a member's saved copy of the replicated state, or the local state of a sentinel that is
	// in no cluster yet.
	Local json.RawMessage `json:"local,omitempty"`
	// LastRead holds the sentinel.conf directives as last read or written. While a rewrite is pending
	// or has failed, ReadBefore holds the file's previous directives.
	LastRead   [][]string `json:"lastRead,omitempty"`
	ReadBefore [][]string `json:"readBefore,omitempty"`
	// Template holds the directives of the last operator-supplied sentinel.conf, as it was before any
	// sentinel rewrote it.
	Template [][]string `json:"template,omitempty"`
	// Peers maps myid to the last known address, so that peers can be found even if all data nodes are
	// down and sentinel.conf lists none.
	Peers map[string]string `json:"peers,omitempty"`
}

// serverID returns the Raft server ID. A sentinel that loses its store gets a new ID, so it can never
// vote twice in a term.
func (m *storeMeta) serverID() string { return m.MyID + "-" + m.Incarnation }

// superseded returns the IDs of the clusters that an operator has declared lost. It omits the current
// cluster, which older versions may have stored in that list.
func (m *storeMeta) superseded() []string {
	return slices.DeleteFunc(slices.Clone(m.Supersedes), func(id string) bool { return id == m.Cluster })
}

// bootstrappedHere reports whether Cluster was bootstrapped from this store. Founder alone is not
// enough: a founder that lost its store rejoins with the same myid and must not bootstrap again.
func (m *storeMeta) bootstrappedHere() bool { return m.Founder == m.MyID && !m.Joined }

// Store is a sentinel's persistent state: the Raft log, term, vote and snapshots, plus its [storeMeta].
// It is locked while open.
type Store struct {
	logs   raft.LogStore
	stable raft.StableStore
	snaps  raft.SnapshotStore
	writes writeMonitor
	// bolt backs the Raft log store and the stable store. It is nil for an in-memory store
	// (MemoryDisk).
	bolt *boltStore
	dir  *storeDir // nil for an in-memory store

	dropSnapshots func() error
	recreate      func() error // replaces a file that lost data with an empty one
	close         func() error
	free          func() (bytes uint64, known bool) // free disk space; nil for a MemoryDisk
}

// The contents of a store's directory.
const (
	boltFile     = "raft.db"
	snapshotsDir = "snapshots" // name fixed by the Raft library
)

// OpenStore opens or creates <dir>/vedette-sentinel-<port>, mode 0700. It fails if another process
// has it open. A corrupt store is moved to a subdirectory and replaced by an empty one.
func OpenStore(dir string, port int, log zerolog.Logger) (*Store, error) {
	return openStore(dir, port, log, func(path string, cause error) error { return quarantine(path, cause, log) })
}

// openIntactStore is OpenStore, but leaves a corrupt store in place and fails.
func openIntactStore(dir string, port int) (*Store, error) {
	return openStore(dir, port, zerolog.Nop(), func(_ string, cause error) error {
		return fmt.Errorf("%w. Nothing was changed. Recover on another sentinel, or start this one: it replaces the store and uses sentinel.conf", cause)
	})
}

func openStore(dir string, port int, log zerolog.Logger, onCorrupt func(path string, cause error) error) (*Store, error) {
	// The path is absolute, so that it still names the same place if the working directory is moved.
	path, err := filepath.Abs(filepath.Join(dir, fmt.Sprintf("vedette-sentinel-%d", port)))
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
	if err = s.openFiles(path, log); errors.Is(err, errCorrupt) {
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
			return fmt.Errorf("%w: %w", errUnwritable, err)
		}
		s.dir.opened(nil)
		err := s.bolt.close()
		if cause := s.bolt.corruption(); cause != nil {
			err = errors.Join(err, onCorrupt(path, cause))
		} else if cause := s.lost(); errors.Is(cause, durable.ErrReplaced) {
			err = errors.Join(err, onCorrupt(path, cause)) // keep the foreign file
		}
		err = errors.Join(err, os.RemoveAll(filepath.Join(path, boltFile)), s.dropSnapshots())
		if openErr := s.openFiles(path, log); openErr != nil {
			return fmt.Errorf("%w: %w", errUnwritable, errors.Join(err, openErr))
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
	snaps, err := raft.NewFileSnapshotStoreWithLogger(path, snapshotsKept, raftLogger(log))
	if err != nil {
		return errors.Join(fmt.Errorf("open the sentinel's snapshots: %w", err), db.close())
	}
	s.bolt, s.logs, s.stable, s.snaps = db, db, db, snaps
	s.dir.opened(db)
	return nil
}

// dataLossError returns an error if the open store may have lost data.
func (s *Store) dataLossError() error {
	if s.bolt == nil {
		return s.writes.dataLossError()
	}
	return errors.Join(s.writes.dataLossError(), s.bolt.corruption(), s.lost())
}

func clearDir(path string) error {
	names, err := os.ReadDir(path)
	for _, n := range names {
		err = errors.Join(err, os.RemoveAll(filepath.Join(path, n.Name())))
	}
	return err
}

// Close closes a store that was not passed to a [Quorum].
func (s *Store) Close() error { return s.close() }

// Slow adds delay to every write, for benchmarks.
func (s *Store) Slow(delay time.Duration) { s.writes.delay = delay }

// lockDir takes an exclusive flock on the store directory's lock file.
func lockDir(path string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(path, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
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

// readMeta returns what saveMeta last stored, or nil for a new store.
func (s *Store) readMeta() (*storeMeta, error) { return readStoreMeta(s.stable) }

func readStoreMeta(stable raft.StableStore) (*storeMeta, error) {
	b, err := stable.Get([]byte(storeKey))
	if err != nil && err.Error() != raftboltdb.ErrKeyNotFound.Error() { // an InmemStore's error has the same text
		return nil, fmt.Errorf("read the sentinel's store: %w", err)
	}
	return decodeStoreMeta(b)
}

// decodeStoreMeta returns nil if b is empty.
func decodeStoreMeta(b []byte) (*storeMeta, error) {
	if len(b) == 0 {
		return nil, nil
	}
	var m storeMeta
	err := json.Unmarshal(b, &m)
	switch {
	case !validMetaChecksum(b):
		return nil, fmt.Errorf("%w: %s has a wrong checksum", errCorrupt, storeKey)
	case m.Version > storeVersion: // checked before err: a newer version may change field types
		return nil, fmt.Errorf("the sentinel's store has version %d, this binary supports %d", m.Version, storeVersion)
	case err != nil || m.Version != storeVersion:
		return nil, fmt.Errorf("%w: %s is invalid", errCorrupt, storeKey)
	}
	return &m, nil
}

// storeVersion is incremented when older binaries can no longer read the store.
const storeVersion = 1

// saveMeta returns once m is durable.
func (s *Store) saveMeta(m *storeMeta) error {
	b, err := json.Marshal(m)
	if err != nil {
		panic("quorum: cannot encode the Raft store metadata: " + err.Error())
	}
	if err := s.writes.writeOnce(func() error { return s.stable.Set([]byte(storeKey), addMetaChecksum(b)) }); err != nil {
		return fmt.Errorf("%w: %w", errUnwritable, err)
	}
	return nil
}

// errUnwritable means that a metadata write failed and had no effect.
var errUnwritable = errors.New("write the sentinel's store")

// clearRaftState deletes the Raft log, term, vote and snapshots. The caller must first record in the
// metadata that it left the cluster, so that the call is repeated after a crash.
func (s *Store) clearRaftState() error {
	first, err1 := s.logs.FirstIndex()
	last, err2 := s.logs.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("clear the Raft state: %w", err)
	}
	var err error
	if last > 0 {
		err = s.logs.DeleteRange(first, last)
	}
	for _, key := range []string{keyCurrentTerm, keyLastVoteTerm} {
		err = errors.Join(err, s.stable.SetUint64([]byte(key), 0))
	}
	err = errors.Join(err, s.stable.Set([]byte(keyLastVoteCand), nil), s.dropSnapshots())
	if err != nil {
		return fmt.Errorf("clear the Raft state: %w", err)
	}
	return nil
}

// checkReplayable returns an error if the Raft log depends on a snapshot that is missing or unreadable.
func (s *Store) checkReplayable() error {
	first, err := s.logs.FirstIndex()
	if err != nil {
		return fmt.Errorf("read the Raft log: %w", err)
	}
	list, err := s.snaps.List()
	if err != nil {
		return fmt.Errorf("list the sentinel's snapshots: %w", err)
	}
	damage := errors.New("a snapshot is missing")
	for _, snapshot := range list {
		if first > snapshot.Index+1 {
			break
		}
		_, r, err := s.snaps.Open(snapshot.ID)
		if err == nil {
			return r.Close()
		}
		damage = fmt.Errorf("snapshot %s: %w", snapshot.ID, err)
	}
	if first <= 1 && len(list) == 0 {
		return nil
	}
	return damage
}

// lastCommand returns the index of the last command entry at or before upTo, or 0 if there is none
// after the latest snapshot.
func (s *Store) lastCommand(upTo uint64) (uint64, error) {
	first, err1 := s.logs.FirstIndex()
	last, err2 := s.logs.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return 0, fmt.Errorf("read the Raft log: %w", err)
	}
	snapshots, err := s.snaps.List() // newest first
	if err != nil {
		return 0, fmt.Errorf("list the sentinel's snapshots: %w", err)
	}
	if len(snapshots) > 0 { // a snapshot from the leader leaves a gap in the log before it
		first = max(first, snapshots[0].Index+1)
	}
	for i := min(last, upTo); i > 0 && i >= first; i-- {
		var e raft.Log
		if err := s.logs.GetLog(i, &e); err != nil {
			return 0, fmt.Errorf("read the Raft log: %w", err)
		}
		if e.Type == raft.LogCommand {
			return i, nil
		}
	}
	return 0, nil
}

// retryingLogStore and retryingStableStore retry each Raft write until it succeeds or Raft shuts down.
type retryingLogStore struct {
	raft.LogStore
	retry func(write func() error) error
}

func (l retryingLogStore) StoreLog(e *raft.Log) error {
	return l.retry(func() error { return l.LogStore.StoreLog(e) })
}

func (l retryingLogStore) StoreLogs(es []*raft.Log) error {
	return l.retry(func() error { return l.LogStore.StoreLogs(es) })
}

func (l retryingLogStore) DeleteRange(first, last uint64) error {
	return l.retry(func() error { return l.LogStore.DeleteRange(first, last) })
}

type retryingStableStore struct {
	raft.StableStore
	retry func(write func() error) error
	// voteTerm holds LastVoteTerm back until LastVoteCand is durable. The library sets the term first, so
	// a crash between the two would give the new term's vote to the previous candidate, whatever its log.
	// It sets both on its main goroutine, and grants the vote only afterward.
	voteTerm uint64
}

func (s *retryingStableStore) Set(k, v []byte) error {
	err := s.retry(func() error { return s.StableStore.Set(k, v) })
	if err != nil || string(k) != keyLastVoteCand {
		return err
	}
	return s.retry(func() error { return s.StableStore.SetUint64([]byte(keyLastVoteTerm), s.voteTerm) })
}

// SetUint64 hides a failure to persist the current term during shutdown, because the library would
// panic. This is safe: the server cannot persist votes or entries in that term either.
func (s *retryingStableStore) SetUint64(k []byte, v uint64) error {
	if string(k) == keyLastVoteTerm {
		s.voteTerm = v
		return nil
	}
	err := s.retry(func() error { return s.StableStore.SetUint64(k, v) })
	if string(k) == keyCurrentTerm {
		return nil
	}
	return err
}

// replayedLog is the cluster state reconstructed from a store without running Raft.
type replayedLog struct {
	members []member         // latest configuration, possibly uncommitted
	agreed  *failover.Agreed // state after all entries, including uncommitted ones
}

// replayLog loads the latest snapshot and applies all later log entries.
func (s *Store) replayLog() (*replayedLog, error) {
	v := &replayedLog{agreed: &failover.Agreed{}}
	from, err := s.restoreSnapshot(v)
	if err != nil {
		return nil, err
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("read the Raft log: %w", err)
	}
	for i := from + 1; i <= last; i++ {
		var e raft.Log
		if err := s.logs.GetLog(i, &e); err != nil {
			return nil, fmt.Errorf("read Raft log entry %d: %w", i, err)
		}
		switch e.Type {
		case raft.LogConfiguration:
			v.members = membersOf(raft.DecodeConfiguration(e.Data))
		case raft.LogCommand:
			if c, err := failover.DecodeCommand(e.Data); err == nil {
				v.agreed.Apply(i, c)
			}
		}
	}
	return v, nil
}

// restoreSnapshot loads the latest snapshot, if any, into v and returns its last index.
func (s *Store) restoreSnapshot(v *replayedLog) (index uint64, err error) {
	list, err := s.snaps.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	meta, r, err := s.snaps.Open(list[0].ID)
	if err != nil {
		return 0, fmt.Errorf("open the newest snapshot: %w", err)
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, maxStateBytes))
	if err != nil {
		return 0, fmt.Errorf("read the newest snapshot: %w", err)
	}
	if v.agreed, err = failover.ReadSnapshot(b); err != nil {
		return 0, err
	}
	v.members = membersOf(meta.Configuration)
	return meta.Index, nil
}
