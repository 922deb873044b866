package rdb

import (
	"fmt"
	"io"
)

// ReaderOptions say what a Reader accepts. The zero value checks the checksum. There is no
// limit to the length of strings: the server that wrote the snapshot had them.
type ReaderOptions struct {
	SkipChecksum bool // as `rdbchecksum no` has it

	// Size is the length of the snapshot in bytes where it is known, else 0. A
	// length beyond it is refused at once, and strings are allocated in one piece.
	Size int64

	// Own says that this process writes the snapshot: its lengths are true, so there is room for a
	// large string at once. To copy what was read so far holds up all goroutines.
	Own bool

	// Pieces is how many elements of a collection are read at once; of a list in nodes it is one node. If
	// there are more, they come as further records. 0: collections come whole.
	Pieces int
}

// Reader reads a snapshot event by event. One goroutine may use it at a time.
type Reader struct {
	in    input
	ended bool

	key    []byte // backs the key, or the first string, of the last event
	value  []byte // backs its short string value, or its second string
	meta   Meta   // of the key to come
	record Record
	aux    Aux
	db     SelectDB
	resize ResizeDB
	code   Function
}

// NewReader returns a Reader of r. It reads ahead: r is left somewhere behind the
// end of the snapshot.
func NewReader(r io.Reader, o ReaderOptions) *Reader {
	return &Reader{
		in: input{
			src:  r,
			buf:  make([]byte, inputBuffer),
			sum:  !o.SkipChecksum,
			size: o.Size,
			own:  o.Own,
			most: uint64(o.Pieces),
		},
		meta: NoMeta(),
	}
}

// Offset returns how many bytes have been consumed: after io.EOF the length of
// the snapshot. A byte after it is not part of it (an AOF may follow).
func (r *Reader) Offset() int64 { return r.in.offset() }

// Next returns the next event, or io.EOF when the snapshot is complete and its
// checksum right. Any other error is an *Error and final.
func (r *Reader) Next() (ev Event, err error) {
	defer Contain(&err)
	if r.in.version == 0 {
		r.header()
	}
	for r.in.err == nil && !r.ended {
		if r.record.More {
			return r.nextPiece()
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

// Keep leaves the Elements of the last record to the caller for good.
func (r *Reader) Keep() { r.in.elems.leave() }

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

// element reads one opcode or one key. It returns nil where that is no event of
// its own: an expiry, the end, something skipped, or an error.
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
		r.in.fail(at, "a function of a Redis 7.0 release candidate; only those of a release can be read")
	case opModuleAux:
		return r.in.moduleAux()
	case opSlotInfo:
		for range 3 { // slot, keys in it, keys in it that expire
			r.in.count()
		}
	case opEOF:
		r.end()
	default:
		if t := Type(op); r.in.known(t) {
			return r.readRecord(at, t)
		}
		return r.familyOpcode(at, op)
	}
	return nil
}

// opcodesFrom is below all opcodes and above all types.
const opcodesFrom = 200

// refuse fails because of a type or an opcode that cannot be read, and says what has it.
func (r *Reader) refuse(at int64, op byte) {
	if op >= opcodesFrom {
		r.in.failf(at, "unknown opcode %d in RDB version %d. If the file is intact, it uses a feature that needs a newer "+
			"Vedette release; MIGRATE can move the keys that do not use it", op, r.in.version)
		return
	}
	r.in.failUnknown(at, fmt.Sprintf("the value of key %.64q in database %d", r.in.string(nil), r.record.DB), Type(op))
}

// failUnknown records that what has a type that cannot be read.
func (in *input) failUnknown(at int64, what string, t Type) {
	if in.err == nil {
		unknown := &UnknownTypeError{t, in.version}
		in.err = &Error{Offset: at, Reason: what + " has " + unknown.Error(), Unknown: unknown}
	}
}

// familyOpcode reads an opcode whose meaning depends on the version, or refuses it.
func (r *Reader) familyOpcode(at int64, op byte) Event {
	in := &r.in
	switch {
	case op == opSlotImport && in.valkey():
		in.string(nil) // name
		for n := in.count(); n > 0 && in.err == nil; n-- {
			in.count() // first slot
			in.count() // last slot
		}
		return &Skipped{"the state of a Valkey slot import in progress (its keys are kept)"}
	case op == opKeyMeta && in.version >= VersionIdempotence:
		for n := in.count(); n > 0 && in.err == nil; n-- {
			in.take(4) // class
			in.moduleParts()
		}
		return &Skipped{"metadata that a module attached to a key (the key is kept)"}
	case op == opHashTemplate && in.version > VersionArrays && !in.valkey():
		in.count() // id; a hash that uses it is refused, with its key
		for n := in.count(); n > 0 && in.err == nil; n-- {
			in.string(nil)
		}
	default:
		r.refuse(at, op)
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
		r.in.failf(at, "a key idle for %d seconds", n)
		return
	}
	r.meta.IdleSeconds = int64(n)
}

func (r *Reader) selectDB(at int64) Event {
	n := r.in.count()
	if n > 1<<31-1 {
		r.in.failf(at, "a database numbered %d", n)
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
	r.record.Key, r.record.Meta = r.key, r.meta
	r.meta = NoMeta()
	r.record.Value = Value{}
	v := &r.record.Value
	r.in.value(at, t, v, r.value)
	if e, ok := r.in.err.(*Error); ok && e.Err == nil && keyRead {
		e.Reason += fmt.Sprintf(" (key %.64q in database %d)", r.key, r.record.DB)
	}
	r.record.More = r.in.rest.n > 0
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

// nextPiece reads more of the value of the last record.
func (r *Reader) nextPiece() (Event, error) {
	r.in.elems.reuse()
	v := &r.record.Value
	*v = Value{Kind: v.Kind, Type: v.Type}
	r.in.collection(r.in.rest, v)
	if r.record.More = r.in.rest.n > 0; r.in.err != nil {
		return nil, r.in.err
	}
	return &r.record, nil
}

// reuse empties the memory of the last event for the next.
func (r *Reader) reuse() {
	if cap(r.key) > keptScratch {
		r.key = nil
	}
	if cap(r.value) >= OwnedSize {
		r.value = nil
	}
	r.key, r.value = r.key[:0], r.value[:0]
	r.in.elems.reuse()
}

// end reads what follows the last key: the checksum.
func (r *Reader) end() {
	r.ended = true
	if r.in.version < 5 {
		return
	}
	computed := r.in.checksum()
	at := r.in.offset()
	stored := r.in.uint64()
	if r.in.err == nil && stored != 0 && r.in.sum && stored != computed {
		r.in.failf(at, "RDB CRC error, wrong checksum: %016x is stored, %016x computed", stored, computed)
	}
}
