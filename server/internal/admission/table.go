package admission

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Activity is something that the server does, and a column of the table.
type Activity uint8

// The activities. Each command is exactly one of the first seven. The manual quotes these comments.
const (
	Read        Activity = iota // A command that reads keys
	Write                       // A command with the write flag, or a script that declares writes
	MayWrite                    // PFCOUNT, or a script that declares no flags
	Publish                     // A command that is replicated but accesses no key, such as PUBLISH
	Ping                        // PING
	Other                       // Any other command of a client
	Stream                      // A command from this replica's master
	ScriptCall                  // A command that a script calls
	ScriptWrite                 // A script's first write; after it, the script may finish
	Expiry                      // Deleting expired keys; while it waits, they are hidden
	LocalExpiry                 // The same, for keys that clients wrote on a replica
	Eviction                    // Deleting keys at maxmemory
	IndexDrop                   // Expiring a temporary search index, or deleting the documents of a dropped one
	Control                     // Appending a PING or a request for ACKs to the replication stream
	Notice                      // Appending what no reply depends on: hello messages, proxy session updates, and WAIT's request for ACKs
	Snapshot                    // Starting a scheduled save, or the snapshot of a slot migration
	SlotMove                    // Handing slots over, or deleting the keys of lost slots
	Restore                     // Starting or committing a restore, or changing the import marker
	Import                      // Storing the commands of vedette migrate
	Probe                       // A proxy's write probe
	Primary                     // Passing /primary, and resuming proxy sessions
	Readiness                   // Passing /readyz
	numActivities
)

// Condition is a state of the server or of a client, and a row of the table. Any number can hold together.
type Condition uint8

// The conditions, in the order of Redis's checks, because clients depend on which error takes precedence.
// The manual quotes these comments.
const (
	OutOfMemory  Condition = iota // Eviction could not get below maxmemory
	Damaged                       // The server has started without its damaged files, and awaits a full sync
	NoTerm                        // In no-loss mode, no sentinel has confirmed this master
	Partitioned                   // As Unconfirmed, and no sentinel is in contact; a refused client is disconnected
	Unconfirmed                   // In no-loss mode, too few in-sync replicas acknowledge this master
	InMulti                       // The client has sent MULTI
	GateExpired                   // The startup gate has been closed for a second
	Importing                     // This master is the target of vedette migrate
	DiskFailed                    // This master's last save or AOF write failed
	DiskFull                      // A supervised master's last save failed, or its disk lacks room and enough replicas have some
	NoRoom                        // Too few servers have room on their disks
	FewReplicas                   // min-replicas-to-write is not met
	Replica                       // The server is a replica
	ReadOnly                      // This replica has replica-read-only, or is in no-loss mode
	Mirroring                     // This replica has replica-ignore-maxmemory, is in no-loss mode, or follows an import
	Subscribed                    // The client has subscribed with RESP2
	MasterDown                    // The link to the master is down, with replica-serve-stale-data no
	Loading                       // A dataset is being loaded
	AsyncLoading                  // Likewise, but the old dataset stays readable
	Busy                          // A script has run for busy-reply-threshold
	Restoring                     // A restore is running
	ReceiveOnly                   // The client is a replica, or has sent MONITOR
	Gated                         // The startup gate is closed
	FullSync                      // This replica is receiving its master's dataset
	Unsynced                      // This master awaits a sentinel, or this replica has diverged or never synchronized
	Indexing                      // Search indexes are being rebuilt after a load
	OverLimit                     // Memory usage exceeds maxmemory; with an eviction policy, the data exceeds it by a quarter
	FailingOver                   // FAILOVER is running
	HandingOver                   // A sentinel has paused this master for a planned failover
	ShuttingDown                  // A shutdown is waiting for replicas or a successor
	SlotsMoving                   // A slot is being migrated, or is open
	Throttled                     // Writers wait for a lagging replica (repl-flow-control), or for an AOF rewrite that frees disk space
	IndexGarbage                  // Writers of documents wait for the garbage collection of a search index
	Paused                        // A failover, a shutdown, MIGRATE or the startup gate has paused writes
	RestorePause                  // A restore has paused writes
	PauseWrite                    // CLIENT PAUSE WRITE is in effect
	PauseAll                      // CLIENT PAUSE ALL is in effect
	PauseSilent                   // CLIENT PAUSE SILENT is in effect
	numConditions
)

// Short names for the table. A missing cell is none of them, and fails the tests.
const __, wt, no = Allow, Wait, Refuse

