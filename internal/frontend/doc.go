// Package frontend is the client-facing code shared by data servers and sentinels.
//
// [Listeners] opens port, tls-port and the Unix socket, performs TLS handshakes, and hands accepted
// connections to the server.
//
// [Table] is the command table. Metadata for both roles (arity, flags, key positions, ACL categories,
// arguments) comes from commands.jsonl, one line per command. A [Row] binds a command name to its
// handler. A handler without metadata, or a duplicate handler, panics at startup.
//
// [Clients] and [ClientAttrs] implement the CLIENT commands, [Subscribers] implements Pub/Sub, [Pause]
// implements CLIENT PAUSE, and [UnauthQueue] limits unauthenticated clients. The session type is a type
// parameter, because data server sessions run on one event loop while sentinel sessions have their own
// goroutines.
//
// The package does not depend on the keyspace or on failover logic.
package frontend
