// Package failpoint defines seeded bugs in no-loss mode and in the cluster protocol. Tests enable one
// at a time to verify that the simulators detect it. Failpoints can be enabled only in builds with the
// "failpoints" tag.
package failpoint

// Bug names a seeded bug.
type Bug string

// The seeded bugs. Each comment describes the faulty behavior.
const (
	AnyTarget  Bug = "any-target"  // a replica outside the in-sync set is promoted
	EarlyReply Bug = "early-reply" // a reply does not wait for the in-sync replicas
	SilentDrop Bug = "silent-drop" // the master unilaterally stops waiting for an in-sync replica
	// Seeded bug: a replica replicates from a master that a later failover has replaced.
	OldStream Bug = "old-stream"
	LocalRead Bug = "local-read" // a read is served without confirming the master's role
	DirtyRead Bug = "dirty-read" // a read returns unacknowledged writes
	ShortBase Bug = "short-base" // a replica joins the in-sync set while missing acknowledged writes
	// Seeded bug: the master asks the sentinels to add an in-sync replica, but acknowledges writes
	// without waiting for that replica.
	NoUnion Bug = "no-union"
	// Seeded bug: sentinels accept a master's request to change its in-sync replicas, although it is
	// based on an outdated membership or term.
	OldRequest Bug = "old-request"
	// Seeded bug: a restarted master serves in its old no-loss term, instead of waiting for the
	// sentinels to assign a new one.
	ResumeTerm Bug = "resume-term"
	KeepCopy   Bug = "keep-copy" // a server that lost data keeps its identity as an in-sync replica
	KeepTail   Bug = "keep-tail" // the old master keeps its unacknowledged writes
	// Seeded bug: a failover that falls back to a second replica gives it the same no-loss term as the
	// first.
	SameTerm Bug = "same-term"
	SeenOnly Bug = "seen-only" // a read waits for ACKs of earlier writes, but not to confirm the master's role

	IgnoredDeletion  Bug = "ignored-deletion"   // a read of a missing key does not wait for its deletion
	IgnoredExpiry    Bug = "ignored-expiry"     // a read does not wait for the deletion of an expired key
	IgnoredFlush     Bug = "ignored-flush"      // a read does not wait for FLUSHALL or FLUSHDB
	IgnoredScriptKey Bug = "ignored-script-key" // a script waits only for its last lookup, not for undeclared keys
	IgnoredTail      Bug = "ignored-tail"       // a read does not wait for the writes that a new master inherited
	SeenConfirms     Bug = "seen-confirms"      // a write counts as confirmed once the replicas have received it

	// Seeded bug: a replica honors the master's read lease for less time than the master assumes.
	ShortPromise Bug = "short-promise"
	// Seeded bug: a master counts its read lease from the replicas' reply instead of from its request,
	// so the lease ends too late.
	LateCount Bug = "late-count"
	// Seeded bug: after a graceful restart, a replica forgets the read lease that it granted to its
	// master.
	ForgetPromise Bug = "forget-promise"

	// Seeded bugs of no-loss mode over Redis servers.
	NoParking       Bug = "no-parking"       // a failover compares the offsets of servers that still replicate or accept writes
	LowestOffset    Bug = "lowest-offset"    // a failover promotes the voter with the lowest offset
	OneVoter        Bug = "one-voter"        // a failover proceeds with one voter
	RestartedVoter  Bug = "restarted-voter"  // every member votes, even one that has restarted or not caught up
	UnconfirmedLink Bug = "unconfirmed-link" // a role change uses a connection that Raft has not confirmed

	EarlyVote  Bug = "early-vote"  // a master sends its vote before persisting it
	SecondVote Bug = "second-vote" // a master votes twice in an epoch
	OldClaim   Bug = "old-claim"   // an older claim to a slot wins
	DeleteOwn  Bug = "delete-own"  // a node deletes the keys of a slot that it still serves
	EndMoves   Bug = "end-moves"   // a failover at one end of a migration cancels it at the other
	// Seeded bug: a migration's target gives a slot back to a source that missed the end of the
	// migration and still claims the slot.
	YieldTaken Bug = "yield-taken"
	// Seeded bug: a promoted replica does not take the slots that its former master had imported but
	// did not own yet.
	BreakPromise   Bug = "break-promise"
	QuietSuccessor Bug = "quiet-successor" // a demoted master does not announce its successor

	// Seeded bug: a Redis Cluster node does not persist that sentinels run its failovers.
	PromiseInMemory Bug = "promise-in-memory"
	// Seeded bug: a Redis Cluster replica continues its election after sentinels have taken control of
	// failovers.
	LateVotes Bug = "late-votes"
	BusTakes  Bug = "bus-takes" // gossip takes slots away from a sentinel-supervised master
	// Seeded bug: a Redis Cluster node that the sentinels do not control yet raises its epoch above one
	// that they assigned.
	CountOn Bug = "count-on"
	// Seeded bug: a Redis Cluster node executes a stale command from an earlier period in which
	// sentinels ran its failovers.
	AnyChange Bug = "any-change"
	// Seeded bug: when sentinels stop running a Redis Cluster's failovers, a node ignores the final
	// epoch and slots that they send.
	FreeForgets Bug = "free-forgets"
	// Seeded bug: a Redis Cluster node whose failovers one sentinel cluster runs lets a second one take
	// control.
	AnySet Bug = "any-set"
	// Seeded bug: a node executes a sentinel's command whose epoch is below the master's config epoch.
	OldOrder Bug = "old-order"
	// Seeded bug: a manual CLUSTER FREE, which ends the sentinels' control of a node, does not raise
	// the epoch.
	FreeByHand Bug = "free-by-hand"
	TellAll    Bug = "tell-all" // replicas are repointed before the new master is promoted
	// Seeded bug: sentinels start to run a Redis Cluster's failovers once a majority of its masters
	// agrees, instead of all.
	MostMasters Bug = "most-masters"
	// Seeded bug: sentinels that take control of a Redis Cluster's failovers a second time reuse their
	// earlier epochs.
	SameNumbers Bug = "same-numbers"
	// Seeded bug: sentinels forget a Redis Cluster before every node has returned to electing its own
	// masters.
	ForgetEarly Bug = "forget-early"
	OldGive     Bug = "old-give"     // sentinels commit a migration after its source or target failed over
	GiveUpHold  Bug = "give-up-hold" // a migration source resumes serving before the sentinels decide the outcome
	OpenHold    Bug = "open-hold"    // a migration source does not pause the slots during the handover
	BareTarget  Bug = "bare-target"  // slots are handed over before the target's replicas have the keys
	KeepGiven   Bug = "keep-given"   // a promoted replica keeps the keys of slots that its master migrated away
	// Seeded bug: a master that restarts before learning the outcome of a slot migration serves without
	// getting a new epoch from the sentinels.
	ResumeMove Bug = "resume-move"

	NoReceipts       Bug = "no-receipts"        // the master records no replies for proxy sessions
	ReceiptNotAtomic Bug = "receipt-not-atomic" // a write's stored reply is replicated after the write, not atomically
	// Seeded bug: the master stores a write's reply for a proxy to recover after a failover, but not
	// the replies to earlier reads.
	ReadsNotRecorded Bug = "reads-not-recorded"
	// Seeded bug: a reconnecting proxy gets its session's stored replies before the in-sync replicas
	// have them.
	ResumeNotHeld          Bug = "resume-not-held"
	OldConnectionNotClosed Bug = "old-connection-not-closed" // a resumed session's previous connection stays open
	GenerationNotChecked   Bug = "generation-not-checked"    // a delayed PROXY.ATTACH takes the session from a newer connection
	TrimWhenSent           Bug = "trim-when-sent"            // replies are dropped before the proxy acknowledges them

	UnmarkedReply     Bug = "unmarked-reply"     // over Redis, a proxy releases a reply without its marker
	OwnMarker         Bug = "own-marker"         // over Redis, a marker counts although the master itself has delivered it
	UnconfirmedMaster Bug = "unconfirmed-master" // a proxy uses a restarted Redis master that the sentinels have not confirmed
)
