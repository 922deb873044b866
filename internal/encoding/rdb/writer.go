package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
)

// Options configure a Writer. The zero value writes Version, uncompressed and with a checksum.
type Options struct {
	Version    int  // RDB version, up to VersionArrays, or VersionValkey; 0 means Version
	Compress   bool // compress strings, like `rdbcompression yes`
	NoChecksum bool // write a zero checksum, like `rdbchecksum no`
}

// writerBuffer is the size of a Writer's buffer in bytes. Longer strings bypass it.
const writerBuffer = 64 << 10

// Writer writes a snapshot, or parts of one. The first error is sticky: later calls do nothing, and
// Err, Flush and End return it. Not safe for concurrent use.
type Writer struct {
	w       io.Writer
	o       Options
	a       Appender
	buf     []byte
	crc     uint64
	written int64 // bytes written to w
	db      int   // selected database, or -1
	key     []byte
	err     error
}

// NewWriter returns a Writer to w. Nothing is written before the first call.
func NewWriter(w io.Writer, o Options) *Writer {
	if o.Version == 0 {
		o.Version = Version
	}
	if o.Version < 1 || o.Version > VersionArrays && o.Version != VersionValkey {
		panic(fmt.Sprintf("rdb: cannot write version %d", o.Version))
	}
	return &Writer{
		w: w, o: o, db: -1,
		a:   Appender{Compress: o.Compress},
		buf: make([]byte, 0, writerBuffer+512),
	}
}

// Version returns the RDB version being written, which determines how values are encoded.
func (w *Writer) Version() int { return w.o.Version }

// SetVersion changes the RDB version for subsequent values. Use it only when writing DUMP payloads.
func (w *Writer) SetVersion(version int) { w.o.Version = version }

// SetKeyName sets the result of KeyName for a value written without BeginKey.
func (w *Writer) SetKeyName(key []byte) { w.key = key }

// KeyName returns the key whose value is being written, or nil if none was set.
func (w *Writer) KeyName() []byte { return w.key }

// Written returns how many bytes have been written, the buffered ones included.
func (w *Writer) Written() int64 { return w.written + int64(len(w.buf)) }

// Err returns the first error.
func (w *Writer) Err() error { return w.err }

// Header writes the magic and the version.
func (w *Writer) Header() {
	w.buf = appendHeader(w.buf, w.o.Version)
}

// Aux writes an auxiliary metadata field.
func (w *Writer) Aux(key, value string) {
	w.buf = append(w.buf, opAux)
	w.PutString([]byte(key))
	w.PutString([]byte(value))
}

// SelectDB selects the database for the following keys. It writes nothing if db is already selected.
func (w *Writer) SelectDB(db int) {
	if w.db == db {
		return
	}
	w.db = db
	w.buf = AppendLen(append(w.buf, opSelectDB), uint64(db))
	w.flushIfFull()
}

// ResizeDB writes how many keys the selected database will hold, and how many of
// them expire.
func (w *Writer) ResizeDB(keys, volatile uint64) {
	w.buf = AppendLen(append(w.buf, opResizeDB), keys)
	w.buf = AppendLen(w.buf, volatile)
}

// Function writes the source of a function library.
func (w *Writer) Function(code []byte) {
	w.buf = append(w.buf, opFunction)
	w.PutString(code)
}

// StringKey writes a key that holds a string.
func (w *Writer) StringKey(m Meta, key, value []byte) {
	w.BeginKey(m, TypeString, key)
	w.PutString(value)
}

// Key writes a key and its value, in the encoding that [Type.In] selects.
func (w *Writer) Key(m Meta, key []byte, v Value) {
	w.BeginKey(m, v.Type.In(w.o.Version), key)
	w.PutValue(v)
}

// RawKey writes a key with body, an already encoded value of type t.
func (w *Writer) RawKey(m Meta, t Type, key, body []byte) {
	w.BeginKey(m, t, key)
	w.PutBytes(body)
}

// BeginKey writes a key's metadata, type and name. The caller then writes a value of type t with the
// Put methods.
func (w *Writer) BeginKey(m Meta, t Type, key []byte) {
	w.key = key
	if m.ExpireAt != -1 {
		w.buf = AppendExpire(w.buf, m.ExpireAt)
	}
	if m.IdleSeconds >= 0 {
		w.buf = AppendLen(append(w.buf, opIdle), uint64(m.IdleSeconds))
	}
	if m.Freq >= 0 {
		w.buf = append(w.buf, opFreq, byte(m.Freq))
	}
	w.buf = append(w.buf, byte(t))
	w.PutString(key)
}

// PutLen writes a length.
func (w *Writer) PutLen(n uint64) {
	w.buf = AppendLen(w.buf, n)
	w.flushIfFull()
}

// PutString writes a string in the shortest form the options allow.
func (w *Writer) PutString(s []byte) {
	if len(s) < writerBuffer {
		w.buf = w.a.AppendString(w.buf, s)
		w.flushIfFull()
		return
	}
	if z, ok := w.a.compress(s); ok {
		w.buf = appendLZFHeader(w.buf, len(z), len(s))
		w.PutBytes(z)
		return
	}
	w.PutLen(uint64(len(s)))
	w.PutBytes(s)
}

// PutCompressed writes z, an already LZF-compressed string of size bytes. size must exceed 20, and z
// must be at least four bytes shorter. If compression is disabled, it writes nothing and returns false.
func (w *Writer) PutCompressed(z []byte, size int) bool {
	if !w.o.Compress {
		return false
	}
	w.buf = appendLZFHeader(w.buf, len(z), size)
	w.PutBytes(z)
	return true
}

// PutScore writes a score of a sorted set as eight bytes.
func (w *Writer) PutScore(score float64) {
	w.buf = binary.LittleEndian.AppendUint64(w.buf, math.Float64bits(score))
	w.flushIfFull()
}

// PutBytes writes p verbatim, without a length prefix.
func (w *Writer) PutBytes(p []byte) {
	if len(w.buf)+len(p) < writerBuffer {
		w.buf = append(w.buf, p...)
		return
	}
	w.flush()
	w.emit(p)
}

// Flush writes buffered data to the underlying writer.
func (w *Writer) Flush() error {
	w.flush()
	return w.err
}

// End writes the end of the snapshot with its checksum, and flushes.
func (w *Writer) End() error {
	w.buf = append(w.buf, opEOF)
	w.flush()
	if w.o.Version >= 5 {
		sum := w.crc
		if w.o.NoChecksum {
			sum = 0
		}
		w.buf = binary.LittleEndian.AppendUint64(w.buf, sum)
	}
	return w.Flush()
}

func (w *Writer) flushIfFull() {
	if len(w.buf) >= writerBuffer {
		w.flush()
	}
}

func (w *Writer) flush() {
	w.emit(w.buf)
	w.buf = w.buf[:0]
}

// emit writes p to the underlying writer and updates the checksum.
func (w *Writer) emit(p []byte) {
	if w.err != nil || len(p) == 0 {
		return
	}
	if !w.o.NoChecksum {
		w.crc = CRC64(w.crc, p)
	}
	n, err := w.w.Write(p)
	w.written += int64(n)
	w.err = err
}