var table = [numConditions][numActivities]Outcome{
	//             Read
	//             |   Write
	//             |   |   MayWrite
	//             |   |   |   Publish
	//             |   |   |   |   Ping
	//             |   |   |   |   |   Other
	//             |   |   |   |   |   |   Stream
	//             |   |   |   |   |   |   |   ScriptCall
	//             |   |   |   |   |   |   |   |   ScriptWrite
	//             |   |   |   |   |   |   |   |   |   Expiry
	//             |   |   |   |   |   |   |   |   |   |   LocalExpiry
	//             |   |   |   |   |   |   |   |   |   |   |   Eviction
	//             |   |   |   |   |   |   |   |   |   |   |   |   IndexDrop
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   Control
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   Notice
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   Snapshot
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   SlotMove
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   Restore
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   Import
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   Probe
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   Primary
	//             |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   |   Readiness
	OutOfMemory:  {no, no, no, no, __, no, __, no, no, __, __, __, __, __, __, __, __, __, __, no, __, __},
	Damaged:      {no, no, no, __, __, no, __, __, __, __, __, __, __, __, __, wt, __, no, __, no, no, no},
	NoTerm:       {no, no, no, __, __, __, __, __, __, __, __, __, wt, __, __, __, __, no, __, no, no, __},
	Partitioned:  {no, no, no, __, __, __, __, __, __, __, __, __, wt, __, __, __, __, __, __, no, no, __},
	Unconfirmed:  {no, no, no, __, __, __, __, __, __, __, __, __, wt, __, __, __, __, __, __, no, no, __},
	InMulti:      {no, no, no, no, no, no, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __},
	GateExpired:  {__, no, no, no, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __},
	Importing:    {__, no, __, __, __, __, __, __, no, wt, __, wt, wt, __, __, __, __, __, __, no, __, __},
	DiskFailed:   {__, no, __, __, no, __, __, __, no, __, __, __, __, __, __, __, __, __, no, no, __, __},
	DiskFull:     {__, no, __, __, no, __, __, __, no, __, __, __, __, __, __, __, __, __, no, no, __, __},
	NoRoom:       {__, no, __, __, __, __, __, __, no, __, __, __, __, __, __, __, __, __, no, no, __, __},
	FewReplicas:  {__, no, __, __, __, __, __, __, no, __, __, __, __, __, __, __, __, __, __, no, __, __},
	Replica:      {__, __, __, __, __, __, __, __, __, wt, __, __, wt, __, __, __, __, no, __, no, no, __},
	ReadOnly:     {__, no, __, __, __, __, __, __, no, __, __, __, __, __, __, __, __, __, __, __, __, __},
	Mirroring:    {__, __, __, __, __, __, __, __, __, __, __, wt, __, __, __, __, __, __, __, __, __, __},
	Subscribed:   {no, no, no, no, no, no, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __},
	MasterDown:   {no, no, no, no, no, no, __, no, no, __, __, __, __, __, __, __, __, __, __, __, __, no},
	Loading:      {no, no, no, no, no, no, __, __, __, wt, wt, wt, wt, __, __, wt, __, __, __, no, no, no},
	AsyncLoading: {no, no, no, no, no, no, __, __, __, wt, wt, wt, wt, __, __, wt, __, __, __, no, no, no},
	Busy:         {no, no, no, no, no, no, __, __, __, __, __, wt, __, __, wt, __, __, __, __, __, __, no},
	Restoring:    {no, no, no, no, no, no, __, __, __, __, __, __, __, __, __, wt, __, __, __, __, __, __},
	ReceiveOnly:  {no, no, no, no, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __},
	Gated:        {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no, __, no, no, __},
	FullSync:     {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no},
	Unsynced:     {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no, __, __, __, no},
	Indexing:     {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no},
	OverLimit:    {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no, __, __, __},
	FailingOver:  {__, __, __, __, __, __, __, __, __, wt, __, __, wt, wt, wt, __, __, no, __, __, __, __},
	HandingOver:  {__, __, __, __, __, __, __, __, __, __, __, __, __, wt, wt, __, __, __, __, __, __, __},
	ShuttingDown: {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no, __, __, __, __},
	SlotsMoving:  {__, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, no, __, __, __, __},
	Throttled:    {__, wt, wt, wt, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, wt, __, __},
	IndexGarbage: {__, wt, wt, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, __, wt, __, __},
	Paused:       {__, wt, wt, wt, __, __, __, __, __, wt, wt, wt, wt, __, wt, __, wt, no, __, no, __, __},
	RestorePause: {__, wt, wt, wt, __, __, __, __, __, wt, wt, wt, wt, __, wt, __, wt, __, __, no, __, __},
	PauseWrite:   {__, wt, wt, wt, __, __, wt, __, __, wt, wt, wt, wt, __, wt, __, wt, no, __, no, __, __},
	PauseAll:     {wt, wt, wt, wt, wt, wt, wt, __, __, wt, wt, wt, wt, __, wt, __, wt, no, __, no, __, __},
	PauseSilent:  {wt, wt, wt, wt, wt, wt, wt, __, __, wt, wt, wt, wt, __, wt, __, wt, no, __, no, __, __},
}

