package snapshot

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist"
)

// rdbVersion returns the version in which to write data that needs Redis's version need. Valkey's version
// replaces only the one for field TTLs: Valkey reads older ones, and lacks the types of newer ones.
func rdbVersion(need int, valkey bool) int {
	if valkey && need == rdb.VersionFieldTTL {
		return rdb.VersionValkey
	}
	return need
}

func sizesOf(scan *keyspace.Snapshot) (sizes []persist.Size) {
	for _, d := range scan.Sizes() {
		sizes = append(sizes, persist.Size{DB: d.DB, Keys: uint64(d.Keys), Volatile: uint64(d.Volatile)})
	}
	return sizes
}

// encoderOptions returns the configured snapshot encoding options. If a consumer is slow, old values of
// modified keys spill to a file in dir.
func (m *Manager) encoderOptions(onSpace func()) persist.EncoderOptions {
	return persist.EncoderOptions{
		RDB:      rdb.Options{Version: rdbVersion(m.space.RDBVersion(), m.cfg.ValkeyFieldTTLs), Compress: m.cfg.RDBCompression, NoChecksum: !m.cfg.RDBChecksum},
		Soft:     snapshotQueue,
		SpillDir: m.cfg.Dir,
		Room:     onSpace,
	}
}

// snapshotAux returns the RDB aux fields for a snapshot that starts now. sync is the full sync it is
// for, or nil; base marks an AOF base. Replication fields are included only if a partial resync is
// possible.
func (m *Manager) snapshotAux(sync *replication.Sync, base bool) []persist.Aux {
	aux := []persist.Aux{
		{Key: "redis-ver", Value: resp.RedisVersion},
		{Key: "redis-bits", Value: strconv.Itoa(strconv.IntSize)},
		{Key: "ctime", Value: strconv.FormatInt(m.loop.TurnWall/1000, 10)},
		{Key: "used-mem", Value: strconv.FormatInt(m.host.UsedMemory(), 10)},
	}
	stream := m.repl.Stream()
	id, offset, db := stream.ID(), stream.Offset(), stream.DB()
	if sync != nil {
		id, offset, db = sync.ReplID, sync.Offset, sync.StreamDB
	}
	if sync != nil || stream.Active() {
		aux = append(aux,
			persist.Aux{Key: "repl-stream-db", Value: strconv.Itoa(max(db, 0))},
			persist.Aux{Key: "repl-id", Value: string(id)},
			persist.Aux{Key: "repl-offset", Value: strconv.FormatInt(int64(offset), 10)})
	}
	if m.repl.RecordsLineage() && id == stream.ID() && offset == stream.Offset() {
		aux = append(aux, persist.Aux{Key: lineage.AuxField, Value: stream.Dataset().String()})
	}
	return append(aux, persist.Aux{Key: "aof-base", Value: strconv.Itoa(bit.Of(base))})
}

// addRecord adds an entry to a batch, with LRU or LFU metadata if the eviction policy uses it.
func addRecord(b *persist.Batch, r *keyspace.Record, policy config.MaxMemoryPolicy) {
	m := rdb.NoMeta()
	m.ExpireAt = r.ExpireAt
	switch {
	case policy.LFU():
		m.Freq = int(r.Freq)
	case policy.LRU():
		m.IdleSeconds = r.IdleSeconds
	}
	v := keyspace.Value{Kind: r.Kind, Encoding: r.Encoding, Bytes: r.Value, Object: r.Object}
	switch {
	case v.Object != nil:
		b.AddObject(r.DB, m, r.Key, &snapshotValue{v}, int(v.Object.MemoryUsage(snapshotSamples)))
	case v.Kind != keyspace.String && r.Keep:
		b.AddObject(r.DB, m, r.Key, &snapshotValue{v}, len(v.Bytes))
	case v.Kind != keyspace.String:
		b.AddBlob(r.DB, m, r.Key, v.Kind, v.Encoding, v.Bytes)
	case r.Keep:
		b.AddStringRef(r.DB, m, r.Key, r.Value)
	default:
		b.AddString(r.DB, m, r.Key, r.Value)
	}
}

// snapshotSamples is the number of elements sampled to estimate a value's size.
const snapshotSamples = 3

// snapshotValue adapts a large copy-on-write value to persist.Object.
type snapshotValue struct{ v keyspace.Value }

func (f *snapshotValue) RDBType(version int) rdb.Type { return codec.Type(f.v, version) }

