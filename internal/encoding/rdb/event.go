package rdb

import (
	"fmt"
	"slices"
)

// Event is an item decoded by a Reader: *Aux, *SelectDB, *ResizeDB, *Function, *ModuleAux, *Skipped or
// *Record. Unless documented otherwise, the Reader owns the event and its memory, which are valid until
// the next call to Next.
type Event interface{ event() }

// Aux is an auxiliary metadata field, such as redis-ver or repl-offset. Callers should ignore unknown
// keys.
type Aux struct{ Key, Value []byte }

// AuxIndex is the key of an Aux field that holds a command to create a search index. Redis and older
// Vedette versions ignore it.
const AuxIndex = "vedette-index"

// AuxGraph is the key of an Aux field that holds a command with a chunk of a vector index's graph. It
// only speeds up loading: if it is ignored, as by Redis and older Vedette versions, the graph is
// rebuilt.
const AuxGraph = "vedette-graph"

// AuxSessions is the key of an Aux field that holds a chunk of the session table: the stored replies
// that let proxied clients resume after a failover.
const AuxSessions = "vedette-sessions"

// SelectDB selects the database for the following records. Record.DB carries the same number.
type SelectDB struct{ DB int }

// ResizeDB is a size hint for the selected database: the number of keys, and of keys with a TTL. It is
// untrusted, so allocations based on it must be capped.
type ResizeDB struct{ Keys, Volatile uint64 }

// Function is the source of a function library.
type Function struct{ Code []byte }

// ModuleAux is module data that does not belong to a key. The caller may retain it.
type ModuleAux struct {
	Name    string // module type name
	Version int    // encoding version
	Parts   []ModulePart
}

// Empty reports whether the module stored only zero numbers.
func (m *ModuleAux) Empty() bool {
	return !slices.ContainsFunc(m.Parts, func(p ModulePart) bool { return p.Code == ModuleString || p.Int != 0 || p.Float != 0 })
}

// Skipped reports data that the Reader ignored. The What field is a fixed description that does not
// name a key.
type Skipped struct{ What string }

// Record is a key with its value.
type Record struct {
	DB  int
	Key []byte
	Meta

	// The caller owns Value's Nodes and Stream, and a String or Blob of at least OwnedSize bytes. A
	// shorter String or Blob is valid only until the next call to Next. So are the Elements, unless the
	// caller calls [Reader.Keep].
	Value Value

	// StoredType and ValueOffset locate the encoded value, which ends at [Reader.Offset] after its last
	// record. They let a caller copy it verbatim.
	StoredType  Type
	ValueOffset int64

	// More is true if the value continues in the next record. See ReaderOptions.Pieces.
	More bool
}

// OwnedSize is the minimum length in bytes at which the Reader transfers ownership of a string or blob
// to the caller instead of reusing its buffer.
const OwnedSize = 32 << 10

func (*Aux) event()       {}
func (*SelectDB) event()  {}
func (*ResizeDB) event()  {}
func (*Function) event()  {}
func (*ModuleAux) event() {}
func (*Skipped) event()   {}
func (*Record) event()    {}

// Error describes a decoding failure and its position in the snapshot.
type Error struct {
	Offset int64  // byte offset of the offending element
	Reason string // human-readable description
	Err    error  // underlying I/O error (io.ErrUnexpectedEOF if truncated); nil for invalid data

	// Unknown is set if the data may be valid but has an unsupported type.
	Unknown *UnknownTypeError
}

func (e *Error) Error() string {
	return fmt.Sprintf("rdb: at offset %d: %s", e.Offset, e.Reason)
}

// Unwrap returns the underlying I/O error, or nil.
func (e *Error) Unwrap() error { return e.Err }
