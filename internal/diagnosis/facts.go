package diagnosis

import (
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
)

// Facts is a snapshot of one replica set, as seen by the reporting sentinel. Addresses are host:port.
// Facts is exchanged as JSON between versions, so its field names and codes must not change.
type Facts struct {
	At   time.Time
	Name string // master name
	// Via is the address of the reporting sentinel, used in suggested commands. It is empty if that
	// sentinel does not know its own address.
	Via       string
	Epoch     uint64 // config-epoch
	Master    Server
	Replicas  []Server
	Sentinels []Sentinel // includes the reporting sentinel
	Quorum    int
	Votes     int    // number of sentinels that report the master down
	Next      string // the replica that would be promoted, if any
	// Careless is set if a replica could be promoted by accepting data loss. The sentinels do so
	// automatically after CarelessIn, or never if that is 0.
	Careless   bool
	CarelessIn time.Duration
	// ReplicaNewer is set if that replica has newer data than the master last reported.
	ReplicaNewer bool   `json:",omitzero"`
	Undecided    Reason // why a failover cannot be authorized; zero if it can
	Held         Reason // why failovers are suppressed; zero if they are not
	// WrongAddresses lists the master's replicas that are left out of Replicas.
	WrongAddresses []WrongAddress `json:",omitempty"`
	Contested      bool           // another sentinel cluster also monitors the master
	// NotInForce is a sentence explaining which sentinel.conf settings are not in effect yet, and why.
	NotInForce string
	// Cluster is the name of the Redis Cluster of which this replica set is a shard, if the sentinels
	// run that cluster's failovers.
	Cluster string
	// NotLed explains why the sentinels could not take control of failovers in the master's Redis
	// Cluster.
	NotLed     string
	Foreign    []string // sentinels excluded for failing cluster-secret authentication
	Running    *Attempt // the failover in progress, or nil
	Copies     *Copies  // state of no-loss mode; nil if it is off
	Last       *Attempt // the most recent finished failover, or nil
	Failovers  int      // number of automatic failovers in the last hour
	Unrecorded bool     // the sentinels keep no failover history
	// Losses are the failovers and other history records within the last [LossWindow] in which writes
	// were or may have been lost, newest first.
	Losses []Attempt
	// Awaited lists the servers that the sentinels wait for, best first, because they may have newer
	// data than any server that could be master now. The wait ends after AwaitedFor or, if that is 0,
	// when an operator decides.
	Awaited    []string
	AwaitedFor time.Duration
	Proxies    []Proxy   `json:",omitempty"`
	Backups    *Backups  `json:",omitempty"` // nil if no backup was reported
	Zones      ZoneRules `json:",omitzero"`
	// Config compares the settings and users of the servers.
	Config desired.Report `json:",omitzero"`

	Observations []Observation `json:",omitempty"` // faults that the other sentinels measure
	ProxyFault   string        `json:",omitempty"` // why the reporting sentinel's proxy-port does not serve
	StuckProxies []Proxy       `json:",omitempty"` // proxies that have not served their clients for a while
}

// Proxy is a proxy that sends heartbeats to the reporting sentinel.
type Proxy struct {
	ID       string `json:"id"`
	Addr     string `json:"addr"`
	ReadPort int    `json:"read_port"` // port for read-only clients; 0 if disabled
	Version  string `json:"version"`
	Master   string `json:"master"` // host:port to which it routes clients; empty if unknown
	Clients  int    `json:"clients"`
	Waiting  int    `json:"waiting"`         // clients without a usable connection to a data server
	Local    bool   `json:"local,omitempty"` // it accepts only clients on its own host
	// Embedded means that it runs in the reporting sentinel. The other fields are the proxy's own claims.
	Embedded bool `json:"embedded,omitempty"`
}

// Reason explains why no failover takes place. Code is one of the constants below.
type Reason struct {
	Code string
	Text string        // detail, such as a script's output
	For  time.Duration // remaining duration; 0 if unknown
}

