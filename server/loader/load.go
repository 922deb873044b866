// Package loader loads a dataset from an RDB file or an AOF. Disposing of the previous dataset and
// replying to clients are up to the caller.
//
// A [Load] decodes the files into batches on background goroutines ([Load.Decode]). The goroutine that
// owns the keyspace inserts them incrementally ([Load.Step]), interleaved with other work. AOF commands
// are executed by the caller's [Player].
//
// Reading order: load.go, decoder.go (RDB decoding), commands.go (AOF replay), insert_run.go (fast path
// for large collections in an AOF).
package loader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Source describes the files to load.
type Source struct {
	Path       string // RDB path; with AppendOnly, only a name for error messages
	AppendOnly []Part // AOF files, in replay order

	KeepExpired bool // set on replicas, where the master deletes expired keys
	CollectDels int  // byte budget for the DELs collected for expired keys
	Merge       bool // overwrite existing keys
}

// Settings are the settings of the server that loading depends on.
type Settings struct {
	Limits       codec.Limits // thresholds for compact encodings
	Policy       config.MaxMemoryPolicy
	Now          int64         // Unix ms; keys that expired earlier are skipped
	SkipChecksum bool          // do not verify RDB checksums
	Truncated    bool          // tolerate a truncated command at the end of the last file
	Replica      bool          // the server follows a master after the load
	KeyDelay     time.Duration // artificial delay per key, for tests
	Backlog      int64         // the most bytes to return in Result.Backlog
	Served       bool          // clients are served during the load, so avoid slow page faults
}

// Player applies everything other than key-value records: function libraries, indexes and AOF commands.
type Player interface {
	// Libraries replaces the current function libraries.
	Libraries(sources [][]byte) error
	// Indexes replaces the current search indexes with those created by commands.
	Indexes(commands [][]byte)
	// Select selects the database for subsequent commands.
	Select(db int)
	// Selected returns the currently selected database.
	Selected() *keyspace.DB
	// Run executes a command. An error aborts the load.
	Run(args [][]byte) error
	// Spared reports commands that were skipped because their elements were inserted in bulk.
	Spared(commands, elements int)
}

// Load is a dataset load in progress. All methods except Decode must be called by the goroutine that
// owns the keyspace.
type Load struct {
	source  Source
	into    *keyspace.Space
	player  Player
	decoder *decoder
	cur     *batch // being inserted; nil when the decoder is behind
	next    int    // index of the next record in cur
	keys    int    // number of keys inserted

	libraries    [][]byte // function library sources from the RDB
	hasLibraries bool     // libraries and indexes have been passed to the player
	indexes      [][]byte // commands that create the indexes
}

// Result summarizes a finished load.
type Result struct {
	Facts
	// Trail is the dataset's replication history, which a server monitored by sentinels records in its
	// files.
	Trail         aof.Trail
	Backlog       []byte // the replication stream that ends at At, as far as the AOF has it
	Keys, Expired int
	Dels          []ExpiredKey   // expired keys, if they all fit within Source.CollectDels
	Cut           *aof.Error     // start of the AOF's truncated tail, or nil
	Dropped       map[string]int // unsupported items that were skipped, with counts
}

// Facts holds the metadata from RDB aux fields and AOF annotations.
type Facts struct {
	Version    string // redis-ver
	Created    int64  // ctime in Unix seconds; 0 if absent
	UsedMemory int64  // used-mem in bytes; 0 if absent
	// At is the replication position: from the RDB's repl-id, repl-offset and repl-stream-db, or as of
	// the end of the AOF.
	At       aof.StreamPos
	StreamDB int // repl-stream-db, even if this server has no such database
	// Edited names the file and offset of the first batch that is [aof.Edited], or is "".
	Edited string
}

// deadlineCheckInterval is the number of records inserted between checks of the time budget.
const deadlineCheckInterval = 32

// New returns a Load into the given keyspace, which must be empty unless from.Merge is set. wake is
// called whenever a batch is ready.
func New(from Source, set Settings, into *keyspace.Space, player Player, wake func()) *Load {
	return &Load{source: from, into: into, player: player, decoder: newDecoder(from, set, into.Databases(), wake)}
}

// Decode reads the files. It returns at the end of input, on the first error, or when ctx is canceled.
func (l *Load) Decode(ctx context.Context) {
	var reading sync.WaitGroup
	reading.Go(func() { l.decoder.run(ctx) })
	l.decoder.build(ctx)
	reading.Wait()
}

// Ready reports whether Step has something to insert.
func (l *Load) Ready() bool { return l.cur != nil || len(l.decoder.batches) > 0 }

