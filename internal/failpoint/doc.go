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
	OldStream  Bug = "old-stream"  // a replica replicates from a master of an older term
	LocalRead  Bug = "local-read"  // a read is served without confirming the master's role
	DirtyRead  Bug = "dirty-read"  // a read returns unacknowledged writes
	ShortBase  Bug = "short-base"  // a replica joins the in-sync set while missing acknowledged writes
	NoUnion    Bug = "no-union"    // the master does not wait for a replica that it proposed for the in-sync set
	OldRequest Bug = "old-request" // sentinels accept a proposal based on an older in-sync set or term
	ResumeTerm Bug = "resume-term" // a restarted master resumes its old term
	KeepCopy   Bug = "keep-copy"   // a server that lost data keeps its identity as an in-sync replica
	KeepTail   Bug = "keep-tail"   // the old master keeps its unacknowledged writes
	SameTerm   Bug = "same-term"   // choosing a second replica within one failover starts no new term
	SeenOnly   Bug = "seen-only"   // a read waits for ACKs of earlier writes, but not to confirm the master's role

	ShortPromise  Bug = "short-promise"  // a replica grants a shorter lease than its master assumes
	LateCount     Bug = "late-count"     // a lease is measured from the reply instead of the request
	ForgetPromise Bug = "forget-promise" // a graceful restart forgets a granted lease

	EarlyVote      Bug = "early-vote"      // a master sends its vote before persisting it
	SecondVote     Bug = "second-vote"     // a master votes twice in an epoch
	OldClaim       Bug = "old-claim"       // an older claim to a slot wins
	DeleteOwn      Bug = "delete-own"      // a node deletes the keys of a slot that it still serves
	EndMoves       Bug = "end-moves"       // a failover at one end of a migration cancels it at the other
	YieldTaken     Bug = "yield-taken"     // a migrated slot reverts to a source with a stale view
	BreakPromise   Bug = "break-promise"   // a promoted replica ignores the slots that its master was about to claim
	QuietSuccessor Bug = "quiet-successor" // a demoted master does not announce its successor

	PromiseInMemory Bug = "promise-in-memory" // a node does not persist that it is supervised
	LateVotes       Bug = "late-votes"        // a supervised replica still counts votes
	BusTakes        Bug = "bus-takes"         // gossip takes slots away from a sentinel-supervised master
	CountOn         Bug = "count-on"          // a node not yet supervised bumps its epoch past a sentinel-assigned one
	AnyChange       Bug = "any-change"        // a node executes a command from an earlier period of supervision
	FreeForgets     Bug = "free-forgets"      // a node ignores the sentinels' final epoch and slots when supervision ends
	AnySet          Bug = "any-set"           // a supervised node accepts a second sentinel cluster
	OldOrder        Bug = "old-order"         // a command with an older epoch is executed
	FreeByHand      Bug = "free-by-hand"      // a manual CLUSTER FREE does not raise the epoch
	TellAll         Bug = "tell-all"          // replicas are repointed before the new master is promoted
	MostMasters     Bug = "most-masters"      // supervision starts once a majority of the masters accepts it, instead of all
	SameNumbers     Bug = "same-numbers"      // sentinels that supervise a cluster again reuse their earlier epochs
	ForgetEarly     Bug = "forget-early"      // sentinels forget a cluster before releasing every node
	OldGive         Bug = "old-give"          // sentinels commit a migration after its source or target failed over
	GiveUpHold      Bug = "give-up-hold"      // a migration source resumes serving before the sentinels decide the outcome
	OpenHold        Bug = "open-hold"         // a migration source does not pause the slots during the handover
	BareTarget      Bug = "bare-target"       // slots are handed over before the target's replicas have the keys
	KeepGiven       Bug = "keep-given"        // a promoted replica keeps the keys of slots that its master migrated away
	ResumeMove      Bug = "resume-move"       // a node that restarts with a migration decision pending serves in its old epoch

	NoReceipts             Bug = "no-receipts"               // the master records no replies for proxy sessions
	ReceiptNotAtomic       Bug = "receipt-not-atomic"        // a write's stored reply is replicated after the write, not atomically
	ReadsNotRecorded       Bug = "reads-not-recorded"        // a write's reply is stored without the replies to earlier reads
	ResumeNotHeld          Bug = "resume-not-held"           // stored replies are sent before the in-sync replicas have them
	OldConnectionNotClosed Bug = "old-connection-not-closed" // a resumed session's previous connection stays open
	GenerationNotChecked   Bug = "generation-not-checked"    // a delayed PROXY.ATTACH takes the session from a newer connection
	TrimWhenSent           Bug = "trim-when-sent"            // replies are dropped before the proxy acknowledges them
)
