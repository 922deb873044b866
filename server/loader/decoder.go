package loader

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/hugepages"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/searchaux"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

const (
	// sizeSamples is the number of elements sampled to estimate a value's size.
	sizeSamples = 3
	// batchBytes is a batch's capacity for keys and values, excluding large values.
	batchBytes = 256 << 10
	// batchRecords is the maximum number of keys or commands in a batch.
	batchRecords = 4096
	// maxBatches bounds the queue of decoded batches. The decoder blocks when it is full.
	maxBatches = 4
)

// batch carries decoded records and commands to the goroutine that owns the keyspace.
type batch struct {
	records       []record
	sizes         []dbSize // RESIZEDB hints
	libraries     [][]byte // sources of function libraries
	indexes       [][]byte // commands that create search indexes
	replay        replay   // commands, which come after the records
	deferred      []deferredValue
	buf           []byte // backs keys and values; never grows
	externalBytes int    // size of the values stored outside buf
	end           error  // set in the last batch; io.EOF on success
}

// record is a key with its value.
type record struct {
	db       int
	key      []byte
	value    keyspace.Value
	expireAt int64 // Unix ms, or keyspace.NoExpire
	mark     keyspace.AccessMark
	marked   bool
}

// deferredValue is a large collection that has been parsed but whose data structure is not yet built.
type deferredValue struct {
	record int // index into batch.records
	value  rdb.Value
	path   string // RDB path, for errors
}

// minDeferredElements is the size from which a collection is built on a second goroutine, in parallel
// with parsing.
const minDeferredElements = 32

// dbSize is the RDB's size hint for a database.
type dbSize struct {
	DB             int
	Keys, Volatile uint64
}

// ExpiredKey is a key that had expired when it was loaded.
type ExpiredKey struct {
	DB  int
	Key []byte
}

// access returns the key's saved LRU or LFU metadata, or nil to use the default.
func (r *record) access() *keyspace.AccessMark {
	if !r.marked {
		return nil
	}
	return &r.mark
}

// decoder turns files into batches in a two-stage pipeline: one goroutine parses, and another builds
// large collections. Its result fields may be read after the last batch is received.
type decoder struct {
	source    Source
	settings  Settings
	databases int
	wake      func()
	read      chan *batch // from the parse stage to the build stage
	batches   chan *batch
	free      chan *batch
	progress  atomic.Pointer[fileProgress] // nil until a file is open

	usedMemory atomic.Int64 // the RDB's used-mem field, for INFO

	cur       *batch
	db        int // currently selected database
	facts     Facts
	trail     aof.Trail
	backlog   aof.Backlog
	cut       *aof.Error // start of the AOF's truncated tail, or nil
	dropped   map[string]int
	expired   int
	dels      []ExpiredKey
	delBudget int
}

func newDecoder(from Source, set Settings, databases int, wake func()) *decoder {
	return &decoder{
		source:   from,
		settings: set, backlog: aof.Backlog{Size: set.Backlog},
		databases: databases,
		wake:      wake,
		read:      make(chan *batch, 1),
		batches:   make(chan *batch, maxBatches),
		free:      make(chan *batch, maxBatches+4),
		facts:     Facts{At: aof.StreamPos{Offset: -1}},
		dropped:   map[string]int{},
		delBudget: from.CollectDels,
	}
}

// reader returns the options for the RDB reader.
func (d *decoder) reader() rdb.ReaderOptions {
	return rdb.ReaderOptions{SkipChecksum: d.settings.SkipChecksum}
}

// run decodes all input. The last batch carries the final error, unless ctx was canceled.
func (d *decoder) run(ctx context.Context) {
	d.cur = d.batch()
	err := d.decode(ctx)
	d.cur.end = err
	d.send(ctx)
}

// decode decodes the AOF or RDB file. It returns io.EOF on success.
func (d *decoder) decode(ctx context.Context) error {
	if d.source.AppendOnly != nil {
		return d.decodeAppendOnly(ctx)
	}
	l, err := persist.Open(d.source.Path, d.reader())
	if err != nil {
		return err
	}
	defer l.Close()
	size := l.Progress.BytesTotal.Load()
	d.progress.Store(&fileProgress{total: size, file: &l.Progress.Bytes})
	defer d.prepareHeap(size)()
	return d.decodeSnapshot(ctx, l)
}

