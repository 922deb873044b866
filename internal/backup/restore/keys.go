package restore

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/vedette-ha/vedette/internal/backup/archive"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/slot"
)

// visitor receives the contents of RDB files without re-encoding them.
type visitor struct {
	// key receives a key and a piece of its encoded value. A large collection has several pieces, of which
	// all but the last have r.More set. Both arguments are valid only during the call.
	key func(r *rdb.Record, first bool, piece []byte) error
	// definition, if not nil, receives each encoded function library, search index and module.
	definition func(encoded []byte)
}

// visit replays the commands of d, and passes each key to v once: from the shard that owns its slot.
// Definitions are the same on all shards, and are taken from the first.
func (d *Data) visit(ctx context.Context, step string, v visitor) error {
	if err := d.flatten(ctx); err != nil {
		return err
	}
	meter := d.archive.Meter(ctx, step, d.rdbSize())
	for _, shard := range d.shards {
		var owned *slot.Set
		if shard.Slots != "" {
			var err error
			if owned, err = slot.ParseSet(shard.Slots); err != nil {
				return err
			}
		}
		if err := shard.ReadRDB(func(r io.Reader) error { return visitRDB(meter(r), owned, v) }); err != nil {
			return err
		}
		v.definition = nil
	}
	return nil
}

// visitRDB passes to v the keys in the owned slots, or all if owned is nil.
func visitRDB(r io.Reader, owned *slot.Set, v visitor) error {
	raw := &retainingReader{r: r}
	decoder := rdb.NewReader(raw, rdb.ReaderOptions{Pieces: archive.ElementsPerPiece})
	for start, first := int64(rdb.HeaderLen), true; ; start = decoder.Offset() {
		raw.discard(start)
		event, err := decoder.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		record, isKey := event.(*rdb.Record)
		switch {
		case isKey && (owned == nil || owned[slot.Of(record.Key)]):
			err = v.key(record, first, raw.bytes(max(start, record.ValueOffset), decoder.Offset()))
		case isDefinition(event) && v.definition != nil:
			v.definition(raw.bytes(start, decoder.Offset()))
		}
		if first = !isKey || !record.More; err != nil {
			return err
		}
	}
}

// isDefinition reports whether an event belongs to the dataset but to no key. The state of replication,
// proxy sessions and slot migrations does not.
func isDefinition(event rdb.Event) bool {
	switch e := event.(type) {
	case *rdb.Function, *rdb.ModuleAux:
		return true
	case *rdb.Aux:
		return string(e.Key) == rdb.AuxIndex && !bytes.HasPrefix(e.Value, []byte("*2\r\n$4\r\nPING\r\n"))
	}
	return false
}

// retainingReader keeps what it has read until that is discarded.
type retainingReader struct {
	r     io.Reader
	buf   []byte
	start int64 // the offset of buf[0]
	keep  int64 // earlier bytes may be dropped
}

func (r *retainingReader) Read(p []byte) (int, error) {
	if drop := min(r.keep-r.start, int64(len(r.buf))); drop > 0 {
		r.buf, r.start = r.buf[:copy(r.buf, r.buf[drop:])], r.start+drop
	}
	n, err := r.r.Read(p)
	r.buf = append(r.buf, p[:n]...)
	return n, err
}

func (r *retainingReader) discard(before int64)        { r.keep = before }
func (r *retainingReader) bytes(from, to int64) []byte { return r.buf[from-r.start : to-r.start] }

// rdbVersion returns a version of the format in which the values of all shards are valid.
func (d *Data) rdbVersion() (int, error) {
	version := rdb.Version
	for _, s := range d.shards {
		version = max(version, s.RDBVersion)
	}
	for _, s := range d.shards {
		if version >= rdb.VersionValkey && s.RDBVersion > rdb.VersionShared && s.RDBVersion < rdb.VersionValkey {
			return 0, fmt.Errorf("the shards have incompatible RDB versions: %d and Valkey's %d", s.RDBVersion, version)
		}
	}
	return writableVersion(version), nil
}

// writableVersion limits an RDB version to those of [rdb.Writer]. Later ones only add types, which
// [rdb.Reader] refuses.
func writableVersion(version int) int {
	if version >= rdb.VersionValkey {
		return rdb.VersionValkey
	}
	return min(max(version, rdb.Version), rdb.VersionArrays)
}

// split writes one RDB file to each of outputs. route returns the index of a key's output, or -1 to omit
// the key.
func (d *Data) split(ctx context.Context, step string, outputs []io.Writer, route func(*rdb.Record) (int, error)) error {
	if err := d.flatten(ctx); err != nil { // it may change the version
		return err
	}
	version, err := d.rdbVersion()
	if err != nil {
		return err
	}
	writers := make([]*rdb.Writer, len(outputs))
	for i, out := range outputs {
		writers[i] = rdb.NewWriter(out, rdb.Options{Version: version})
		writers[i].Header()
	}
	current := -1
	err = d.visit(ctx, step, visitor{
		definition: func(encoded []byte) {
			for _, w := range writers {
				w.PutBytes(encoded)
			}
		},
		key: func(r *rdb.Record, first bool, piece []byte) (err error) {
			if first {
				current, err = route(r)
			}
			if err != nil || current < 0 {
				return err
			}
			w := writers[current]
			if first {
				w.SelectDB(r.DB)
				w.BeginKey(r.Meta, r.StoredType, r.Key)
			}
			w.PutBytes(piece)
			return w.Err()
		},
	})
	for _, w := range writers {
		if err == nil {
			err = w.End()
		}
	}
	return err
}
