// Package quorum keeps the sentinels of a set in agreement: it finds the others, forms one
// Raft cluster with them, puts commands into its log and hands out what is committed.
//
// The package knows a [failover.Agreed] and how to apply a command to it. What the commands
// are for is up to its user, package sentinel. Raft travels over the sentinel port: the
// user passes what peers send there to [Quorum.HandleCommand] and [Quorum.HandleConn].
//
// Reading order: quorum.go (what a [Quorum] is), status.go (what it says of itself), propose.go
// (how a command reaches the log) and state.go (how it comes back). Package membership decides who
// belongs to the cluster, from what view.go and history.go tell it. loop.go, join.go, admit.go and
// leave.go carry that out, merge.go brings a new member's state in, and members.go serves
// operators. port.go and greeting.go are what sentinels say to each other; conn.go is how
// a connection becomes a Raft stream. raft.go and transport.go wrap the library. store.go is the
// disk, watch.go knows how writing to it goes, recover.go is the way out when a majority is
// lost. directives.go and edits.go find what an operator changed in sentinel.conf.
//
// Raft's library and its store are known to this package alone.
//
// Source: https://raft.github.io/raft.pdf
package quorum