// Codes of [Facts.Undecided], which says why the sentinels cannot authorize a failover. They are
// ordered from the least to the most serious.
const (
	Tilt       = "tilt"        // the sentinel is in TILT mode
	Behind     = "behind"      // the sentinel has not caught up with its peers since startup
	Forming    = "forming"     // the sentinel cluster is not formed yet; Text says what it waits for
	NoMajority = "no-majority" // a majority of the sentinels is unreachable
	// At least half of the sentinels are Redis Sentinels, so Vedette sentinels only follow their
	// failovers.
	Outvoted = "outvoted"
	// Standby means that another sentinel cluster runs the failovers of these servers. Reason.Text is
	// the master's name in that cluster, or empty while this is being checked.
	Standby    = "standby"
	HighQuorum = "high-quorum" // the quorum exceeds the number of sentinels
)

// Codes of [Facts.Held], which says why failovers are suppressed. The first three can also apply while
// the master is healthy.
const (
	Paused        = "paused"
	Interval      = "interval"    // failover-min-interval has not elapsed
	Veto          = "veto"        // the pre-failover script vetoed; Text has its reason
	ScriptPending = "asking"      // the pre-failover script is still running
	Retry         = "retry"       // backing off after a failed attempt
	Rejected      = "turned-away" // a DNS, password or certificate error hides the master's state
	NeverReached  = "apart"       // the sentinel has never reached a server of the set
)

// Server is a master or replica of the replica set.
type Server struct {
	Addr string
	Role string // self-reported: "master" or "slave"
	Up   bool   // responds to the reporting sentinel
	Down bool   // marked down by the reporting sentinel
	// Silent is how long a reply has been outstanding, or 0. CountsIn is the time left until the server
	// is marked down.
	Silent, CountsIn time.Duration
	Silences         int // unresponsive periods in the last ten minutes, if still flapping
	// Trouble is one of the fault kinds in docs/events.md, or empty. Text is the connection error or
	// error reply, if known.
	Trouble, Text string
	LockedOut     string // auth error that a new connection would get; the current one works
	// why the replica cannot be promoted, as a code that SENTINEL HISTORY also uses
	Unfit    string
	OtherSet string // another replica set whose master is at this address
	// JoinedSet is the name under which other sentinels monitor the master that this server follows.
	JoinedSet string `json:",omitempty"`
	// NeverReached is set if the master lists a replica at Addr that has never replied to the sentinel.
	NeverReached bool `json:",omitempty"`
	// If two replica sets (Facts.Name and OtherSet) share this master, Newer names the one that was
	// added later.
	Newer    string
	Raised   time.Duration // time until a manually promoted replica is demoted again
	Copy     string        // a Copy* code: why the server is not an in-sync replica
	CopyID   string        `json:",omitempty"` // its ID in the in-sync set; empty outside no-loss mode
	HadAll   bool          // the server was in the in-sync set, so it had all acknowledged writes
	LinkUp   bool          // the replica's link to its master is up
	LinkDown time.Duration // how long that link has been down; negative if never up
	Syncing  bool
	Follows  string        // address that the replica replicates from
	MovedTo  string        // the other replica set whose master is at Follows, if any
	BackIn   time.Duration // time until the sentinels repoint it to the master; 0 means never
	Info     Info
	Trend    Trend
	Service  Service // the reporting sentinel's client-side measurement
	// Lag is how long a replica has lacked writes of its master, at least. It is valid if LagKnown is set.
	Lag      time.Duration
	LagKnown bool
	// Asked is set if a tool queried the server directly. Refusal is the error, if that query failed.
	Asked   bool
	Refusal string
}

