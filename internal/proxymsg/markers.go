package proxymsg

// In no-loss mode over Redis or Valkey servers, a proxy publishes a marker after each batch of writes, and holds the
// replies until another member of the replica set delivers it.

// MarkerPrefix begins the name of every channel that carries markers.
const MarkerPrefix = "__vedette__:"

// Fields of SENTINEL MASTER that exist only in that mode. Each is a comma-separated list of host:port.
const (
	FieldMembers = "no-loss-members" // the three servers whose markers count
	FieldVoters  = "no-loss-voters"  // those of them that can vote in a failover
)

// FieldReplID is the replication ID of the master to which [FieldMembers] belongs. A replaced member can still
// replicate, so a proxy with an outdated list must not write to a master that has another ID.
const FieldReplID = "no-loss-replid"

// FieldCatchingUp is present while a sentinel that has just started lacks the Raft log. That it reports no members
// then proves nothing.
const FieldCatchingUp = "catching-up"

// Values of [Heartbeat.Markers].
const (
	MarkersOff = "off" // it could mark writes, but the mode is not enabled as far as it knows
	MarkersOn  = "on"  // it acknowledges no write without a marker
)
