package rdb

import (
	"fmt"
	"slices"
)

// Event is one thing a Reader found: *Aux, *SelectDB, *ResizeDB, *Function,
// *ModuleAux, *Skipped or *Record. The event and the memory it refers to belong to the Reader and are
// valid until its next call of Next, except where a field says otherwise.
type Event interface{ event() }

// Aux is a fact about the whole snapshot, such as redis-ver or repl-offset.
// Ignore unknown ones.
type Aux struct{ Key, Value []byte }

// AuxIndex is the name of an Aux whose value is a command that makes an index. Redis and older
// builds pass over it.
const AuxIndex = "vedette-index"

// AuxGraph is the name of an Aux whose value is a command with a chunk of the graph of a vector field.
// It only saves time: a reader that skips it, as Redis and older builds do, builds the graph again.
const AuxGraph = "vedette-graph"

// SelectDB says which database the following records are in. Records say it too.
type SelectDB struct{ DB int }

// ResizeDB is a hint how many keys the selected database will hold, and how many
// of them expire. It is a hint: nothing may be allocated on its word alone
// without a bound.
type ResizeDB struct{ Keys, Volatile uint64 }

// Function is the source of a function library.
type Function struct{ Code []byte }

// ModuleAux is what a module stored besides its keys. The receiver may keep it.
type ModuleAux struct {
	Name    string // of the module type
	Version int    // of the layout
	Parts   []ModulePart
}

// Empty reports whether the module stored nothing but counts of zero.
func (m *ModuleAux) Empty() bool {
	return !slices.ContainsFunc(m.Parts, func(p ModulePart) bool { return p.Code == ModuleString || p.Int != 0 || p.Float != 0 })
}

// Skipped reports something that the Reader has passed over. What does not depend on the key.
type Skipped struct{ What string }

// Record is a key with its value.
type Record struct {
	DB  int
	Key []byte
	Meta

	// Value's String or Blob belongs to the receiver, who may keep it, when it is
	// at least OwnedSize long; so do the Nodes and the Stream. A shorter String or
	// Blob, and the Elements, are valid until the next call of Next; Elements for good after
	// [Reader.Keep].
	Value Value

	// More says that the next record has further elements of this value: see ReaderOptions.Pieces.
	More bool
}

// OwnedSize is the length in bytes from which a string or a blob is handed over
// rather than lent.
const OwnedSize = 32 << 10

func (*Aux) event()       {}
func (*SelectDB) event()  {}
func (*ResizeDB) event()  {}
func (*Function) event()  {}
func (*ModuleAux) event() {}
func (*Skipped) event()   {}
func (*Record) event()    {}

// Error says at which byte of the snapshot what is wrong.
type Error struct {
	Offset int64  // bytes from the start at which the offending element begins
	Reason string // in words, for the operator
	Err    error  // the reading error behind it, io.ErrUnexpectedEOF if cut short; nil for bad contents

	// Unknown is set if the contents may be valid, but have a type that cannot be read.
	Unknown *UnknownTypeError
}

func (e *Error) Error() string {
	return fmt.Sprintf("rdb: at offset %d: %s", e.Offset, e.Reason)
}

// Unwrap returns the reading error behind e, or nil.
func (e *Error) Unwrap() error { return e.Err }
