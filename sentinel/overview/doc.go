// Package overview builds read-only snapshots of a sentinel's state for the dashboard, /api/v1 and the
// metrics.
//
// The types are the released JSON. [View] projects [topology.Set] onto them, and must be used on the
// sentinel's event loop; its results share no memory with the state machine.
// [OfCluster] converts the Raft status.
//
// In JSON, times are RFC 3339, durations are in seconds, and -1 means unknown.
package overview