func (f *snapshotValue) WriteRDB(w *rdb.Writer) { codec.Write(w, f.v) }

// encodeEmpty returns an encoder for a snapshot with no keys. sync is the full sync it is for, or nil
// for a file.
func (m *Manager) encodeEmpty(sync *replication.Sync) *persist.Encoder {
	o := m.encoderOptions(nil)
	o.RDB.Version = rdb.Version // no key needs a newer one
	enc := persist.NewEncoder(persist.Header{Aux: append(m.snapshotAux(sync, false), m.host.Aux()...), Functions: m.host.Functions()}, o)
	enc.Finish()
	return enc
}

// encodeNow synchronously feeds the dataset to an encoder, which run drives on another goroutine. base
// marks the snapshot as an AOF base.
func (m *Manager) encodeNow(base bool, run func(*persist.Encoder) error) error {
	w := syncWriter{alive: m.host.Alive, policy: m.cfg.MaxMemoryPolicy}
	scan, err := m.space.BeginSnapshot(w.record)
	if err != nil {
		return fmt.Errorf("begin a snapshot: %w", err)
	}
	defer scan.Abort()
	h := persist.Header{Aux: append(m.snapshotAux(nil, base), m.host.Aux()...), Functions: m.host.Functions(), Sizes: sizesOf(scan)}
	w.encoder = persist.NewEncoder(h, m.encoderOptions(nil))
	w.batch = w.encoder.Batch()
	done := make(chan error, 1)
	m.loop.Go(func() { done <- run(w.encoder) })
	scan.Step(nil)
	w.send()
	w.encoder.Finish()
	return <-done
}

// syncWriter sends records to an encoder, blocking while its queue is full.
type syncWriter struct {
	alive   func()
	encoder *persist.Encoder
	batch   *persist.Batch
	policy  config.MaxMemoryPolicy
	err     error // set once the encoder fails
}

func (w *syncWriter) record(r keyspace.Record) {
	if w.err != nil {
		return
	}
	addRecord(w.batch, &r, w.policy)
	if w.batch.Full() {
		w.send()
		w.alive()
	}
}

func (w *syncWriter) send() {
	if w.err == nil {
		w.err = w.encoder.SendWait(w.batch)
		w.batch = w.encoder.Batch()
	}
}

// saveFile writes enc's output to path. It aborts enc on failure.
func saveFile(ctx context.Context, path string, o persist.FileOptions, enc *persist.Encoder, slow slowdown) error {
	err := persist.SaveFile(path, o, func(w io.Writer) error { return enc.Run(ctx, slow(ctx, w)) })
	if err != nil {
		enc.Abort(err)
	}
	return err
}

func (m *Manager) fileOptions() persist.FileOptions {
	if m.cfg.RDBIncrementalFsync {
		return persist.FileOptions{FsyncEvery: persist.FsyncEvery}
	}
	return persist.FileOptions{}
}

// slowdown wraps a writer to add a delay.
type slowdown func(ctx context.Context, w io.Writer) io.Writer

// saveDelay implements rdb-key-save-delay, a setting for tests.
func (m *Manager) saveDelay(enc *persist.Encoder) slowdown {
	delay := KeyDelay(m.cfg.RDBKeySaveDelay)
	return func(ctx context.Context, w io.Writer) io.Writer {
		if delay == 0 {
			return w
		}
		return &slowWriter{ctx: ctx, w: w, keys: enc.Progress.Keys.Load, delay: delay}
	}
}

// KeyDelay returns the delay per key: usec microseconds or, if usec is negative, 1/-usec microseconds.
func KeyDelay(usec int) time.Duration {
	if usec < 0 {
		return time.Microsecond / time.Duration(-usec)
	}
	return time.Duration(usec) * time.Microsecond
}

// slowWriter sleeps before each write, in proportion to the keys encoded since the previous one.
type slowWriter struct {
	ctx   context.Context
	w     io.Writer
	keys  func() int64
	seen  int64
	delay time.Duration
}

func (w *slowWriter) Write(p []byte) (int, error) {
	n := w.keys()
	t := time.NewTimer(time.Duration(n-w.seen) * w.delay)
	defer t.Stop()
	w.seen = n
	select {
	case <-t.C:
		return w.w.Write(p)
	case <-w.ctx.Done():
		return 0, context.Cause(w.ctx)
	}
}
