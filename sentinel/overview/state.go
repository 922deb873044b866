package overview

import (
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/topology"
)

// State is a snapshot of a sentinel, its Raft cluster and its masters.
type State struct {
	At       time.Time `json:"at"`
	Sentinel Sentinel  `json:"sentinel"`
	Cluster  Cluster   `json:"cluster"`
	Masters  []Master  `json:"masters"`
}

// Sentinel describes the local sentinel.
type Sentinel struct {
	ID      string    `json:"id"`
	Addr    string    `json:"addr,omitempty"` // empty until its own address is known
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	// Tilt is true while the sentinel is in TILT mode after a stall.
	Tilt bool `json:"tilt"`
	// RefusedHandshakes counts failed incoming TLS handshakes.
	RefusedHandshakes int64 `json:"-"`
}

// Status summarizes a master's condition.
type Status string

// Statuses, from best to worst.
const (
	StatusOK       Status = "ok"
	StatusDegraded Status = "degraded"     // failover is possible, but there is a fault such as a down replica
	StatusAtRisk   Status = "at-risk"      // the master is up, but could not be failed over
	StatusFailover Status = "failing-over" // a replica is being promoted
	StatusDown     Status = "down"
)

// Master is a monitored master with its replicas.
type Master struct {
	Name        string `json:"name"`
	Addr        string `json:"addr"`
	Status      Status `json:"status"`
	Flags       string `json:"flags"` // as in SENTINEL MASTER
	ConfigEpoch uint64 `json:"config_epoch"`
	Node

	DownAfter float64            `json:"down_after_seconds"`
	DownSince *time.Time         `json:"down_since,omitempty"`
	Detection topology.Detection `json:"detection,omitzero"`
	Sentinels Sentinels          `json:"sentinels"`
	Replicas  []Replica          `json:"replicas"`
	// Proxies lists the proxies that are registered with this sentinel.
	Proxies []topology.Proxy `json:"proxies,omitempty"`
	// GoneProxies lists those that have vanished lately without shutting down.
	GoneProxies []topology.Proxy `json:"gone_proxies,omitempty"`
	// Next is the replica that would be promoted now, empty if none could be.
	Next string `json:"next,omitempty"`
	// Health is the worst severity in Findings, which lists the replica set's problems, most important
	// first.
	Health   diagnosis.Health    `json:"health"`
	Findings []diagnosis.Finding `json:"findings,omitempty"`
	// Problems lists the conditions that would prevent a failover.
	Problems []Problem `json:"problems"`
	// Warnings lists conditions that need attention soon, such as an expiring certificate.
	Warnings []string `json:"warnings,omitempty"`
	// RecentLoss totals the data loss of the last hour. It affects neither Status nor Health.
	RecentLoss topology.LossTotal `json:"recent_loss"`
	// Backup summarizes the backup reports that this sentinel holds. It is nil if there are none.
	Backup *topology.BackupStatus `json:"backup,omitempty"`

	Paused      bool       `json:"paused"`
	PausedUntil *time.Time `json:"paused_until,omitempty"` // nil for an indefinite pause
	Failover    *Failover  `json:"failover,omitempty"`     // the failover in progress, if any
	// Why is the SENTINEL WHY output. It is set only in single-master responses.
	Why []string `json:"why,omitempty"`
	// Facts is the description from which the other fields are derived. It may be nil, and must not be modified.
	Facts *topology.Set `json:"-"`
}

// Sentinels counts the sentinels that monitor a master.
type Sentinels struct {
	Known  int `json:"known"`
	Usable int `json:"usable"` // responsive, with a writable Raft store
	Quorum int `json:"quorum"` // down reports required for a failover
	Votes  int `json:"votes"`  // currently reporting the master down
	// Spare is the number of further sentinel failures that can be tolerated. It is negative if
	// failover is already impossible.
	Spare int `json:"spare"`
}

// Problem is a condition that would prevent a failover.
type Problem struct {
	Code string `json:"code"` // NOQUORUM, NOGOODSLAVE or PAUSED
	Text string `json:"text"`
}

// Node holds a data server's status and INFO statistics. Unknown numbers are -1.
type Node struct {
	Up       bool   `json:"up"`                // connected and not SDOWN
	Trouble  string `json:"trouble,omitempty"` // kind of fault; see SENTINEL WHY
	Version  string `json:"version,omitempty"`
	Clients  int64  `json:"clients"`
	Ops      int64  `json:"ops_per_second"`
	Memory   int64  `json:"memory_bytes"`
	Offset   int64  `json:"offset"`
	InfoFrom int64  `json:"info_age_ms"`
	// Traffic is nil for Redis and older versions.
	Traffic *Traffic `json:"traffic,omitempty"`

	// Latency and ConnectTime are the durations of the last PING and the last successful connection check,
	// or 0 if there was none.
	Latency     time.Duration `json:"-"`
	ConnectTime time.Duration `json:"-"`
}

