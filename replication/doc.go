// Package replication implements the master and replica sides of PSYNC. It deals in bytes and offsets
// rather than commands. It is a state machine: it makes the decisions and the caller performs the I/O.
//
// A [Node] holds the replication state of one server:
//
//   - the [Stream]: the replication backlog with its IDs and offsets. Each consumer (a replica, the
//     AOF) reads it through a [Cursor];
//   - a [Replica] for each connected replica, which supplies the next bytes to send in every sync
//     phase. An observer (REPLCONF observer 1), such as a backup tool, is served in the same way but
//     never counts as a replica;
//   - the link to this server's master, if any;
//   - the coordinated FAILOVER in progress, if any.
//
// A Node is owned by the server's event loop. It takes no locks, reads no clock and opens no sockets.
// The event loop reports events and the current time through its methods, then executes the [Action]s
// returned by [Node.Take].
//
// Blocking work runs on other goroutines. An [Attempt] is one connection attempt to the master, from
// dialing to a verified snapshot on disk. A [Transfer] pipes a snapshot from the encoding goroutine to
// the replicas that share it. Only these two types and [Source] implementations are used from multiple
// goroutines.
//
// Offsets count bytes of the stream. An [Offset] is always zero-based, whereas the offset of a byte in
// PSYNC and in second_repl_offset is one-based.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/management/replication/
package replication
