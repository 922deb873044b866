// Package noloss reconciles the servers with the committed state of no-loss mode (synchronous replication).
//
// On the Raft leader, a [Reconciler] starts a term for the master, sends it the in-sync set, and proposes the
// changes to that set that the master requests. It never chooses another master; a failover does.
package noloss
