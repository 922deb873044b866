package overview

import (
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// State is everything at one moment.
type State struct {
	At       time.Time `json:"at"`
	Sentinel Sentinel  `json:"sentinel"`
	Cluster  Cluster   `json:"cluster"`
	Masters  []Master  `json:"masters"`
}

// Sentinel is the one that was asked.
type Sentinel struct {
	ID      string    `json:"id"`
	Addr    string    `json:"addr,omitempty"` // empty until it has met others
	Version string    `json:"version"`
	Started time.Time `json:"started"`
	// Tilt: it was held up, and does not trust what it sees.
	Tilt bool `json:"tilt"`
	// RefusedHandshakes counts connections over TLS that came to nothing.
	RefusedHandshakes int64 `json:"-"`
}

// Status is how a master is doing, in one word.
type Status string

// From good to bad.
const (
	StatusOK       Status = "ok"
	StatusDegraded Status = "degraded"     // it works and would be replaced; a replica or a sentinel is missing
	StatusAtRisk   Status = "at-risk"      // it works, and would not be replaced if it died now
	StatusFailover Status = "failing-over" // another one takes its place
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

	DownAfter float64    `json:"down_after_seconds"`
	DownSince *time.Time `json:"down_since,omitempty"`
	Sentinels Sentinels  `json:"sentinels"`
	Replicas  []Replica  `json:"replicas"`
	// Next is the replica that would be promoted now, empty if none could be.
	Next string `json:"next,omitempty"`
	// Health is the worst of Findings: what is wrong with the set, the most important first.
	Health   diagnosis.Health    `json:"health"`
	Findings []diagnosis.Finding `json:"findings,omitempty"`
	// Problems are what would keep it from being replaced.
	Problems []Problem `json:"problems"`
	// Warnings are what an operator should look after before it becomes a problem.
	Warnings []string `json:"warnings,omitempty"`
	// RecentLoss sums up the losses of the last hour. It affects neither Status nor Health.
	RecentLoss diagnosis.LossTotal `json:"recent_loss"`

	Paused      bool       `json:"paused"`
	PausedUntil *time.Time `json:"paused_until,omitempty"` // absent: until somebody resumes
	Failover    *Failover  `json:"failover,omitempty"`     // the one that runs
	// Why is the state in sentences, only where one master is asked for.
	Why []string `json:"why,omitempty"`
}

// Sentinels are those that watch a master.
type Sentinels struct {
	Known  int `json:"known"`
	Usable int `json:"usable"` // they answer and can write to their disks
	Quorum int `json:"quorum"` // as many must hold the master down
	Votes  int `json:"votes"`  // as many do now
	// Spare is how many more may be lost while a failover can still be decided; below zero
	// none can be now.
	Spare int `json:"spare"`
}

// Problem is something that would keep a master from being replaced.
type Problem struct {
	Code string `json:"code"` // NOQUORUM, NOGOODSLAVE or PAUSED
	Text string `json:"text"`
}

// Node is what a data server says of itself. The numbers are -1 where nobody knows.
type Node struct {
	Up       bool   `json:"up"`                // it answers
	Trouble  string `json:"trouble,omitempty"` // in a word, see SENTINEL WHY
	Version  string `json:"version,omitempty"`
	Clients  int64  `json:"clients"`
	Ops      int64  `json:"ops_per_second"`
	Memory   int64  `json:"memory_bytes"`
	Offset   int64  `json:"offset"`
	InfoFrom int64  `json:"info_age_ms"`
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
	// Unfit is why it could not be promoted now, empty if it could be.
	Unfit    string `json:"unfit,omitempty"`
	Next     bool   `json:"next"`     // it would be
	Diverged bool   `json:"diverged"` // it failed or skipped a write of its master
}

// Cluster is how the sentinels agree: their Raft cluster.
type Cluster struct {
	Health string `json:"health"`          // ok, forming or no-quorum
	Waits  string `json:"waits,omitempty"` // what forming waits for
	ID     string `json:"id,omitempty"`
	Leader string `json:"leader,omitempty"` // host:port
	// Leading: this sentinel is the leader.
	Leading     bool     `json:"leading"`
	Term        uint64   `json:"term"`
	Commit      uint64   `json:"commit_index"`
	LastContact float64  `json:"last_contact_seconds"` // with the leader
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
	Heard  *time.Time `json:"heard,omitempty"` // from it, last
	Alive  bool       `json:"alive"`
	Store  string     `json:"store_trouble,omitempty"`
}

// Store is where this sentinel keeps the log.
type Store struct {
	Trouble string `json:"trouble,omitempty"` // in a word
	Text    string `json:"text,omitempty"`
	Free    int64  `json:"free_bytes"`
	Writes  Writes `json:"-"`
}

// Writes is how long writing to the store took.
type Writes struct {
	Count   uint64
	Seconds float64
	Buckets map[float64]uint64 // by upper bound in seconds, cumulative
	Stalled float64            // how long the oldest unfinished write has taken so far, in seconds
}

// Failover is one, past or running.
type Failover struct {
	ID       uint64 `json:"id"`
	Master   string `json:"master"`
	Kind     string `json:"kind"`    // automatic, manual, adopted, refused, removed, restarted or restored
	Outcome  string `json:"outcome"` // running, done, timeout, superseded, "aborted: …" and so on
	Running  bool   `json:"running"`
	Old      string `json:"old"`
	New      string `json:"new,omitempty"`
	Claimant string `json:"claimant,omitempty"` // the sentinel that carried it out
	Epoch    uint64 `json:"epoch"`
	Trouble  string `json:"trouble,omitempty"` // of the old master
	Lost     int64  `json:"lost_bytes"`
	Repeats  int    `json:"repeats,omitempty"` // more attempts that came to the same

	DownSince time.Time `json:"down_since,omitzero"`
	Started   time.Time `json:"started,omitzero"`
	Selected  time.Time `json:"selected,omitzero"`
	Switched  time.Time `json:"switched,omitzero"`
	Ended     time.Time `json:"ended,omitzero"`

	Steps      []Step      `json:"steps"`
	Witnesses  []Witness   `json:"witnesses"`
	Candidates []Candidate `json:"candidates"`
}

// Step is one of a failover.
type Step struct {
	At     time.Time `json:"at"`
	What   string    `json:"what"`
	By     string    `json:"by,omitempty"`
	Detail string    `json:"detail,omitempty"`
}

// Witness is a sentinel with what it said of the master.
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
	Excluded string `json:"excluded,omitempty"` // why it could not be chosen
}

// Event is one that the sentinel published.
type Event struct {
	ID     int64     `json:"id"`
	At     time.Time `json:"at"`
	Name   string    `json:"event"`
	Master string    `json:"master,omitempty"`
	Text   string    `json:"text"`
}
