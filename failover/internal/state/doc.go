// Package state defines the replicated state of a sentinel cluster and the Raft commands that change it.
//
// [Agreed.Apply] is the Raft state machine. It is deterministic, and it is the last line of defense: every
// command names the state that its proposer saw, and is rejected if that has changed. The JSON encodings of
// [Agreed] and [Command] are the formats of Raft snapshots and log entries.
//
// The package knows nothing that only one sentinel has observed. Package failover exports its types under
// aliases, so their exported fields and methods are public API.
//
// To add a command, implement [Body] in the file for its subject and register it in command.go.
package state

import "github.com/vedette-ha/vedette/internal/info"

// Aliases of the types in package info that the state stores.
type (
	Addr = info.Addr
	Copy = info.Copy
)
