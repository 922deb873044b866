package rdb

import (
	"fmt"
	"io"
)

// ReaderOptions configure a Reader. The zero value verifies the checksum. It does not limit string
// lengths, because the server that wrote the snapshot already accepted them.
type ReaderOptions struct {
	SkipChecksum bool // like `rdbchecksum no`

	// Size is the snapshot's length in bytes, or 0 if unknown. If set, larger string lengths are
	// rejected immediately and each string needs only one allocation.
	Size int64

	// MaxString, if not 0, makes a string that is stored in more bytes an error.
	MaxString int64

	// Own means that this process wrote the snapshot, so declared lengths can be allocated up
	// front. This avoids copying a large string as it grows, which stalls all goroutines.
	Own bool

	// Pieces is the maximum number of collection elements per Record; a quicklist yields one node
	// per Record. Larger collections span several records. 0 means no limit.
	Pieces int

	// SkipValues lets the Reader pass over values without validating them. Record.Value is then
	// undefined.
	SkipValues bool
}

// Reader decodes a snapshot into events. Not safe for concurrent use.
type Reader struct {
	in         input
	ended      bool
	skipValues bool

	key    []byte // reused buffer for an event's key or first string
	value  []byte // reused buffer for an event's short value or second string
	meta   Meta   // metadata for the next key
	record Record
	aux    Aux
	db     SelectDB
	resize ResizeDB
	code   Function
}

// NewReader returns a Reader that reads from r. It buffers its input, so it may read past the end of
// the snapshot.
func NewReader(r io.Reader, o ReaderOptions) *Reader {
	return &Reader{
		in: input{
			src:          r,
			buf:          make([]byte, inputBuffer),
			computeCRC:   !o.SkipChecksum,
			size:         o.Size,
			maxString:    o.MaxString,
			trustLengths: o.Own,
			chunkSize:    uint64(o.Pieces),
		},
		meta:       NoMeta(),
		skipValues: o.SkipValues,
	}
}

// Offset returns the number of bytes consumed. After io.EOF this is the snapshot's length, which is
// where the commands start in an AOF with an RDB preamble.
func (r *Reader) Offset() int64 { return r.in.offset() }

// Version returns the snapshot's RDB version, or 0 before the first call to Next.
func (r *Reader) Version() int { return r.in.version }

// Next returns the next event, or io.EOF at the end of a snapshot with a valid checksum. Any other
// error is final; invalid input yields an *Error.
func (r *Reader) Next() (ev Event, err error) {
	defer Contain(&err)
	if r.in.version == 0 {
		r.header()
	}
	for r.in.err == nil && !r.ended {
		if r.record.More {
			return r.nextChunk()
		}
		if ev := r.element(); ev != nil && r.in.err == nil {
			return ev, nil
		}
	}
	if r.in.err != nil {
		return nil, r.in.err
	}
	return nil, io.EOF
}

// Keep transfers ownership of the last record's Elements to the caller.
func (r *Reader) Keep() { r.in.elems.detach() }

// header reads the magic and the version.
func (r *Reader) header() {
	p := r.in.take(HeaderLen)
	if p == nil {
		return
	}
	v, err := ParseHeader(p)
	if err != nil {
		r.in.fail(0, err.Error())
	}
	r.in.version = v
}

// element reads one opcode or key. It returns nil if there is no event to report: for key metadata, the
// end marker, ignored data or an error.
func (r *Reader) element() Event {
	at := r.in.offset()
	op := r.in.byte()
	if r.in.err != nil {
		return nil
	}
	switch op {
	case opExpireMS:
		r.meta.ExpireAt = int64(r.in.uint64())
	case opExpireS:
		r.expireSeconds()
	case opIdle:
		r.idle(at)
	case opFreq:
		r.meta.Freq = int(r.in.byte())
	case opSelectDB:
		return r.selectDB(at)
	case opResizeDB:
		r.resize = ResizeDB{Keys: r.in.count(), Volatile: r.in.count()}
		return &r.resize
	case opAux:
		return r.readAux()
	case opFunction:
		r.reuse()
		r.key = r.in.string(r.key)
		r.code.Code = r.key
		return &r.code
	case opFunctionPreGA:
		r.in.fail(at, "functions from a Redis 7.0 release candidate are not supported")
	case opModuleAux:
		return r.in.moduleAux()
	case opSlotInfo:
		for range 3 { // slot, key count, count of keys with a TTL
			r.in.count()
		}
	case opEOF:
		r.end()
	default:
		if t := Type(op); r.in.known(t) {
			return r.readRecord(at, t)
		}
		return r.versionedOpcode(at, op)
	}
	return nil
}

// minOpcode separates value types (below) from opcodes (above).
const minOpcode = 200

// failUnsupported records an error for an unknown opcode or value type. For a type, the error names the
// key.
func (r *Reader) failUnsupported(at int64, op byte) {
	if op >= minOpcode {
		r.in.failf(at, "unknown opcode %d in RDB version %d. If the file is intact, it uses a feature that needs a newer "+
			"Vedette release; MIGRATE can move the keys that do not use it", op, r.in.version)
		return
	}
	r.in.failUnknown(at, fmt.Sprintf("the value of key %.64q in database %d", r.in.string(nil), r.record.DB), Type(op))
}

