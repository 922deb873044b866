package diagnosis

import "time"

// Facts is what is known of one set at one moment. Addresses are host:port.
type Facts struct {
	At   time.Time
	Name string // of the set
	// Via is the address of the sentinel whose view this is, for commands. Empty: it does not know
	// its own address.
	Via       string
	Epoch     uint64 // config-epoch
	Master    Server
	Replicas  []Server
	Sentinels []Sentinel // all that watch the set, the one whose view this is included
	Quorum    int
	Votes     int    // how many sentinels say that the master is down
	Next      string // the replica that would be promoted; empty: none
	// Careless: a replica could be promoted if the data that it lacks may be lost. The sentinels do
	// so by themselves after CarelessIn; 0: they do not.
	Careless   bool
	CarelessIn time.Duration
	Undecided  Reason // why no failover can be decided from here; no code: one can
	Held       Reason // why none is started, though one could be decided
	Contested  bool   // sentinels of another cluster watch the master, too
	// NotInForce is a sentence about settings in sentinel.conf that are not in force yet, and why.
	NotInForce string
	// Cluster is the name of the Redis Cluster that the sentinels lead, if the set is a shard of it.
	Cluster string
	// NotLed is why the sentinels could not take over the Redis Cluster that the master belongs to.
	NotLed     string
	Foreign    []string // sentinels that do not prove the cluster-secret, and take no part
	Running    *Attempt // the failover that runs
	Copies     *Copies  // no-loss operation; nil: off
	Last       *Attempt // the last failover that ended
	Failovers  int      // automatic ones that ended within the last hour
	Unrecorded bool     // nobody keeps records of failovers
	// Losses are the records of the last [LossWindow] that lost writes or may have, newest first.
	Losses []Attempt
	// Awaited are the servers that have, or may have, newer data than any that could be master now, best
	// first. The sentinels continue without them after AwaitedFor; 0: only when an operator decides.
	Awaited    []string
	AwaitedFor time.Duration
}

// Reason is why something does not happen. Codes are constants below.
type Reason struct {
	Code string
	Text string        // what somebody else said of it
	For  time.Duration // how long it will last; 0: unknown
}

// Codes of [Facts.Undecided], from the least to the most serious.
const (
	Tilt       = "tilt"        // the sentinel does not trust its clock and view
	Behind     = "behind"      // it has not heard from the others since it started
	Forming    = "forming"     // the sentinels have not found each other; Text says what they wait for
	NoMajority = "no-majority" // too few of the others can be reached
	Outvoted   = "outvoted"    // as many Redis Sentinels watch the set: they decide
	Standby    = "standby"     // another sentinel cluster supervises the servers under the name in Text; empty: it may
	HighQuorum = "high-quorum" // more sentinels are asked for than there are
)

// Codes of [Facts.Held]. The first three also hold for a master that is well.
const (
	Paused     = "paused"
	Interval   = "interval"    // failover-min-interval
	Veto       = "veto"        // of the pre-failover script, in Text
	Asking     = "asking"      // the pre-failover script
	Retry      = "retry"       // the last attempt failed
	TurnedAway = "turned-away" // the master cannot be judged: its name, a password or a certificate is wrong
	Apart      = "apart"       // the sentinel has never reached a server of the set
)

