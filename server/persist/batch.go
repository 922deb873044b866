package persist

import (
	"encoding/binary"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// BatchBytes is the size at which a batch should be sent. A single record may exceed it.
const BatchBytes = 64 << 10

// Object is a value that serializes itself. Its methods run on the encoder's goroutine, concurrently
// with the event loop, so they may read only immutable memory.
type Object interface {
	// RDBType returns the RDB type that WriteRDB produces for the given RDB version.
	RDBType(version int) rdb.Type

	// WriteRDB writes the value with w's Put methods. Errors are recorded in w.
	WriteRDB(w *rdb.Writer)
}

// Batch is a sequence of snapshot records, copied into one reusable buffer except for values added by
// reference. It is not safe for concurrent use.
type Batch struct {
	buf      []byte // encoded records; see add
	strings  [][]byte
	objects  []Object
	records  int
	refBytes int // size of the values referenced outside buf
}

// Record tags, which indicate where the value is stored.
const (
	valueInline = iota // in buf, after the key
	valueString        // next element of Batch.strings
	valueObject        // next element of Batch.objects
	valueBlob          // in buf, preceded by its kind and encoding
)

// AddString adds a key with a string. Key and value are copied.
func (b *Batch) AddString(db int, m rdb.Meta, key, value []byte) {
	b.add(valueInline, db, m, key)
	b.buf = binary.AppendUvarint(b.buf, uint64(len(value)))
	b.buf = append(b.buf, value...)
}

// AddBlob adds a key with a small collection, which is copied.
func (b *Batch) AddBlob(db int, m rdb.Meta, key []byte, k keyspace.Kind, e keyspace.Encoding, blob []byte) {
	b.add(valueBlob, db, m, key)
	b.buf = append(b.buf, byte(k), byte(e))
	b.buf = binary.AppendUvarint(b.buf, uint64(len(blob)))
	b.buf = append(b.buf, blob...)
}

// AddStringRef adds a key whose string value is too large to copy. The value must not be modified until
// the batch has been written.
func (b *Batch) AddStringRef(db int, m rdb.Meta, key, value []byte) {
	b.add(valueString, db, m, key)
	b.strings = append(b.strings, value)
	b.refBytes += min(len(value), maxRefBytes)
}

// AddObject adds a key whose value serializes itself. size estimates the bytes that o may keep alive.
func (b *Batch) AddObject(db int, m rdb.Meta, key []byte, o Object, size int) {
	b.add(valueObject, db, m, key)
	b.objects = append(b.objects, o)
	b.refBytes += min(size, maxRefBytes)
}

// maxRefBytes caps the size charged for one referenced value, so that a single huge value does not trip
// the queue limits for later batches.
const maxRefBytes = 1 << 20

// add appends the common record header: tag, database, metadata and key.
func (b *Batch) add(form byte, db int, m rdb.Meta, key []byte) {
	b.records++
	b.buf = append(b.buf, form)
	b.buf = binary.AppendUvarint(b.buf, uint64(db))
	b.buf = binary.AppendVarint(b.buf, m.ExpireAt)
	b.buf = binary.AppendVarint(b.buf, m.IdleSeconds)
	b.buf = binary.AppendVarint(b.buf, int64(m.Freq))
	b.buf = binary.AppendUvarint(b.buf, uint64(len(key)))
	b.buf = append(b.buf, key...)
}

// Records returns the number of records in the batch.
func (b *Batch) Records() int { return b.records }

// Size estimates the memory retained by the batch, in bytes.
func (b *Batch) Size() int { return len(b.buf) + b.refBytes }

// Full reports whether the batch should be sent before more is added.
func (b *Batch) Full() bool { return b.Size() >= BatchBytes }

// reset empties the batch for reuse, dropping a buffer that a huge record has enlarged.
func (b *Batch) reset() {
	if cap(b.buf) > 4*BatchBytes {
		b.buf = nil
	}
	b.buf = b.buf[:0]
	clear(b.strings)
	clear(b.objects)
	b.strings, b.objects = b.strings[:0], b.objects[:0]
	b.records, b.refBytes = 0, 0
}

// writeTo writes all records. Errors are recorded in w.
func (b *Batch) writeTo(w *rdb.Writer) {
	in := batchReader{rest: b.buf}
	strings, objects := b.strings, b.objects
	for len(in.rest) > 0 && w.Err() == nil {
		form := in.rest[0]
		in.rest = in.rest[1:]
		w.SelectDB(int(in.uvarint()))
		m := rdb.Meta{ExpireAt: in.varint(), IdleSeconds: in.varint(), Freq: int(in.varint())}
		key := in.bytes()
		switch form {
		case valueInline:
			w.StringKey(m, key, in.bytes())
		case valueString:
			w.StringKey(m, key, strings[0])
			strings = strings[1:]
		case valueObject:
			w.BeginKey(m, objects[0].RDBType(w.Version()), key)
			objects[0].WriteRDB(w)
			objects = objects[1:]
		case valueBlob:
			v := keyspace.Value{Kind: keyspace.Kind(in.rest[0]), Encoding: keyspace.Encoding(in.rest[1])}
			in.rest = in.rest[2:]
			v.Bytes = in.bytes()
			w.BeginKey(m, codec.Type(v, w.Version()), key)
			codec.Write(w, v)
		}
	}
}

// batchReader decodes a Batch's buffer. It panics on malformed input.
type batchReader struct{ rest []byte }

func (r *batchReader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	r.rest = r.rest[n:]
	return v
}

func (r *batchReader) varint() int64 {
	v, n := binary.Varint(r.rest)
	r.rest = r.rest[n:]
	return v
}

func (r *batchReader) bytes() []byte {
	n := r.uvarint()
	p := r.rest[:n]
	r.rest = r.rest[n:]
	return p
}
