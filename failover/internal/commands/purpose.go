package commands

import (
	"strings"
	"time"
)

// Purpose labels a Send for logging and for SENTINEL SIMULATE-FAILURE.
type Purpose string

// Purpose values.
const (
	PurposePromote     Purpose = "promote"      // SLAVEOF NO ONE to the target
	PurposeReconf      Purpose = "reconf"       // SLAVEOF the new master
	PurposeRepair      Purpose = "repair"       // SLAVEOF for a node in the wrong role
	PurposeScriptKill  Purpose = "script-kill"  // SCRIPT KILL after -BUSY
	PurposeCoordinate  Purpose = "coordinate"   // FAILOVER TO on a live master
	PurposePause       Purpose = "pause"        // CLIENT PAUSE … WRITE
	PurposeUnpause     Purpose = "unpause"      // CLIENT UNPAUSE
	PurposeKillClients Purpose = "kill-clients" // CLIENT KILL after a coordinated failover
	PurposeRewrite     Purpose = "rewrite"      // CONFIG REWRITE after a coordinated or no-loss failover
	PurposeAbort       Purpose = "abort"        // FAILOVER ABORT
	PurposeCopies      Purpose = "copies"       // NOLOSS SET, or OFF
	PurposeGuard       Purpose = "guard"        // SLAVEOF GUARD
	PurposeRelease     Purpose = "release"      // SLAVEOF GUARD OFF, right before a Disconnect
	PurposeQuarantine  Purpose = "quarantine"   // SLAVEOF QUARANTINE
	PurposePark        Purpose = "park"         // SLAVEOF an address that refuses connections
	PurposeCheck       Purpose = "check"        // CLIENT KILL without a match, which shows the permission
	PurposeAdmit       Purpose = "admit"        // SLAVEOF the master, before a Redis server becomes a voter
	PurposeShard       Purpose = "shard"        // CLUSTER LEAD to a shard's master, CLUSTER FOLLOW to a new replica
)

// RetryInterval is the delay before a command that had no effect is repeated.
const RetryInterval = time.Second

// ErrLinkDown is the result of a command that was not sent, because the link is down.
const ErrLinkDown = "the link is down"

// IsTransient reports whether an error reply is temporary.
func IsTransient(err string) bool {
	word, _, _ := strings.Cut(err, " ")
	return err == ErrLinkDown || word == "LOADING" || word == "BUSY" || word == "MASTERDOWN" || word == "TRYAGAIN" || word == "NOTYET"
}
