// Package server implements the Redis-compatible data server. A single goroutine, the event loop, owns
// all sessions, keys and counters.
//
// Each iteration (loop.go) polls for ready connections, executes their commands, runs work posted by
// other goroutines, fires timers, and writes to each socket once. Commands therefore need no locks, and
// transactions are atomic. Slow work (file I/O, fsync, DNS, TLS handshakes, freeing large values) runs
// on other goroutines, which return results through [loop.Loop.Post].
//
// # The path of a request
//
//  1. Connection: accept.go creates a session (session.go), schedule.go gives it a turn, and input.go parses
//     what it has sent.
//  2. Admission: admission.go checks permissions, and asks the table in internal/admission whether the command
//     runs, waits or fails.
//  3. Execution: dispatch.go calls its handler. commands.go lists the handlers, and host.go serves them.
//  4. Propagation: effects.go appends its changes to the replication stream, which also feeds the AOF.
//  5. Release: hold.go keeps the reply until those changes are durable, and output.go sends it.
//
// # Components
//
// Everything else that has state is a component in a subpackage; docs/internals/architecture.md lists them.
// A component sees neither the Server nor a session. It gets the components that it uses from
// Server.initComponents, and declares the rest as a small Host interface. The types here whose names end in
// Host implement those interfaces, and have no state.
//
// # Memory
//
// Memory usage is tracked incrementally. It covers keyspace entries, hash tables, heap values, session
// buffers, and the replication backlog up to repl-backlog-size. It excludes pending replica output,
// garbage and allocator reserves, which INFO memory reports separately.
package server
