// Package quorum is the sentinels' consensus layer. It discovers peers, bootstraps one Raft cluster
// with them, proposes commands and delivers the committed ones. A sentinel that is not yet in a cluster
// is called "unformed".
//
// The replicated state is a [failover.Agreed]. This package applies commands to it; package sentinel
// acts on them. Raft traffic shares the sentinel port, so the caller passes peer requests to
// [Quorum.HandleCommand] and [Quorum.HandleConn].
//
// Suggested reading order:
//
//   - quorum.go and status.go: the [Quorum] type and its status;
//   - propose.go and state.go: proposing and applying commands;
//   - view.go and history.go: the inputs of package membership, which decides membership changes;
//   - loop.go, join.go, admit.go and leave.go: executing those changes;
//   - merge.go: merging a new member's state; members.go: operator commands;
//   - port.go, handshake.go and conn.go: the peer protocol and the upgrade to a Raft stream;
//   - raft.go and transport.go: wrappers around hashicorp/raft ("the library");
//   - store.go and write_monitor.go: the Raft store and its health;
//   - recover.go: recovery from the permanent loss of a majority;
//   - directives.go and edits.go: detecting operator edits to sentinel.conf.
//
// No other package depends on the Raft library or the store format.
//
// Source: https://raft.github.io/raft.pdf
package quorum
