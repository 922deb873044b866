// Package failpoint has the mistakes that no-loss operation, and a node of a cluster, must not make. Tests seed one at a time
// and see whether the simulator finds it. Only a build with the tag "failpoints" can make them.
package failpoint

// Mistake is the name of one.
type Mistake string

// All mistakes. What is said is what happens when it is made.
const (
	AnyTarget  Mistake = "any-target"  // a copy that is not in the set is promoted
	EarlyReply Mistake = "early-reply" // an answer does not wait for the copies
	SilentDrop Mistake = "silent-drop" // the master stops waiting for a copy by itself
	OldStream  Mistake = "old-stream"  // a replica follows a master of an older term
	LocalRead  Mistake = "local-read"  // a read is not confirmed
	DirtyRead  Mistake = "dirty-read"  // a read shows what is not acknowledged yet
	ShortBase  Mistake = "short-base"  // a copy joins that lacks what was answered before
	NoUnion    Mistake = "no-union"    // the master does not wait for a copy that it wished in
	OldRequest Mistake = "old-request" // the log accepts a wish of an earlier set or term
	ResumeTerm Mistake = "resume-term" // a master that restarted goes on in its old term
	KeepCopy   Mistake = "keep-copy"   // a process that lost data keeps the name of its copy
	KeepTail   Mistake = "keep-tail"   // the old master keeps what nobody has acknowledged
	SameTerm   Mistake = "same-term"   // a second choice within one failover begins no new term
	SeenOnly   Mistake = "seen-only"   // a read waits only until what it saw is acknowledged

	ShortPromise  Mistake = "short-promise"  // a replica promises less than its leader counts on
	LateCount     Mistake = "late-count"     // a lease counts from the answer, not from the question
	ForgetPromise Mistake = "forget-promise" // an orderly restart forgets the promise

	EarlyVote      Mistake = "early-vote"      // a master's vote leaves before the disk has it
	SecondVote     Mistake = "second-vote"     // a master votes twice in an epoch
	OldClaim       Mistake = "old-claim"       // an older claim to a slot wins
	DeleteOwn      Mistake = "delete-own"      // keys are deleted whose slot is still served here
	EndMoves       Mistake = "end-moves"       // the failover of one end of a move closes the slot at the other
	YieldTaken     Mistake = "yield-taken"     // a slot goes back to the node it was moved from, which has not heard
	BreakPromise   Mistake = "break-promise"   // a replica that takes over does not know what slots its master was taking
	QuietSuccessor Mistake = "quiet-successor" // a master that was replaced does not say by whom

	PromiseInMemory Mistake = "promise-in-memory" // a node forgets by a restart that it obeys a log
	LateVotes       Mistake = "late-votes"        // a replica that obeys a log still counts votes
	BusTakes        Mistake = "bus-takes"         // a master that obeys a log still loses slots to the bus
	CountOn         Mistake = "count-on"          // a node that obeys no log yet takes the epoch after one of the log's
	AnyChange       Mistake = "any-change"        // an order of an earlier change is obeyed
	FreeForgets     Mistake = "free-forgets"      // a node that is free again forgets what the log gave last
	AnySet          Mistake = "any-set"           // a node that obeys one set of sentinels accepts another
	OldOrder        Mistake = "old-order"         // an order is obeyed that is older than the last one
	FreeByHand      Mistake = "free-by-hand"      // after CLUSTER FREE by hand a node keeps its epoch
	TellAll         Mistake = "tell-all"          // others are told of a new leader before it leads
	MostMasters     Mistake = "most-masters"      // most masters have to promise that they obey a log, not all
	SameNumbers     Mistake = "same-numbers"      // a second change gives the epochs of the first one again
	ForgetEarly     Mistake = "forget-early"      // the sentinels forget a cluster before each node is free
	OldGive         Mistake = "old-give"          // the log gives slots though one of both masters was replaced meanwhile
	GiveUpHold      Mistake = "give-up-hold"      // the source of a move serves again though the log may still decide
	OpenHold        Mistake = "open-hold"         // the source of a move serves the slots while the log decides
	BareTarget      Mistake = "bare-target"       // slots move before the target's replicas have the keys
	KeepGiven       Mistake = "keep-given"        // a replica that leads keeps the keys of slots that its master gave away
	ResumeMove      Mistake = "resume-move"       // a node that restarts while the log decides on a move leads on in its old epoch
)