// rules gives the error of each row that refuses something, and the commands to which a row does not apply.
var rules = [numConditions]rule{
	OutOfMemory: {err: resp.ErrOOM, except: withoutDenyOOM},
	Damaged: {err: errDamaged, except: withoutDataset,
		errFor: errs{Restore: errDamagedFiles, Probe: errDamagedFiles, Primary: errDamagedFiles, Readiness: errDamagedFiles}},
	NoTerm: {err: errNoTerm,
		errFor: errs{Restore: errRolePending, Probe: errCannotConfirm, Primary: errCannotConfirm}},
	Partitioned: {err: errPartitioned,
		errFor: errs{Probe: errCannotConfirm, Primary: errCannotConfirm}},
	Unconfirmed: {err: ErrUnconfirmed,
		errFor: errs{Write: resp.ErrNoReplicas, Probe: errCannotConfirm, Primary: errCannotConfirm}},
	InMulti:     {err: errInMulti, except: queueable},
	GateExpired: {err: errGated, except: helloMessages},
	Importing:   {err: ErrImporting},
	DiskFailed:  {detail: "MISCONF and the cause", except: supervisedPing},
	DiskFull:    {detail: "MISCONF and the cause", except: addingNoData},
	NoRoom:      {detail: "MISCONF Too few servers have disk space", except: withoutDenyOOM},
	FewReplicas: {err: resp.ErrNoReplicas},
	Replica:     {err: errors.New("the server is a replica"), errFor: errs{Restore: ErrReplica}},
	ReadOnly:    {err: resp.ErrReadOnly},
	Subscribed:  {detail: "ERR Can't execute and the command", except: subscriberCommands},
	MasterDown: {err: resp.ErrMasterDown, except: withStale,
		errFor: errs{ScriptCall: errScriptStale, ScriptWrite: errScriptStale, Readiness: errors.New("no link to the master (replica-serve-stale-data no)")}},
	Loading:      {err: resp.ErrLoading, except: withLoading, errFor: loadingReports},
	AsyncLoading: {err: resp.ErrLoading, except: duringAsyncLoad, errFor: loadingReports},
	Busy: {detail: "BUSY and the command that ends it", except: withAllowBusy,
		errFor: errs{Readiness: errors.New("busy running a script")}},
	Restoring:   {err: ErrRestoring, except: duringRestore},
	ReceiveOnly: {err: errReceiveOnly, except: keylessScripts},
	Gated: {err: errors.New("the server is waiting for the sentinels to confirm it as master"),
		errFor: errs{Restore: errRolePending}},
	FullSync: {detail: "the replication state"},
	Unsynced: {detail: "the replication state",
		errFor: errs{Restore: errRolePending}},
	Indexing:     {err: errors.New("rebuilding search indexes")},
	OverLimit:    {err: resp.ErrOOM},
	FailingOver:  {err: errors.New("a failover is in progress")},
	ShuttingDown: {err: errors.New("the server is shutting down")},
	SlotsMoving:  {err: errors.New("a slot is being migrated or is open")},
	Throttled:    {except: unthrottled},
	IndexGarbage: {except: addingNoGarbage},
	Paused:       {err: errPaused, errFor: pauseReports, except: duringWritePause},
	RestorePause: {err: errPaused, except: duringWritePause},
	PauseWrite:   {err: errPaused, errFor: pauseReports, except: duringWritePause},
	PauseAll:     {err: errPaused, errFor: pauseReports, except: duringFullPause},
	PauseSilent:  {err: errPaused, errFor: pauseReports, except: duringSilentPause},
}

// precedence returns the conditions that come before all others for an activity.
func precedence(a Activity) State {
	switch a {
	case ScriptWrite: // in a script, Redis checks memory after these
		return 1<<Importing | 1<<DiskFailed | 1<<FewReplicas | 1<<ReadOnly
	case Restore, Probe, Primary, Readiness: // an operator needs the cause, not what follows from it
		return 1<<Replica | 1<<Loading | 1<<AsyncLoading | 1<<Busy | 1<<Gated | 1<<FullSync
	}
	return 0
}
