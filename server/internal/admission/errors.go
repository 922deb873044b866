package admission

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Errors that the server also returns outside the table.
var (
	ErrImporting   = resp.NewError("READONLY A migration has closed this server to writes: see vedette migrate status")
	ErrRestoring   = resp.NewError("LOADING The dataset is being restored")
	ErrUnconfirmed = resp.NewError("MASTERDOWN Too few in-sync replicas to confirm a read (no-loss mode)")
	ErrReplica     = errors.New("this server is a replica")
)

// Replies to clients.
var (
	errNoTerm      = resp.NewError("MASTERDOWN No sentinel has confirmed this server's role (no-loss mode)")
	errPartitioned = resp.NewError("READONLY Another server may be the master: the sentinels and an in-sync replica are unreachable (no-loss mode)")
	errInMulti     = resp.NewError("ERR Command not allowed inside a transaction")
	errReceiveOnly = resp.NewError("ERR Replica can't interact with the keyspace")
	errScriptStale = resp.NewError("ERR Can not execute the command on a stale replica")
	errDamaged     = resp.NewError("LOADING This server's data files are damaged, and it is waiting for a full sync")
	// errGated uses the LOADING prefix, which clients expect after a restart and treat as retryable.
	errGated = resp.NewError("LOADING This master has restarted and is waiting for its role to be confirmed")
)

// Reasons for operators.
var (
	errRolePending   = errors.New("this master is waiting for its role to be confirmed")
	errCannotConfirm = errors.New("the master cannot confirm commands with enough in-sync replicas (no-loss mode)")
	errLoading       = errors.New("the server is loading its dataset")
	errDamagedFiles  = errors.New("its data files are damaged, and it is waiting for a full sync")
	errPaused        = errors.New("writes are paused")

	loadingReports = errs{Probe: errLoading, Primary: errLoading, Readiness: errors.New("loading the data set")}
	pauseReports   = errs{Restore: errors.New("writes are paused by a failover, CLIENT PAUSE or MIGRATE")}
)
