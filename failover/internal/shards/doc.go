// Package shards reconciles the nodes of a supervised Redis Cluster with the committed shard map.
//
// On the Raft leader, a [Supervisor] authorizes a shard's master to serve its slots, proposes the slot transfers
// that it requests, and removes nodes that have left. Commands carry a fencing token and an epoch, so late or
// duplicate ones have no effect.
package shards
