package topology

import (
	"time"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// Set describes one replica set, as seen by the reporting sentinel. Addresses are host:port.
// It is the JSON reply of SENTINEL FACTS, so its field names and codes must not change.
type Set struct {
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
	Voting     *Voting  `json:",omitempty"` // state of that mode over Redis servers; otherwise nil
	Last       *Attempt // the most recent finished failover, or nil
	Failovers  int      // number of automatic failovers in the last hour
	Unrecorded bool     // the sentinels keep no failover history
	NoSystemd  bool     `json:",omitzero"` // the reporting sentinel is not a systemd unit
	// OverRedis is set if all servers are Redis or Valkey servers, as far as that is known.
	OverRedis bool `json:",omitzero"`
	// MasterSettings holds the master's settings by canonical name, if a tool has read them.
	MasterSettings map[string]string `json:"-"`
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
	Detection  Detection `json:",omitzero"`
	// ColdStart is nil unless the active site waits to rule out a promotion of the standby site.
	ColdStart *ColdStart `json:",omitempty"`
	// Migration is nil unless the replica set is the target of vedette migrate.
	Migration *cutover.Status `json:",omitempty"`
	// Quarantine lists the requests that have blocked a server within the last hour.
	Quarantine quarantine.Status `json:",omitzero"`
	// Config compares the settings and users of the servers.
	Config desired.Report `json:",omitzero"`

	// Reports come from sentinels, proxies and backup processes, and from the hosts of processes that have
	// exited. The signals of data servers are in their Info.
	Reports []Report `json:",omitempty"`
	// Acknowledged is when an operator last acknowledged the failovers and restarts up to then.
	Acknowledged time.Time `json:",omitzero"`

	Observations []Observation `json:",omitempty"` // faults that the other sentinels measure
	ProxyFault   string        `json:",omitempty"` // why the reporting sentinel's proxy-port does not serve
	StuckProxies []Proxy       `json:",omitempty"` // proxies that have not served their clients for a while
	Path
	History
}

// Servers returns the master, and then the replicas.
func (s *Set) Servers() []*Server {
	list := append(make([]*Server, 0, 1+len(s.Replicas)), &s.Master)
	for i := range s.Replicas {
		list = append(list, &s.Replicas[i])
	}
	return list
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
	Embedded  bool      `json:"embedded,omitempty"`
	LinkFault LinkFault `json:"link_fault,omitzero"`
	Sentinel  string    `json:"sentinel,omitempty"` // myid of the sentinel in which it runs
	Probe     Probe     `json:"probe,omitzero"`
	LastSeen  time.Time `json:"last_seen,omitzero"` // set only if it has vanished or stopped
	Stopped   bool      `json:"stopped,omitempty"`  // it has shut down
	// Name is its address with the host's name in vedette.yaml, if that lists it.
	Name string `json:"name,omitempty"`
	// Markers and MarkerFault are those of its last heartbeat.
	Markers     string `json:"markers,omitempty"`
	MarkerFault string `json:"marker_fault,omitempty"`
	// BundleSerial is the serial number of its bundle, or 0. Only SENTINEL PROXIES shows it.
	BundleSerial int `json:"-"`
}

// LinkFault says that a proxy cannot reach the master directly, although the sentinels can.
type LinkFault struct {
	Cause      string `json:"cause"`                 // empty if there is no fault
	Relay      string `json:"relay,omitempty"`       // host:port of the sentinel that relays its connections
	RelayFault string `json:"relay_fault,omitempty"` // why no sentinel does
}

// Reason explains why no failover takes place. Code is one of the constants below.
type Reason struct {
	Code string
	Text string        // detail, such as a script's output
	For  time.Duration // remaining duration; 0 if unknown
}

// Codes of [Set.Undecided], which says why the sentinels cannot authorize a failover. They are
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

// Codes of [Set.Held], which says why failovers are suppressed. The first three can also apply while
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
	Consistency   bool `json:",omitempty"` // no-loss-prefer is set to "consistency"
}

// OneCopy reports whether the master is the only in-sync server, with no-loss-prefer consistency. c may be nil.
func (c *Copies) OneCopy() bool {
	return c != nil && c.Consistency && c.Have == 1 && (c.State == "degraded" || c.State == "blocked")
}