// Replica is a replica of a master.
type Replica struct {
	Addr  string `json:"addr"`
	Flags string `json:"flags"` // as in SENTINEL REPLICAS
	Node
	LinkUp     bool    `json:"master_link_up"`
	Priority   int     `json:"priority"`
	LagBytes   int64   `json:"lag_bytes"`
	LagSeconds float64 `json:"lag_seconds"`
	Async      bool    `json:"async,omitempty"` // it is in the standby site of distant-zones
	// Unfit is the reason the replica is ineligible for promotion, or "".
	Unfit    string `json:"unfit,omitempty"`
	Next     bool   `json:"next"`     // the preferred promotion candidate
	Diverged bool   `json:"diverged"` // failed or skipped a replicated write
	// Progress describes a load or a full sync, as in "loading 40 %".
	Progress string `json:"progress,omitempty"`
}

// Cluster describes the sentinels' Raft cluster.
type Cluster struct {
	Health string `json:"health"`          // ok, forming or no-quorum
	Waits  string `json:"waits,omitempty"` // what bootstrap is waiting for
	ID     string `json:"id,omitempty"`
	Leader string `json:"leader,omitempty"` // host:port
	// Leading is true if this sentinel is the Raft leader.
	Leading     bool     `json:"leading"`
	Term        uint64   `json:"term"`
	Commit      uint64   `json:"commit_index"`
	LastContact float64  `json:"last_contact_seconds"` // seconds since contact with the leader
	Voters      int      `json:"voters"`
	Members     []Member `json:"members"`
	Store       Store    `json:"store"`
}

// Member is a sentinel of the cluster.
type Member struct {
	ID     string     `json:"id"`
	Addr   string     `json:"addr"`
	Self   bool       `json:"self"`
	Voter  bool       `json:"voter"`
	Leader bool       `json:"leader"`
	Heard  *time.Time `json:"heard,omitempty"` // time of the last message from this member
	Alive  bool       `json:"alive"`
	Store  string     `json:"store_trouble,omitempty"`
}

// Store describes this sentinel's Raft store.
type Store struct {
	Trouble string `json:"trouble,omitempty"` // kind of fault, if any
	Text    string `json:"text,omitempty"`
	Free    int64  `json:"free_bytes"`
	Writes  Writes `json:"-"`
}

// Writes is a latency histogram of Raft store writes.
type Writes struct {
	Count   uint64
	Seconds float64
	Buckets map[float64]uint64 // by upper bound in seconds, cumulative
	Stalled float64            // how long the oldest unfinished write has taken so far, in seconds
}

// Failover describes a finished or running failover.
type Failover struct {
	ID       uint64           `json:"id"`
	Master   string           `json:"master"`
	Kind     string           `json:"kind"`    // automatic, manual, adopted, refused, removed, restarted or restored
	Outcome  string           `json:"outcome"` // running, done, timeout, superseded, "aborted: …" and so on
	Running  bool             `json:"running"`
	Old      string           `json:"old"`
	New      string           `json:"new,omitempty"`
	Claimant string           `json:"claimant,omitempty"` // the failover leader
	Epoch    uint64           `json:"epoch"`
	Trouble  string           `json:"trouble,omitempty"` // the old master's fault
	Verdict  topology.Verdict `json:"verdict,omitempty"` // why it was marked down
	Lost     int64            `json:"lost_bytes"`
	Repeats  int              `json:"repeats,omitempty"` // additional attempts with the same outcome

	OverRedis bool `json:"-"` // Lost is positive, and the servers are Redis servers

	DownSince time.Time `json:"down_since,omitzero"`
	Started   time.Time `json:"started,omitzero"`
	Selected  time.Time `json:"selected,omitzero"`
	Switched  time.Time `json:"switched,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`

	Steps      []Step      `json:"steps"`
	Witnesses  []Witness   `json:"witnesses"`
	Candidates []Candidate `json:"candidates"`
}

// Step is an entry in a failover's timeline.
type Step struct {
	At     time.Time `json:"at"`
	What   string    `json:"what"`
	By     string    `json:"by,omitempty"`
	Detail string    `json:"detail,omitempty"`
}

// Witness records whether a sentinel reported the master down.
type Witness struct {
	Sentinel string    `json:"sentinel"`
	Down     bool      `json:"down"`
	At       time.Time `json:"at"`
}

// Candidate is a replica as it was when the new master was chosen.
type Candidate struct {
	Addr     string `json:"addr"`
	Chosen   bool   `json:"chosen"`
	Priority int    `json:"priority"`
	Offset   int64  `json:"offset"`
	LagBytes int64  `json:"lag_bytes"`
	Excluded string `json:"excluded,omitempty"` // why the replica was ineligible
}

// Event is an event published by the sentinel.
type Event struct {
	ID     int64     `json:"id"`
	At     time.Time `json:"at"`
	Name   string    `json:"event"`
	Master string    `json:"master,omitempty"`
	Text   string    `json:"text"`
}
