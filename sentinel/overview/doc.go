// Package overview builds read-only snapshots of a sentinel's state for the dashboard, /api/v1 and the
// metrics.
//
// [View] reads the failover state machine and must be used on the sentinel's event loop; its results
// share no memory with the state machine. [OfCluster] converts the Raft status.
//
// In JSON, times are RFC 3339, durations are in seconds, and -1 means unknown.
package overview
