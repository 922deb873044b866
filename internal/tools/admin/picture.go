package admin

import (
	"encoding/json"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Picture is a deployment at one time, as its sentinels and data servers describe it.
type Picture struct {
	At        time.Time  `json:"at"`
	Health    Health     `json:"health"` // the worst of Warnings
	Masters   []Master   `json:"masters"`
	Sentinels []Sentinel `json:"sentinels"`
	Warnings  []Warning  `json:"warnings"` // the worst first

	electing bool
}

// Master returns the master of that name, or nil.
func (p *Picture) Master(name string) *Master {
	for i := range p.Masters {
		if p.Masters[i].Name == name {
			return &p.Masters[i]
		}
	}
	return nil
}

// Sentinel returns the sentinel at that host:port, or nil.
func (p *Picture) Sentinel(addr string) *Sentinel {
	for i := range p.Sentinels {
		if p.Sentinels[i].Addr == addr {
			return &p.Sentinels[i]
		}
	}
	return nil
}

// Health is how bad things are. Its number is the exit status of `vedette status`.
type Health = diagnosis.Health

// The grades of [Health].
const (
	Healthy  = diagnosis.Healthy
	Degraded = diagnosis.Degraded
	Down     = diagnosis.Down
	CutOff   = diagnosis.Partitioned
)

// Warning says what is wrong and what helps.
type Warning = diagnosis.Finding

// Span is a duration that JSON has as milliseconds.
type Span time.Duration

// MarshalJSON writes milliseconds.
func (s Span) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(s).Milliseconds()) }

// UnmarshalJSON reads what MarshalJSON wrote.
func (s *Span) UnmarshalJSON(text []byte) error {
	var ms int64
	err := json.Unmarshal(text, &ms)
	*s = Span(time.Duration(ms) * time.Millisecond)
	return err
}

// String returns the duration rounded down, as in "5 min".
func (s Span) String() string { return diagnosis.FormatDuration(time.Duration(s)) }

// Node is what masters and replicas have in common. The sentinels know Addr to DownFor; the
// rest is the node's own INFO, or, if it does not let us in, the last one a sentinel had.
type Node struct {
	Addr     string `json:"addr"`
	RunID    string `json:"run_id"`
	Flags    string `json:"flags"`
	Up       bool   `json:"up"`      // the sentinels reach it
	Trouble  string `json:"trouble"` // a kind of trouble of docs/events.md, "" if none
	DownFor  Span   `json:"down_ms"`
	Answered bool   `json:"answered"` // to us
	Refusal  string `json:"refusal"`  // why it did not

	Version   string  `json:"version"`         // "Vedette 1.2" or "Redis 7.0.15"
	Role      string  `json:"role"`            // master or slave, as it says
	Guard     string  `json:"guard,omitempty"` // vedette_guard of INFO
	Loading   bool    `json:"loading"`
	Offset    int64   `json:"offset"` // -1: unknown
	Clients   int64   `json:"clients"`
	Ops       int64   `json:"ops_per_second"`
	LoopBusy  float64 `json:"loop_busy_percent,omitempty"`      // of one processor
	Busiest   float64 `json:"busiest_thread_percent,omitempty"` // of those that read and write its sockets
	Keys      int64   `json:"keys"`
	Memory    int64   `json:"memory_bytes"`
	MaxMemory int64   `json:"max_memory_bytes"` // 0: no limit
	InKBps    float64 `json:"in_kb_per_second"`
	OutKBps   float64 `json:"out_kb_per_second"`
	SaveError string  `json:"save_error"` // "" or which of its files it cannot write

	CertificateExpires time.Time `json:"certificate_expires,omitzero"` // zero: it speaks no TLS, or does not say
}

// Master is a set: a master and those who follow it.
type Master struct {
	Source string `json:"source"` // host:port of the sentinel that was believed
	Health Health `json:"health"` // the worst that was found, what concerns all sets included
	Name   string `json:"name"`
	Node
	Agreed      bool      `json:"agreed"`      // enough sentinels call it down
	Epoch       int64     `json:"epoch"`       // config-epoch
	Quorum      int       `json:"quorum"`      // how many sentinels must call it down
	Watching    int       `json:"sentinels"`   // how many watch it
	Failover    string    `json:"failover"`    // the state of a running one, or ""
	Paused      bool      `json:"paused"`      // no automatic failover
	PausedFor   Span      `json:"paused_ms"`   // -1 ms: until RESUME
	Replaceable bool      `json:"replaceable"` // it would be replaced if it died now
	Verdict     string    `json:"verdict"`     // of SENTINEL CKQUORUM
	Replicas    []Replica `json:"replicas"`
	Last        *Failover `json:"last_failover"` // nil if there was none, or nobody knows
	Why         []string  `json:"why"`           // as SENTINEL WHY has it
	DownAfter   Span      `json:"down_after_ms"`
	Timeout     Span      `json:"failover_timeout_ms"`
	// RecentLoss sums up the losses of the last hour. It does not affect Health.
	RecentLoss diagnosis.LossTotal `json:"recent_loss"`
}

