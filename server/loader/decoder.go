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
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/searchaux"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

const (
	// sizeSamples is how many elements are looked at to tell how big a value is.
	sizeSamples = 3
	// batchBytes is how many bytes of keys and values a batch holds, big values
	// aside.
	batchBytes = 256 << 10
	// batchRecords is how many keys.
	batchRecords = 4096
	// maxBatches is how many batches may wait for their owner. The decoder stands still
	// when there are more.
	maxBatches = 4
)

// batch has decoded records, and commands, for the owner of the keyspace.
type batch struct {
	records   []record
	sizes     []dbSize // hints that came with them
	libraries [][]byte // sources of function libraries
	indexes   [][]byte // commands that make search indexes
	replay    replay   // commands, which come after the records
	unbuilt   []unbuilt
	buf       []byte // backs keys and values; never grows
	big       int    // bytes of values that lie elsewhere
	end       error  // set in the last batch: io.EOF at the end of a sound snapshot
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

// unbuilt is a large collection as it was read: its structure is still to be made.
type unbuilt struct {
	record int // of the batch
	value  rdb.Value
	path   string // of the snapshot
}

// unbuiltFrom is the number of elements from which a collection is built on a goroutine of its own, while
// the next ones are read.
const unbuiltFrom = 32

// dbSize is how many keys a database is said to get.
type dbSize struct {
	DB             int
	Keys, Volatile uint64
}

// ExpiredKey is a key that had expired when it was loaded.
type ExpiredKey struct {
	DB  int
	Key []byte
}

// access is the mark the key is stored with; nil a fresh one.
func (r *record) access() *keyspace.AccessMark {
	if !r.marked {
		return nil
	}
	return &r.mark
}

// decoder turns files into batches, on two goroutines: one reads, the other builds large
// collections. Its results may be read when the last batch has come.
type decoder struct {
	from      Source
	set       Settings
	databases int
	wake      func()
	read      chan *batch // on their way to build
	batches   chan *batch
	free      chan *batch
	progress  atomic.Pointer[fileProgress] // nil until a file is open

	usedMemory atomic.Int64 // used-mem, for INFO

	cur     *batch
	db      int // selected
	facts   Facts
	cut     *aof.Error // see Result
	dropped map[string]int
	expired int
	dels    []ExpiredKey
	delRoom int
}

func newDecoder(from Source, set Settings, databases int, wake func()) *decoder {
	return &decoder{
		from:      from,
		set:       set,
		databases: databases,
		wake:      wake,
		read:      make(chan *batch, 1),
		batches:   make(chan *batch, maxBatches),
		free:      make(chan *batch, maxBatches+4),
		facts:     Facts{At: aof.StreamPos{Offset: -1}},
		dropped:   map[string]int{},
		delRoom:   from.CollectDels,
	}
}

// reader says how snapshots are read.
func (d *decoder) reader() rdb.ReaderOptions {
	return rdb.ReaderOptions{SkipChecksum: d.set.SkipChecksum}
}

// run decodes the whole file. The last batch says how that ended, unless ctx did.
func (d *decoder) run(ctx context.Context) {
	d.cur = d.batch()
	err := d.decode(ctx)
	d.cur.end = err
	d.send(ctx)
}

// decode returns io.EOF at the end of a sound snapshot.
func (d *decoder) decode(ctx context.Context) error {
	if d.from.AppendOnly != nil {
		return d.decodeAppendOnly(ctx)
	}
	l, err := persist.Open(d.from.Path, d.reader())
	if err != nil {
		return err
	}
	defer l.Close()
	size := l.Progress.BytesTotal.Load()
	d.progress.Store(&fileProgress{total: size, file: &l.Progress.Bytes})
	defer d.foresee(size)()
	return d.decodeSnapshot(ctx, l)
}

// foresee prepares the heap for the data that files of size bytes hold, unless clients are served
// meanwhile: a large page may take milliseconds.
func (d *decoder) foresee(size int64) (done func()) {
	if d.set.Served {
		return func() {}
	}
	return hugepages.Heap(size + size/2)
}

// decodeSnapshot returns io.EOF at the end of a sound snapshot.
func (d *decoder) decodeSnapshot(ctx context.Context, l *persist.Loader) error {
	pause := pacer{delay: d.set.KeyDelay}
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

// aux notes what the snapshot says about itself; unknown facts are for others.
func (d *decoder) aux(a *rdb.Aux) {
	f, value := &d.facts, string(a.Value)
	number := func(otherwise int64) int64 {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return otherwise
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
	case rdb.AuxIndex, rdb.AuxGraph:
		d.cur.indexes = append(d.cur.indexes, bytes.Clone(a.Value))
	case lineage.AuxField:
		f.Trail.Dataset = lineage.Parse(value)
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

// moduleAux takes the search indexes and dictionaries of Redis, and notes what is dropped.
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
	if err := loadable(r, d.databases); err != nil {
		return err
	}
	if r.ExpireAt != -1 && r.ExpireAt < d.set.Now && !d.from.KeepExpired {
		d.skip(r)
		return nil
	}
	later := len(r.Value.Elements) >= unbuiltFrom
	v := keyspace.Value{}
	if !later {
		var err error
		v, err = codec.Read(&r.Value, &d.set.Limits)
		if errors.Is(err, codec.ErrEmpty) {
			return nil
		}
		if err != nil {
			return unreadable(r.DB, r.Key, err)
		}
	}
	size := len(r.Key)
	if len(v.Bytes) < rdb.OwnedSize {
		size += len(v.Bytes)
	}
	if b := d.cur; len(b.buf)+size > cap(b.buf) && len(b.records) > 0 || len(b.records) == batchRecords ||
		b.big > batchBytes {
		d.send(ctx)
	}
	b := d.cur
	out := record{db: r.DB, key: b.copy(r.Key), expireAt: keyspace.NoExpire}
	switch out.value = v; {
	case later:
		l.Keep()
		b.unbuilt = append(b.unbuilt, unbuilt{len(b.records), r.Value, l.Path()})
		for _, e := range r.Value.Elements {
			b.big += len(e)
		}
	case v.Object != nil:
		b.big += int(v.Object.MemoryUsage(sizeSamples))
	case len(v.Bytes) < rdb.OwnedSize:
		out.value.Bytes = b.copy(v.Bytes)
	default: // the value has memory of its own, which the keyspace may keep
		out.value.Own = true
		b.big += len(v.Bytes)
	}
	if r.ExpireAt != -1 {
		out.expireAt = max(r.ExpireAt, 1)
	}
	out.mark, out.marked = accessOf(&r.Meta, d.set.Policy)
	b.records = append(b.records, out)
	return nil
}

// accessOf is the mark of access in a snapshot, if it is of the kind that the policy
// keeps.
func accessOf(m *rdb.Meta, policy config.MaxMemoryPolicy) (keyspace.AccessMark, bool) {
	switch {
	case policy.LFU() && m.Freq >= 0:
		return keyspace.AccessMark{Freq: uint8(m.Freq)}, true
	case policy.LRU() && m.IdleSeconds >= 0:
		return keyspace.AccessMark{IdleSeconds: m.IdleSeconds}, true
	}
	return keyspace.AccessMark{}, false
}

// skip leaves out a key that has expired.
func (d *decoder) skip(r *rdb.Record) {
	d.expired++
	if d.delRoom -= len(r.Key) + delOverhead; d.delRoom < 0 {
		d.dels = nil // too many to send all, so none are sent
		return
	}
	d.dels = append(d.dels, ExpiredKey{r.DB, append([]byte(nil), r.Key...)})
}

// delOverhead is what DEL takes in the stream besides the key, in bytes.
const delOverhead = 32

// copy keeps p in the batch's memory, or in its own if that is too small.
func (b *batch) copy(p []byte) []byte {
	if len(b.buf)+len(p) > cap(b.buf) {
		return append([]byte(nil), p...)
	}
	at := len(b.buf)
	b.buf = append(b.buf, p...)
	return b.buf[at:len(b.buf):len(b.buf)]
}

// build builds the large collections of the batches, and hands these to the loop.
func (d *decoder) build(ctx context.Context) {
	for last := false; !last; {
		select {
		case b := <-d.read:
			b.build(&d.set.Limits)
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

// build builds the collections. If one cannot be read, the load ends before that key.
func (b *batch) build(limits *codec.Limits) {
	defer func() { // what was read need not wait for the loop, too
		clear(b.unbuilt)
		b.unbuilt = b.unbuilt[:0]
	}()
	b.replay.buildFills(limits)
	for i := range b.unbuilt {
		u := &b.unbuilt[i]
		r := &b.records[u.record]
		v, err := codec.Read(&u.value, limits)
		if err != nil {
			b.records, b.end = b.records[:u.record], fmt.Errorf("load %s: %w", u.path, unreadable(r.db, r.key, err))
			return
		}
		r.value = v
	}
}

// send hands the batch over, waiting for room, and begins the next.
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

// giveBack lets the decoder use a batch again. The loop calls it.
func (d *decoder) giveBack(b *batch) {
	clear(b.records) // big values
	b.replay.reset()
	b.records, b.sizes, b.buf, b.big = b.records[:0], b.sizes[:0], b.buf[:0], 0
	select {
	case d.free <- b:
	default:
	}
}

// pacer slows loading down as key-load-delay says, a setting for tests.
type pacer struct {
	delay time.Duration
	owed  time.Duration
}

// after waits for one more key, in steps that a timer can measure. What has been
// decoded is handed over first.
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
