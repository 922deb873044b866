// Package quorum is the sentinels' consensus layer. It discovers peers, bootstraps one Raft cluster
// with them, proposes commands and delivers the committed ones. A sentinel that is not yet in a cluster
// is called "unformed".
//
// The replicated state is a [failover.Agreed]. This package applies commands to it; package sentinel
// acts on them. Raft traffic shares the sentinel port, so the caller passes peer requests to
// [Quorum.HandleCommand] and [Quorum.HandleConn].
//
// [Quorum] connects components that own their state. These are packages under sentinel/internal:
//
//   - raftstore: the Raft store, its metadata and its health;
//   - raftnode: the Raft server and its state machine;
//   - peerconn: the transport and its authentication;
//   - peers: handshakes, and what they show about the other sentinels;
//   - membership: the rules for bootstrapping, leaving and reconfiguring a cluster;
//   - featurelevel: which commands the members can apply;
//   - confedits: operator edits to sentinel.conf.
//
// This package coordinates them. Suggested reading order:
//
//   - quorum.go, status.go and port.go: the API and the requests of peers;
//   - raft_server.go and propose.go: running Raft and committing commands;
//   - lifecycle.go, then bootstrap.go, join.go, merge.go and leave.go: this sentinel's own membership;
//   - reconfigure.go: the leader's changes to the membership of others;
//   - takeover.go and recover.go: recovery from the permanent loss of a majority.
//
// Source: https://raft.github.io/raft.pdf
package quorum