// failUnknown records an unknown-type error. what describes the affected value.
func (in *input) failUnknown(at int64, what string, t Type) {
	if in.err == nil {
		unknown := &UnknownTypeError{t, in.version}
		in.err = &Error{Offset: at, Reason: what + " has " + unknown.Error(), Unknown: unknown}
	}
}

// versionedOpcode reads an opcode whose meaning depends on the RDB version, and fails on an unknown
// one.
func (r *Reader) versionedOpcode(at int64, op byte) Event {
	in := &r.in
	switch {
	case op == opSlotImport && in.valkey():
		in.string(nil) // skip the name of the slot import
		for n := in.count(); n > 0 && in.err == nil; n-- {
			in.count() // first slot
			in.count() // last slot
		}
		return &Skipped{"the state of a Valkey slot import in progress (its keys are kept)"}
	case op == opKeyMeta && in.version >= VersionIdempotence:
		for n := in.count(); n > 0 && in.err == nil; n-- {
			in.take(4) // skip the metadata class
			in.moduleParts()
		}
		return &Skipped{"metadata that a module attached to a key (the key is kept)"}
	case op == opHashTemplate && in.version > VersionArrays && !in.valkey():
		in.count() // template ID; a hash that uses it fails later, with its key in the error
		for n := in.count(); n > 0 && in.err == nil; n-- {
			in.string(nil)
		}
	default:
		r.failUnsupported(at, op)
	}
	return nil
}

func (r *Reader) expireSeconds() {
	if p := r.in.take(4); p != nil {
		s := int32(uint32(p[0]) | uint32(p[1])<<8 | uint32(p[2])<<16 | uint32(p[3])<<24)
		r.meta.ExpireAt = int64(s) * 1000
	}
}

func (r *Reader) idle(at int64) {
	n := r.in.count()
	if n > 1<<40 {
		r.in.failf(at, "idle time out of range: %d seconds", n)
		return
	}
	r.meta.IdleSeconds = int64(n)
}

func (r *Reader) selectDB(at int64) Event {
	n := r.in.count()
	if n > 1<<31-1 {
		r.in.failf(at, "database number out of range: %d", n)
		return nil
	}
	r.record.DB = int(n)
	r.db.DB = int(n)
	return &r.db
}

func (r *Reader) readAux() Event {
	r.reuse()
	r.key = r.in.string(r.key)
	r.value = r.in.string(r.value)
	r.aux = Aux{Key: r.key, Value: r.value}
	return &r.aux
}

// readRecord reads a key and its value.
func (r *Reader) readRecord(at int64, t Type) Event {
	r.reuse()
	r.key = r.in.string(r.key)
	keyRead := r.in.err == nil
	r.record.StoredType, r.record.ValueOffset = t, r.in.offset()
	r.record.Key, r.record.Meta = r.key, r.meta
	r.meta = NoMeta()
	r.record.Value = Value{}
	v := &r.record.Value
	if !r.skipValues || !r.in.skipValue(t) {
		r.in.value(at, t, v, r.value)
	}
	if e, ok := r.in.err.(*Error); ok && e.Err == nil && keyRead {
		e.Reason += fmt.Sprintf(" (key %.64q in database %d)", r.key, r.record.DB)
	}
	r.record.More = r.in.remaining.n > 0
	own := &v.String
	if v.Blob != nil {
		own = &v.Blob
	}
	if len(*own) >= OwnedSize {
		r.value = nil
	} else if *own != nil {
		r.value = *own
	}
	return &r.record
}

// nextChunk reads the next chunk of the current record's collection.
func (r *Reader) nextChunk() (Event, error) {
	r.in.elems.reuse()
	v := &r.record.Value
	*v = Value{Kind: v.Kind, Type: v.Type}
	if r.in.remaining.skipped {
		r.in.skipElements(r.in.remaining)
	} else {
		r.in.collection(r.in.remaining, v)
	}
	if r.record.More = r.in.remaining.n > 0; r.in.err != nil {
		return nil, r.in.err
	}
	return &r.record, nil
}

// reuse resets the buffers for the next event, dropping oversized ones.
func (r *Reader) reuse() {
	if cap(r.key) > maxRetainedScratch {
		r.key = nil
	}
	if cap(r.value) >= OwnedSize {
		r.value = nil
	}
	r.key, r.value = r.key[:0], r.value[:0]
	r.in.elems.reuse()
}

// end reads and verifies the trailing checksum.
func (r *Reader) end() {
	r.ended = true
	if r.in.version < 5 {
		return
	}
	computed := r.in.checksum()
	at := r.in.offset()
	stored := r.in.uint64()
	if r.in.err == nil && stored != 0 && r.in.computeCRC && stored != computed {
		r.in.failf(at, "RDB CRC error, wrong checksum: %016x is stored, %016x computed", stored, computed)
	}
}