// prepareHeap requests huge pages for the data in files of the given size. It does nothing while
// clients are being served, because a huge page fault can take milliseconds.
func (d *decoder) prepareHeap(size int64) (done func()) {
	if d.settings.Served {
		return func() {}
	}
	return hugepages.Heap(size + size/2)
}

// decodeSnapshot decodes an RDB. It returns io.EOF on success.
func (d *decoder) decodeSnapshot(ctx context.Context, l *persist.Loader) error {
	pause := pacer{delay: d.settings.KeyDelay}
	for {
		ev, err := l.Next()
		if err != nil {
			return err
		}
		switch ev := ev.(type) {
		case *rdb.Aux:
			d.aux(ev)
		case *rdb.SelectDB:
			d.db = ev.DB
		case *rdb.ResizeDB:
			d.resize(ev)
		case *rdb.Function:
			d.cur.libraries = append(d.cur.libraries, bytes.Clone(ev.Code))
		case *rdb.ModuleAux:
			d.moduleAux(ev)
		case *rdb.Skipped:
			d.dropped[ev.What]++
		case *rdb.Record:
			err = d.record(ctx, l, ev)
			pause.after(ctx, d)
		}
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return fmt.Errorf("load %s: %w", l.Path(), err)
		}
	}
}

// aux records an RDB aux field. Unknown fields are ignored.
func (d *decoder) aux(a *rdb.Aux) {
	f, value := &d.facts, string(a.Value)
	number := func(fallback int64) int64 {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return fallback
		}
		return n
	}
	switch string(a.Key) {
	case "redis-ver":
		f.Version = value
	case "valkey-ver":
		f.Version = "Valkey " + value
	case "ctime":
		f.Created = number(0)
	case "used-mem":
		f.UsedMemory = number(0)
		d.usedMemory.Store(f.UsedMemory)
	case rdb.AuxIndex, rdb.AuxGraph, rdb.AuxSessions:
		d.cur.indexes = append(d.cur.indexes, bytes.Clone(a.Value))
	case lineage.AuxField:
		d.trail.Dataset = lineage.Parse(value)
	case "repl-id":
		if len(value) == aof.ReplIDLength {
			f.At.ID = value
		}
	case "repl-offset":
		f.At.Offset = number(-1)
	case "repl-stream-db":
		f.StreamDB = int(min(number(0), math.MaxInt32))
		if n := number(0); n >= 0 && n < int64(d.databases) {
			f.At.DB = int(n)
		}
	}
}

// moduleAux converts Redis's search indexes and dictionaries, and counts what cannot be converted.
func (d *decoder) moduleAux(a *rdb.ModuleAux) {
	commands, dropped := searchaux.Convert(a)
	d.cur.indexes = append(d.cur.indexes, commands...)
	for _, what := range dropped {
		d.dropped[what]++
	}
}

func (d *decoder) resize(ev *rdb.ResizeDB) {
	const limit = 1 << 32 // more than a database can hold
	if d.db < d.databases {
		d.cur.sizes = append(d.cur.sizes, dbSize{d.db, min(ev.Keys, limit), min(ev.Volatile, limit)})
	}
}

// record puts one key into the batch, unless it has expired.
func (d *decoder) record(ctx context.Context, l *persist.Loader, r *rdb.Record) error {
	if err := checkDBIndex(r, d.databases); err != nil {
		return err
	}
	if r.ExpireAt != -1 && r.ExpireAt < d.settings.Now && !d.source.KeepExpired {
		d.skip(r)
		return nil
	}
	deferred := len(r.Value.Elements) >= minDeferredElements
	v := keyspace.Value{}
	if !deferred {
		var err error
		v, err = codec.Read(&r.Value, &d.settings.Limits)
		if errors.Is(err, codec.ErrEmpty) {
			return nil
		}
		if err != nil {
			return keyError(r.DB, r.Key, err)
		}
	}
	size := len(r.Key)
	if len(v.Bytes) < rdb.OwnedSize {
		size += len(v.Bytes)
	}
	if b := d.cur; len(b.buf)+size > cap(b.buf) && len(b.records) > 0 || len(b.records) == batchRecords ||
		b.externalBytes > batchBytes {
		d.send(ctx)
	}
	b := d.cur
	out := record{db: r.DB, key: b.copy(r.Key), expireAt: keyspace.NoExpire}
	switch out.value = v; {
	case deferred:
		l.Keep()
		b.deferred = append(b.deferred, deferredValue{len(b.records), r.Value, l.Path()})
		for _, e := range r.Value.Elements {
			b.externalBytes += len(e)
		}
	case v.Object != nil:
		b.externalBytes += int(v.Object.MemoryUsage(sizeSamples))
	case len(v.Bytes) < rdb.OwnedSize:
		out.value.Bytes = b.copy(v.Bytes)
	default: // separately allocated, so the keyspace can take ownership
		out.value.Own = true
		b.externalBytes += len(v.Bytes)
	}
	if r.ExpireAt != -1 {
		out.expireAt = max(r.ExpireAt, 1)
	}
	out.mark, out.marked = accessOf(&r.Meta, d.settings.Policy)
	b.records = append(b.records, out)
	return nil
}

