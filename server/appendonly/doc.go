// Package appendonly keeps the append-only file of a running server: what goes into the files, and when.
// Package persist/aof has the files themselves. Everything belongs to the server's loop.
//
// A tail is a cursor in the replication stream that feeds the increment that grows. It leaves PING and
// GETACK out, adds the writes that clients of a writable replica make, and begins each file with a
// SELECT. Remarks in the file tell how far the stream had come (aof.StreamPos).
//
// A rewrite begins a snapshot and a new increment, with a tail of its own, in the same turn. Writes go
// to both increments until the snapshot is the new base; then one new manifest replaces all older
// files. Work that could hold up the loop is a job: a goroutine has the file, and the loop only
// collects until it is back.
package appendonly

import (
	"time"

	"github.com/vedette-ha/vedette/server/persist"
)

// Host is the server as its append-only file sees it.
type Host interface {
	// StreamDB is the database that the next bytes of the stream belong to; -1 if they begin with a SELECT.
	StreamDB() int
	Loading() bool
	// Saving reports whether a snapshot is being made, for whomever.
	Saving() bool
	// BeginBase begins a snapshot that goes to [File.BaseWriter], and ends with [File.BaseEnded].
	BeginBase(r *Rewrite) error
	GiveUpBase(r *Rewrite)
	// EncodeNow hands the data set to an encoder that run runs, while the server stands still.
	EncodeNow(run func(*persist.Encoder) error) error

	// Waiting is how many clients have output that is not written yet. Flushed notes that they wait for
	// the flush of this number, and returns how many of them waited for the one before, too.
	Waiting() int
	Flushed(number int) (again int)
	// Release writes the output that has become safe. DropWaiting closes the connections of the rest.
	Release()
	DropWaiting()

	// These tell of a change: of [File.Synced], of [File.Err], and that new files are complete.
	Synced()
	ErrChanged()
	Rewritten()
	// Took tells the latency monitor of an event.
	Took(event string, d time.Duration)
}
