// Package sequence runs a failover, from the claim to the reconfiguration of the replicas.
//
// table.go is the sequence: one row for each transition, with its condition, its commands to the servers and the
// Raft command that commits it. The other files define the functions that the rows name. Package promotion decides
// which replica to promote, and package state rejects any transition that is stale.
package sequence