// Step inserts the decoded batches until more returns false. It returns io.EOF when the load is
// complete.
func (l *Load) Step(more func() bool) error {
	for l.cur != nil || l.take() {
		if err := l.insert(more); err != nil {
			return err
		}
		if l.cur != nil {
			return nil // out of time
		}
	}
	return nil
}

// Wait is like Step, but waits up to d in total for the decoder to produce batches.
func (l *Load) Wait(d time.Duration, more func() bool) error {
	end := time.NewTimer(d)
	defer end.Stop()
	for l.cur == nil {
		select {
		case l.cur = <-l.decoder.batches:
			l.next = 0
		case <-end.C:
			return nil
		}
		if err := l.insert(more); err != nil {
			return err
		}
	}
	return nil
}

// All blocks until everything is inserted. It returns io.EOF on success.
func (l *Load) All() error {
	for {
		l.cur, l.next = <-l.decoder.batches, 0
		if err := l.insert(func() bool { return true }); err != nil {
			return err
		}
	}
}

// take gets the next batch if there is one.
func (l *Load) take() bool {
	select {
	case l.cur = <-l.decoder.batches:
		l.next = 0
		return true
	default:
		return false
	}
}

// insert applies the current batch until it is exhausted or more returns false.
func (l *Load) insert(more func() bool) error {
	b := l.cur
	for _, r := range b.sizes {
		l.into.DB(r.DB).Reserve(int(r.Keys), int(r.Volatile))
	}
	b.sizes = b.sizes[:0]
	l.libraries = append(l.libraries, b.libraries...)
	l.indexes = append(l.indexes, b.indexes...)
	b.libraries, b.indexes = nil, nil
	for l.next < len(b.records) {
		if l.next%deadlineCheckInterval == deadlineCheckInterval-1 && !more() {
			return nil
		}
		if err := l.store(&b.records[l.next]); err != nil {
			return fmt.Errorf("load %s: %w", l.source.Path, err)
		}
		l.next++
	}
	if b.replay.part != nil {
		if err := l.loadLibraries(); err != nil {
			return err
		}
	}
	if done, err := l.play(b, more); !done || err != nil {
		return err
	}
	l.cur = nil
	err := b.end
	l.decoder.recycle(b)
	return err
}

// store inserts one key.
func (l *Load) store(r *record) error {
	db := l.into.DB(r.db)
	o := keyspace.SetOpt{ExpireAt: r.expireAt, Access: r.access()}
	l.keys++
	if l.source.Merge {
		return db.Set(r.key, r.value, o)
	}
	added, err := db.Insert(r.key, r.value, o)
	if err == nil && !added {
		err = fmt.Errorf("duplicate key %.64q in database %d", r.key, r.db)
	}
	return err
}

// loadLibraries passes the RDB's libraries and indexes to the player, once: before the first AOF
// command, or at the end of the load.
func (l *Load) loadLibraries() error {
	if l.hasLibraries {
		return nil
	}
	l.hasLibraries = true
	if err := l.player.Libraries(l.libraries); err != nil {
		return fmt.Errorf("load %s: a function library: %w", l.source.Path, err)
	}
	l.player.Indexes(l.indexes)
	return nil
}

// End finishes a load that ended with err (io.EOF on success) and returns its summary. The caller must
// already have installed the keyspace.
func (l *Load) End(err error) (Result, error) {
	if !errors.Is(err, io.EOF) {
		return Result{Keys: l.keys}, err // the decoder may still be running
	}
	err = l.loadLibraries()
	d := l.decoder
	return Result{Facts: d.facts, Trail: d.trail, Backlog: d.backlog.Before(d.facts.At.Offset), Keys: l.keys, Expired: d.expired, Dels: d.dels, Cut: d.cut, Dropped: d.dropped}, err
}

// Progress describes how much of the input has been read.
type Progress struct {
	Bytes, Total int64 // 0 until a file is open
	UsedMemory   int64 // the RDB's used-mem field; 0 if absent
}

// Progress returns how much of the input has been read. It may be called at any time.
func (l *Load) Progress() Progress {
	out := Progress{UsedMemory: l.decoder.usedMemory.Load()}
	if p := l.decoder.progress.Load(); p != nil {
		out.Bytes, out.Total = p.before+p.file.Load(), p.total
	}
	return out
}

// fileProgress tracks the read position in the current file.
type fileProgress struct {
	before, total int64 // size of the preceding files and of all files, in bytes
	file          *atomic.Int64
}