// Codes of [Server.Copy]: why a server is not an in-sync replica in no-loss mode.
const (
	CopyUnavailable  = "away"    // the server is faulty or unresponsive
	CopyUnsupported  = "old"     // its version does not support no-loss mode
	CopySyncing      = "syncing" // a full sync is in progress
	CopyDisconnected = "apart"   // its replication link is down
	CopyPending      = "pending" // it has not entered no-loss mode yet
	CopyBehind       = "behind"  // it lacks acknowledged writes
	CopyLost         = "lost"    // it may have lost acknowledged writes in a restart
)

// Copies is the state of no-loss mode (synchronous replication).
type Copies struct {
	State   string // starting, safe, degraded, blocked or superseded, as in SENTINEL MASTER
	Need    int    // servers that must acknowledge a write, including the master
	Have    int
	Prefer  bool // no-loss-prefer is set to "availability"
	Pending bool // the master has not entered no-loss mode yet
	// NeverLed and Led apply if State is "superseded", which means that this sentinel cluster does not
	// control no-loss mode (synchronous replication). NeverLed means that no sentinel has ever
	// authorized the master to serve in that mode. Led means that this cluster was in control until
	// another took over.
	NeverLed, Led bool
	OtherZone     bool `json:",omitempty"` // no-loss-other-zone is set
}

// Attempt is a history record: a failover, or a restart or restore of the master.
type Attempt struct {
	ID       uint64
	Old, New string
	By       string // the sentinel that runs the failover
	Step     string // failover phase: claimed, selected or switched
	Manual   bool
	Outcome  string
	Since    time.Duration // time since the start, or since the end if finished
	Lost     int64         // lower bound on lost replication bytes; 0: proven lossless; -1: unknown
	Repeats  int
	EndedAt  time.Time
	// when the new master took over; zero if it did not
	SwitchedAt time.Time
}

// Sentinel describes one of the sentinels that monitor the replica set.
type Sentinel struct {
	Addr     string
	ID       string // myid
	Self     bool   // this is the reporting sentinel
	Up       bool   // responds to the reporting sentinel
	Down     bool   // marked down by the reporting sentinel
	Silent   time.Duration
	Refused  bool   // TCP connections to it are refused
	Refusal  string // error with which it rejects the reporting sentinel
	Text     string // TLS certificate error
	Language string // TLS mismatch: says which side uses TLS
	SaysDown bool   // it reports the master down
	Unproven bool   // it has a different cluster-secret
	NonVoter bool   `json:",omitzero"` // a Raft cluster exists, and this Vedette sentinel has no vote in it
	Store    string // Raft store fault: "full", "failing", "stalled" or empty
	// error message for the Raft store fault
	StoreText  string
	SlowWrites time.Duration  // recent Raft store write latency; 0 unless slow
	FullIn     time.Duration  // estimated time until its disk is full; 0 unless soon
	ClockOff   time.Duration  // clock skew; positive if its clock is ahead
	Expires    time.Time      // expiry of its TLS certificate
	Twin       string         // the address of another sentinel that has the same myid
	Ignored    []Line         // overridden sentinel.conf directives for this replica set
	Placement  info.Placement `json:",omitzero"`

	SlowReplies Delays              `json:",omitzero"`  // its slow replies to the reporting sentinel
	Excess      []ExcessPermissions `json:",omitempty"` // of its ACL users
	FileFaults  string              `json:",omitzero"`  // as in [Info]

	// The fields below are set by a tool that queried this sentinel directly.
	Asked  bool
	Answer string // error from the query; empty on success
	// OtherDeployment is set if the sentinel that replied monitors other servers under the same name.
	OtherDeployment bool   `json:"-"`
	State           string // ok, forming or no-quorum
	Waits           string
	Tilt, Joining   bool
	Master          string // master address that it gives to clients
}

// Usable reports whether s can vote: it is reachable and its Raft store is writable.
func (s *Sentinel) Usable() bool { return (s.Self || s.Answers()) && s.Store == "" }

// Answers reports whether s responds promptly to the reporting sentinel.
func (s *Sentinel) Answers() bool { return s.Up && !s.Down && s.Silent < unresponsiveAfter }
