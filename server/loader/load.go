// Package loader reads a data set from files: a snapshot, or an append-only file. It decides
// nothing about what was there before, and answers no client.
//
// A [Load] decodes the files into batches on goroutines of its own ([Load.Decode]). The owner of
// the keyspace inserts them in slices ([Load.Step]) and does other work in between. The commands of
// an append-only file are run by the owner's [Player].
//
// Reading order: load.go, decoder.go (snapshots into batches), commands.go (append-only files),
// fill.go (collections that commands would build slowly).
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

// Source says what to read.
type Source struct {
	Path       string // of a snapshot; with AppendOnly, what errors call the data
	AppendOnly []Part // the files of an append-only file, in their order

	KeepExpired bool // a replica's: the master deletes them
	CollectDels int  // how many bytes of DELs to collect at most, for keys that have expired
	Merge       bool // keys that are there already are overwritten
}

// Settings are the settings of the server that loading depends on.
type Settings struct {
	Limits       codec.Limits // up to which collections are small
	Policy       config.MaxMemoryPolicy
	Now          int64         // Unix ms: what expired before it does not get in
	SkipChecksum bool          // of snapshots
	Truncated    bool          // the last file may end in half a command
	KeyDelay     time.Duration // that each key takes longer, for tests
	Served       bool          // clients are served meanwhile, and must not wait for memory
}

// Player takes everything that is not a key with its value: libraries, indexes and commands.
type Player interface {
	// Libraries puts these function libraries in the place of those that are there.
	Libraries(sources [][]byte) error
	// Indexes makes indexes by these commands, in the place of those that are there.
	Indexes(commands [][]byte)
	// Select makes a database that of the following commands.
	Select(db int)
	// Selected is the database that the next command would write to.
	Selected() *keyspace.DB
	// Run runs a command. An error means that nothing after it can be trusted.
	Run(args [][]byte) error
	// Spared tells that n commands do not run, since the elements that they add are there already.
	Spared(commands, elements int)
}

// Load is a data set that is being loaded. All methods except Decode are for the owner of the keyspace.
type Load struct {
	source  Source
	into    *keyspace.Space
	player  Player
	decoder *decoder
	cur     *batch // being inserted; nil when the decoder is behind
	next    int    // record of cur
	keys    int    // inserted

	libraries    [][]byte // sources that the snapshot has
	hasLibraries bool     // the player has got them, and the indexes
	indexes      [][]byte // commands that make them
}

// Result is what the files held.
type Result struct {
	Facts
	Keys, Expired int
	Dels          []ExpiredKey   // of those expired, if they are collected and fit
	Cut           *aof.Error     // where half a command at the end of an append-only file begins; nil: none
	Dropped       map[string]int // what the files held and was not loaded, with how often
}

// Facts is what files say about themselves.
type Facts struct {
	Version    string        // redis-ver
	Created    int64         // ctime, Unix s; 0 not said
	UsedMemory int64         // used-mem, bytes; 0 not said
	Trail      aof.Trail     // the lineage that a monitored server has recorded in its files
	At         aof.StreamPos // repl-id, repl-offset and repl-stream-db, or the end of an append-only file
	StreamDB   int           // repl-stream-db, even if this server has no such database
}

// askEvery is how many records are inserted between looks at the clock.
const askEvery = 32

// New returns a load into a keyspace, which is empty unless the source is to be merged. wake is called
// when there is something to insert.
func New(from Source, set Settings, into *keyspace.Space, player Player, wake func()) *Load {
	return &Load{source: from, into: into, player: player, decoder: newDecoder(from, set, into.Databases(), wake)}
}

// Decode reads the files, and returns at their end, at the first mistake, or when ctx ends.
func (l *Load) Decode(ctx context.Context) {
	var reading sync.WaitGroup
	reading.Go(func() { l.decoder.run(ctx) })
	l.decoder.build(ctx)
	reading.Wait()
}

// Ready reports whether Step has something to insert.
func (l *Load) Ready() bool { return l.cur != nil || len(l.decoder.batches) > 0 }

// Step inserts what has been decoded, until more returns false. io.EOF tells that all is there.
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

// Wait inserts until more returns false, and waits for the decoder in between until the time is
// over. io.EOF tells that all is there.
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

// All inserts everything. io.EOF tells that all is there.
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

// insert inserts records of the current batch until it is through, or more returns
// false.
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
		if l.next%askEvery == askEvery-1 && !more() {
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
	l.decoder.giveBack(b)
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
		err = fmt.Errorf("key %.64q is there twice in database %d", r.key, r.db)
	}
	return err
}

// loadLibraries hands over the libraries and indexes of the snapshot, once: before the commands that
// follow it, or at the end.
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

// End completes a load that has ended with err, io.EOF if all is well, and says what the files
// held. The keyspace is in its place by now.
func (l *Load) End(err error) (Result, error) {
	if errors.Is(err, io.EOF) {
		err = l.loadLibraries()
	}
	d := l.decoder
	return Result{Facts: d.facts, Keys: l.keys, Expired: d.expired, Dels: d.dels, Cut: d.cut, Dropped: d.dropped}, err
}

// Progress is how far a load has come.
type Progress struct {
	Bytes, Total int64 // 0 until a file is open
	UsedMemory   int64 // what the snapshot says it took, 0 not said
}

// Progress may be called at any time.
func (l *Load) Progress() Progress {
	out := Progress{UsedMemory: l.decoder.usedMemory.Load()}
	if p := l.decoder.progress.Load(); p != nil {
		out.Bytes, out.Total = p.before+p.file.Load(), p.total
	}
	return out
}

// fileProgress is how far the file has been read that is open.
type fileProgress struct {
	before, total int64 // bytes of the files before it, and of all
	file          *atomic.Int64
}