// Replica follows a master.
type Replica struct {
	Node
	Follows  string `json:"follows"` // host:port, as it says, or as the sentinels heard
	LinkUp   bool   `json:"link_up"` // to its master
	LinkDown Span   `json:"link_down_ms"`
	Syncing  bool   `json:"syncing"`   // it receives the master's data
	Lag      int64  `json:"lag_bytes"` // -1: unknown
	Silent   Span   `json:"silent_ms"` // since the master heard from it; -1 ms: unknown
	Priority int    `json:"priority"`
	Unfit    string `json:"unfit"`    // why it cannot be promoted, "" if it can
	Diverged bool   `json:"diverged"` // it failed or skipped a write of its master
}

// Sentinel is one of those who watch.
type Sentinel struct {
	Addr     string           `json:"addr"`     // as it was asked, or as others know it
	Known    string           `json:"known_as"` // its address among the others; "" if nobody says so
	ID       string           `json:"id"`
	Version  string           `json:"version"`
	Ours     bool             `json:"ours"`
	Answered bool             `json:"answered"` // to us
	Refusal  string           `json:"refusal"`  // why it did not
	Up       bool             `json:"up"`       // it answers us or another sentinel
	Leader   bool             `json:"leader"`   // of the Raft cluster of ours
	Voter    bool             `json:"voter"`
	State    string           `json:"state"` // ours: ok, forming, no-quorum; else ""
	Waits    string           `json:"waits"` // what it waits for while forming
	Store    string           `json:"store"` // ours: ok, or what is wrong with its disk
	Tilt     bool             `json:"tilt"`
	Joining  bool             `json:"joining"` // it has just started, and cannot decide yet
	Masters  map[string]Sight `json:"masters"` // what it says of each

	CertificateExpires time.Time `json:"certificate_expires,omitzero"` // zero: it speaks no TLS, or does not say
}

// Sight is how one sentinel sees a master.
type Sight struct {
	Addr string `json:"addr"`
	Down bool   `json:"down"` // by its own measure
}

// Failover is a record of SENTINEL HISTORY.
type Failover struct {
	ID         int64       `json:"id"`
	Master     string      `json:"master"`
	Kind       string      `json:"kind"`    // automatic, manual, adopted, refused, removed, restarted or restored
	Outcome    string      `json:"outcome"` // done, running, or what else became of it
	Old        string      `json:"old"`
	New        string      `json:"new"` // "" before a replica was selected
	By         string      `json:"by"`  // host:port of the sentinel that conducted it, or its id
	Epoch      int64       `json:"epoch"`
	Trouble    string      `json:"trouble"`             // what was wrong with the old master
	DownSince  time.Time   `json:"down_since,omitzero"` // the zero time for what did not happen, here and below
	Started    time.Time   `json:"started,omitzero"`
	Selected   time.Time   `json:"selected,omitzero"`
	Switched   time.Time   `json:"switched,omitzero"`
	Ended      time.Time   `json:"ended,omitzero"`
	Takeovers  int64       `json:"takeovers"`
	Repeats    int64       `json:"repeats"`
	Lost       int64       `json:"lost_bytes"` // a lower bound; -1: unknown
	Candidates []Candidate `json:"candidates"`
	Steps      []Step      `json:"steps"`
}

// Succeeded reports whether there was a new master in the end.
func (f *Failover) Succeeded() bool { return !f.Switched.IsZero() && !diagnosis.KeepsMaster(f.Outcome) }

// Candidate is a replica that was looked at.
type Candidate struct {
	Addr     string `json:"addr"`
	Priority int64  `json:"priority"`
	Lag      int64  `json:"lag_bytes"`
	Excluded string `json:"excluded"` // the rule that kept it out, or ""
}

// Step is a moment of a failover.
type Step struct {
	At     time.Time `json:"at"`
	What   string    `json:"what"`
	By     string    `json:"by"` // host:port of a sentinel, or its id
	Detail string    `json:"detail"`
}