// accessOf returns a key's saved LRU or LFU metadata, if it matches the eviction policy.
func accessOf(m *rdb.Meta, policy config.MaxMemoryPolicy) (keyspace.AccessMark, bool) {
	switch {
	case policy.LFU() && m.Freq >= 0:
		return keyspace.AccessMark{Freq: uint8(m.Freq)}, true
	case policy.LRU() && m.IdleSeconds >= 0:
		return keyspace.AccessMark{IdleSeconds: m.IdleSeconds}, true
	}
	return keyspace.AccessMark{}, false
}

// skip counts an expired key and records it so that a DEL can be propagated.
func (d *decoder) skip(r *rdb.Record) {
	d.expired++
	if d.delBudget -= len(r.Key) + delOverhead; d.delBudget < 0 {
		d.dels = nil // the DELs exceed their byte budget, so propagate none
		return
	}
	d.dels = append(d.dels, ExpiredKey{r.DB, append([]byte(nil), r.Key...)})
}

// delOverhead is the size of a DEL in the replication stream, excluding the key, in bytes.
const delOverhead = 32

// copy copies p into the batch's buffer, or into a new allocation if it does not fit.
func (b *batch) copy(p []byte) []byte {
	if len(b.buf)+len(p) > cap(b.buf) {
		return rope.Append(nil, p)
	}
	at := len(b.buf)
	b.buf = append(b.buf, p...)
	return b.buf[at:len(b.buf):len(b.buf)]
}

// build runs the second pipeline stage: it builds each batch's large collections and passes the batch
// to the event loop.
func (d *decoder) build(ctx context.Context) {
	for last := false; !last; {
		select {
		case b := <-d.read:
			b.build(&d.settings.Limits)
			last = b.end != nil
			select {
			case d.batches <- b:
				d.wake()
			case <-ctx.Done():
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// build builds the batch's deferred collections. An invalid one ends the load before that key.
func (b *batch) build(limits *codec.Limits) {
	defer func() { // free the parsed elements before the batch is queued
		clear(b.deferred)
		b.deferred = b.deferred[:0]
	}()
	b.replay.buildRuns(limits)
	for i := range b.deferred {
		u := &b.deferred[i]
		r := &b.records[u.record]
		v, err := codec.Read(&u.value, limits)
		if err != nil {
			b.records, b.end = b.records[:u.record], fmt.Errorf("load %s: %w", u.path, keyError(r.db, r.key, err))
			return
		}
		r.value = v
	}
}

// send queues the current batch, blocking while the queue is full, and starts a new one.
func (d *decoder) send(ctx context.Context) {
	part := d.cur.replay.part
	select {
	case d.read <- d.cur:
	case <-ctx.Done():
	}
	d.cur = d.batch()
	d.cur.replay.part = part
}

// batch returns an empty batch.
func (d *decoder) batch() *batch {
	select {
	case b := <-d.free:
		return b
	default:
		return &batch{buf: make([]byte, 0, batchBytes)}
	}
}

// recycle returns a batch to the free list. It is called on the event loop.
func (d *decoder) recycle(b *batch) {
	clear(b.records) // release large values
	b.replay.reset()
	b.records, b.sizes, b.buf, b.externalBytes = b.records[:0], b.sizes[:0], b.buf[:0], 0
	select {
	case d.free <- b:
	default:
	}
}

// pacer implements key-load-delay, which slows loading down for tests.
type pacer struct {
	delay time.Duration
	owed  time.Duration
}

// after adds one key's delay. Once a millisecond has accumulated, it sends the current batch and
// sleeps.
func (p *pacer) after(ctx context.Context, d *decoder) {
	if p.delay == 0 {
		return
	}
	if p.owed += p.delay; p.owed < time.Millisecond {
		return
	}
	d.send(ctx)
	t := time.NewTimer(p.owed)
	defer t.Stop()
	p.owed = 0
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
