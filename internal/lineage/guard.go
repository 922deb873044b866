package lineage

import "time"

// Guard is vedette_guard in INFO replication: how a data server protects its dataset. It is empty
// for servers that have no guard.
type Guard string

// The states of the guard, which keeps a master that restarted with older data from overwriting its
// replicas.
const (
	GuardOff         Guard = "off"         // no sentinel has monitored the server
	GuardOn          Guard = "on"          // a replica, or a master whose role is confirmed
	GuardWaiting     Guard = "waiting"     // a master that accepts no writes until a sentinel confirms its role
	GuardUnconfirmed Guard = "unconfirmed" // a master that serves because no sentinel reached it in time
	GuardRefusing    Guard = "refusing"    // a replica that refuses to sync because its master lacks some of its writes
)

// Stop is vedette_last_stop in INFO replication: how the previous process ended, and what became of
// its data. It is empty for servers that do not report it.
type Stop string

// The ways in which the previous process may have ended.
const (
	StopUnknown  Stop = "unknown"  // the process was not monitored, or the directory is new
	StopCrashed  Stop = "crashed"  // no graceful shutdown
	StopClean    Stop = "clean"    // graceful shutdown, and all data was reloaded
	StopUnsaved  Stop = "unsaved"  // graceful shutdown, but some data was not saved
	StopReplaced Stop = "replaced" // graceful shutdown, but the data files were replaced afterward
)

// Messages that a data server publishes on the sentinels' hello channel.
const (
	NoteHandover = "handover" // a master requests a failover before shutdown; INFO confirms the request
	NoteFiles    = "files"    // a state file is lost or has been rewritten; INFO has the details
	NoteStopped  = "stopped " // followed by the run ID of a process that is shutting down gracefully
)

// DiscardReportTime is how long INFO keeps reporting the replication history of a dataset after a full
// sync has discarded some of its writes.
const DiscardReportTime = 5 * time.Minute
