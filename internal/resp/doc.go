// Package resp reads and writes RESP, the protocol between Redis clients and servers:
// https://redis.io/docs/latest/develop/reference/protocol-spec/
//
// A server uses [Parser] to parse commands incrementally and [Writer] to append replies. A client uses
// [AppendCommand] and [Reader], which yields [Value]s. An [*Error] is an error reply.
//
// The package owns no connections and starts no goroutines. Lengths read from the wire are checked
// against limits before memory is allocated.
package resp
