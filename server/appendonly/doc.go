// Package appendonly manages the append-only file (AOF) of a running server: what is written and when
// it is fsynced. Package persist/aof implements the on-disk format. All state is owned by the event
// loop.
//
// An appender is a cursor in the replication stream that feeds the current incremental file. It omits
// PING and GETACK, adds the local writes of a writable replica, and starts each file with a SELECT.
// Annotations in the file record the replication offset (aof.StreamPos). With appendfsync always, each
// write that ends with one is a checksummed batch, so that the offset is valid after a power failure.
//
// A rewrite starts a snapshot and a new incremental file, with its own appender, in the same event-loop
// iteration. Writes go to both incremental files until the snapshot is complete; a new manifest then
// atomically replaces all older files. I/O that could stall the event loop runs as a job on a
// goroutine, while the event loop buffers further writes.
package appendonly

import (
	"time"

	"github.com/vedette-ha/vedette/server/persist"
)

// Host is the interface that the AOF needs from the server.
type Host interface {
	// StreamDB returns the database selected in the replication stream, or -1 if the next command will
	// be preceded by a SELECT.
	StreamDB() int
	Loading() bool
	// Saving reports whether any snapshot is in progress.
	Saving() bool
	// BeginBase starts the snapshot for a rewrite. The host writes it through [File.BaseWriter] and
	// then calls [File.BaseEnded].
	BeginBase(r *Rewrite) error
	GiveUpBase(r *Rewrite)
	// EncodeNow calls run with an encoder for the dataset, blocking the event loop until it returns.
	EncodeNow(run func(*persist.Encoder) error) error

	// Waiting returns the number of clients that may need the next fsync. Flushed marks them as waiting
	// for the fsync with the given sequence number, and returns how many also waited for the previous one.
	Waiting() int
	Flushed(number int) (again int)
	// Release sends the replies whose writes are now durable. DropWaiting disconnects the clients whose
	// replies are still held.
	Release()
	DropWaiting()

	// These callbacks signal that [File.Synced] advanced, [File.Err] changed, or a rewrite completed.
	Synced()
	ErrChanged()
	Rewritten()
	// Took reports an event's duration to the latency monitor.
	Took(event string, d time.Duration)
}