// Server is a data server of the set.
type Server struct {
	Addr string
	Role string // master or slave, as it says
	Up   bool   // it answers the sentinel
	Down bool   // it counts as down
	// Silent is how long an answer has been missing, 0 if none is. It counts as down after another
	// CountsIn.
	Silent, CountsIn time.Duration
	Silences         int // how often it fell silent within the last ten minutes, if that goes on
	// Trouble is one of the kinds in docs/events.md, empty: none. Text is the error of its
	// connection or its answer, if known.
	Trouble, Text string
	LockedOut     string        // it answers, and would refuse a new connection of the sentinel with this error
	Unfit         string        // why a replica could not be promoted: a code of SENTINEL HISTORY's candidates
	OtherSet      string        // the set whose master answers at its address
	Newer         string        // of the two names, the one that was given later
	Raised        time.Duration // it was made a master by hand, and is made a replica again after this time
	Copy          string        // why its copy does not count in no-loss operation: a code below
	HadAll        bool          // its copy was among those with every answered write
	LinkUp        bool          // a replica's to its master
	LinkDown      time.Duration // for so long; below 0: it never was up
	Syncing       bool
	Follows       string        // the master that a replica names
	MovedTo       string        // the other set whose master it follows
	BackIn        time.Duration // the sentinels point it to the master again after this time; 0: they do not
	Info          Info
	Trend         Trend
	// Asked: a tool asked it, too, and Refusal is why it got no answer.
	Asked   bool
	Refusal string
}

// Codes of [Server.Copy].
const (
	CopyAway    = "away"    // the server has a trouble of its own, or does not answer
	CopyOld     = "old"     // its version does not know no-loss operation
	CopySyncing = "syncing" // it receives the master's data
	CopyApart   = "apart"   // it has no link to the master
	CopyPending = "pending" // it does not take part yet
	CopyBehind  = "behind"  // it lacks answered writes
	CopyLost    = "lost"    // it had every answered write, and restarted without them
)

// Copies is the state of no-loss operation.
type Copies struct {
	State   string // starting, safe, degraded, blocked or superseded, as in SENTINEL MASTER
	Need    int    // copies that must confirm a write, the master's included
	Have    int
	Prefer  bool // no-loss-prefer availability
	Pending bool // the master does not take part yet
	// Superseded: whether other sentinels lead, or these did and forgot it.
	NeverLed, Led bool
}

// Attempt is a history record: a failover, or a restart or restore of the master.
type Attempt struct {
	ID         uint64
	Old, New   string
	By         string // the sentinel that carries it out
	Step       string // claimed, selected or switched
	Manual     bool
	Outcome    string
	Since      time.Duration // since it began, or since it ended
	Lost       int64         // bytes of the replication stream, at least; 0: proven lossless; -1: unknown
	Repeats    int
	EndedAt    time.Time
	SwitchedAt time.Time // when New took over; zero if it did not
}

// Sentinel is one of those that watch the set.
type Sentinel struct {
	Addr       string
	ID         string // myid
	Self       bool   // the facts are its view
	Up         bool   // it answers the one whose view this is
	Down       bool   // it counts as down
	Silent     time.Duration
	Refused    bool          // nobody listens at its address
	Refusal    string        // the error with which it turns the one away whose view this is
	Text       string        // which TLS certificate is not accepted
	Language   string        // one side speaks TLS, and the other does not: which
	SaysDown   bool          // the master
	Unproven   bool          // it has another cluster-secret
	Store      string        // its disk: full, failing or stalled; empty: well
	StoreText  string        // the error
	SlowWrites time.Duration // how long recent writes to its store took; 0: not slow
	FullIn     time.Duration // at the rate of the last minutes; 0: not soon
	ClockOff   time.Duration // its clock is ahead by that
	Expires    time.Time     // its TLS certificate
	Twin       string        // the address of another sentinel that has the same myid
	Ignored    []Line        // of its sentinel.conf, about the set, that do not count

	// The fields below are set by a tool that has asked it.
	Asked         bool
	Answer        string // why it did not answer; empty: it did
	State         string // ok, forming or no-quorum
	Waits         string
	Tilt, Joining bool
	Master        string // where it sends clients
}

// Usable reports whether s can take part in a decision.
func (s *Sentinel) Usable() bool { return (s.Self || s.Answers()) && s.Store == "" }

// Answers reports whether s answers the one whose view this is.
func (s *Sentinel) Answers() bool { return s.Up && !s.Down && s.Silent < silentLeast }
