package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// Size limits of the replicated state, all far above normal use. When one is reached, the oldest entry
// is evicted; additional replicas are rejected instead.
const (
	maxHistory       = 1000 // finished failovers
	maxCachedResults = 1024 // proposal results kept for deduplication
	maxTombstones    = 256  // removed master names
	MaxReplicas      = 1024 // replicas per master
	// Limit per master on the replicas that a failover selected for promotion and then abandoned.
	maxAbandoned = 64
)

// removeGrace is how long a Remove repeated through another sentinel is a no-op.
const removeGrace = 60 * time.Second

// Agreed is the Raft-replicated state of a sentinel cluster. Only Apply modifies it, and its JSON
// encoding is the snapshot. It is not safe for concurrent use; share a Clone instead.
type Agreed struct {
	Index   uint64   `json:"index"`             // last applied Raft index
	Cluster string   `json:"cluster,omitempty"` // sentinel cluster ID, set by Form and ReclaimShards
	Epoch   uint64   `json:"epoch"`             // current-epoch: the highest ever seen
	Masters []Master `json:"masters"`           // sorted by name

	History    []Record       `json:"history,omitempty"` // oldest first
	Decided    uint64         `json:"decided,omitempty"` // total failovers that committed a new master
	Records    uint64         `json:"records,omitempty"` // last assigned record ID
	Tombstones []Tombstone    `json:"tombstones,omitempty"`
	Answers    []CachedResult `json:"answers,omitempty"` // deduplication cache, oldest first

	Clusters []Cluster `json:"clusters,omitempty"` // supervised Redis Clusters
	// Desired holds the managed settings and users by [Master.Group]. The values are immutable.
	Desired map[string]*desired.State `json:"desired,omitempty"`

	FormedAt time.Time `json:"formed_at,omitzero"`
	// Origin identifies the earlier sentinel cluster whose state this one inherited. The value is
	// immutable.
	Origin *Origin `json:"origin,omitempty"`
}

// Master is one monitored master.
type Master struct {
	Name        string    `json:"name"`
	Addr        Addr      `json:"addr"` // address given to clients
	ConfigEpoch uint64    `json:"config_epoch"`
	Settings    Settings  `json:"settings"`
	Replicas    []Replica `json:"replicas,omitempty"` // in discovery order

	// First and FirstQuorum are the original arguments of SENTINEL MONITOR.
	First       Addr `json:"first"`
	FirstQuorum int  `json:"first_quorum"`

	// Claim is the running failover, nil if there is none.
	Claim *Attempt `json:"claim,omitempty"`
	// Decided is set once this sentinel cluster has failed the master over.
	Decided bool `json:"decided,omitempty"`
	// Failed counts aborted failovers since the master last changed, for exponential backoff.
	Failed int `json:"failed,omitempty"`
	// Abandoned lists former failover targets that may have been promoted anyway. They are demoted if
	// they report the master role.
	Abandoned []Addr `json:"abandoned,omitempty"`
	// Paused suppresses automatic failovers. See Pause.
	Paused       *Paused      `json:"paused,omitempty"`
	Acknowledged Acknowledged `json:"acknowledged,omitzero"`
	// SwitchedAt is when this cluster last switched the master.
	SwitchedAt time.Time `json:"switched_at,omitzero"`
	// Resets counts Reset commands, so that a Machine can detect one by comparing states.
	Resets int `json:"resets,omitempty"`
	// Safety holds the no-loss term and in-sync set, or nil if no-loss mode was never enabled. The
	// value is immutable.
	Safety *Safety `json:"safety,omitempty"`
	// Shard is the master's Redis Cluster shard, or nil for a standalone master. The value is
	// immutable.
	Shard *Shard `json:"shard,omitempty"`
	// Lineage is the replication history of the authoritative dataset. It is nil until the sentinels
	// have accepted a master's dataset (see Confirm).
	Lineage *Lineage `json:"lineage,omitempty"`
	// Edited is set once an operator has changed this master's settings or failover pause in this
	// sentinel cluster.
	Edited bool `json:"edited,omitempty"`
	// Former is the in-sync set or shard state inherited from an earlier sentinel cluster. It may be
	// stale, so it is unused until the data servers confirm it. The value is immutable.
	Former *Former `json:"former,omitempty"`
	// Migration is the record of a migration into this master, or nil. The value is immutable.
	Migration *cutover.Record `json:"migration,omitempty"`
	// Roster and SiteConfirmed, which has the run IDs of the last [ConfirmSite], are the state of
	// confirm-cold-start. The values are immutable.
	Roster        *Roster  `json:"roster,omitempty"`
	SiteConfirmed []string `json:"site_confirmed,omitempty"`
	// Quarantine records the requests that have blocked a server, or is nil. Read it with [Agreed.QuarantineOf]. The
	// value is immutable.
	Quarantine *quarantine.State `json:"quarantine,omitempty"`
	// Voting is the state of no-loss mode over Redis servers, or nil. Starts records whether such servers have started
	// parked. The values are immutable.
	Voting *Voting `json:"voting,omitempty"`
	Starts []Start `json:"starts,omitempty"`
}

// Paused records that an operator has suspended automatic failovers.
type Paused struct {
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"` // zero: until Resume
	By    string    `json:"by"`             // ID of the proposing sentinel
}

// Replica is a known replica of a master.
type Replica struct {
	Addr  Addr   `json:"addr"`
	RunID string `json:"run_id,omitempty"`
}

// Step is the committed phase of a failover.
type Step string

// Failover phases, in order.
const (
	StepClaimed  Step = "claimed"  // the failover leader is selecting a replica
	StepSelected Step = "selected" // the failover leader may promote the target
	StepSwitched Step = "switched" // the target is the master; replicas are being reconfigured
)

// Attempt is the replicated state of one failover, from the time a sentinel is granted the right to run
// it.
type Attempt struct {
	ID       uint64 `json:"id,omitempty"` // sequential record ID
	Claimant string `json:"claimant"`     // ID of the failover leader; changed by Takeover
	Epoch    uint64 `json:"epoch"`        // becomes the config-epoch
	Old      Addr   `json:"old"`          // the master to replace
	Manual   bool   `json:"manual,omitempty"`
	// Coordinated aborts the failover unless the old master pauses writes.
	Coordinated bool `json:"coordinated,omitempty"`
	Wanted
	Step      Step   `json:"step"`
	Target    Addr   `json:"target,omitzero"` // zero until selected
	TargetID  string `json:"target_id,omitempty"`
	Lost      []Addr `json:"lost,omitempty"` // selected replicas whose promotion failed
	Takeovers int    `json:"takeovers,omitempty"`
	Restarts  int    `json:"restarts,omitempty"` // times the failover leader restarted and resumed
	// ShardEpoch is the Redis Cluster epoch assigned to the replica last selected for promotion, or 0
	// if there is none.
	ShardEpoch uint64 `json:"shard_epoch,omitempty"`

	Started  time.Time `json:"started"`
	Selected time.Time `json:"selected,omitzero"`
	Switched time.Time `json:"switched,omitzero"`

	// The fields below are for the history. Apply never depends on them.
	Evidence   Evidence        `json:"evidence,omitzero"`
	Candidates []Candidate     `json:"candidates,omitempty"` // as of the last Select or Abort
	Moments    []TimelineEntry `json:"moments,omitempty"`
	// Loss is a lower bound on the lost bytes of the replication stream, or -1 if unknown. Once the new
	// master is committed, 0 means proven lossless.
	Loss int64 `json:"loss,omitempty"`
	// ReplID is the new master's replication ID, and OldRunID the old master's run ID. They are used to
	// correct Loss when a server returns.
	ReplID   string `json:"repl_id,omitempty"`
	OldRunID string `json:"old_run_id,omitempty"`
}

// Wanted holds the operator's options for a manual failover.
type Wanted struct {
	To         Addr          `json:"to,omitzero"`           // promote only this replica
	Zone       string        `json:"zone,omitempty"`        // promote only in this zone, and make its site the active one
	Timeout    time.Duration `json:"timeout,omitempty"`     // catch-up timeout; 0 means the default
	AcceptLoss bool          `json:"accept_loss,omitempty"` // allow even a replica that never synced
	Restore    bool          `json:"restore,omitempty"`     // keep the target's data instead of catching up
}

// Precondition returns this failover's identity and phase, which its next Raft command carries as a
// compare-and-swap precondition.
func (a *Attempt) Precondition(name string) Precondition {
	return Precondition{Name: name, Epoch: a.Epoch, Claimant: a.Claimant, Step: a.Step, Target: a.Target}
}

// Stand is the released name of [Attempt.Precondition].
func (a *Attempt) Stand(name string) Precondition { return a.Precondition(name) }

// Record is a finished failover or change of address.
type Record struct {
	Name string `json:"name"`
	Attempt
	Ended time.Time `json:"ended"`
	// Repeats counts later attempts with the same outcome. Ended refers to the last one.
	Repeats int    `json:"repeats,omitempty"`
	Outcome string `json:"outcome"` // "done", "timeout", "superseded", "aborted: …", "adopted: …", "refused: …", "removed: …", "restarted", "restored", "discarded", "unparked"
}

// Running returns the failover in progress as an unfinished record. m.Claim must not be nil.
func (m *Master) Running() Record {
	return Record{Name: m.Name, Attempt: *m.Clone().Claim, Outcome: "running"}
}

// Tombstone records a recent Remove.
type Tombstone struct {
	Name string    `json:"name"`
	At   time.Time `json:"at"`
	Via  []string  `json:"via"` // sentinels that have proposed this Remove
}

// CachedResult is the cached result of a proposal, used to deduplicate retries.
type CachedResult struct {
	ID     string `json:"id"`
	Result Result `json:"result"`
}

// Result is the outcome of applying a command.
type Result struct {
	Reason Reason `json:"reason,omitempty"` // empty on success
	Text   string `json:"text,omitempty"`   // detail for error messages
	Epoch  uint64 `json:"epoch,omitempty"`  // epoch of an accepted Claim
	NoOp   bool   `json:"noop,omitempty"`   // accepted without a state change
}

// OK reports whether the command was accepted.
func (r Result) OK() bool { return r.Reason == "" }

// Reason says why Apply rejected a command.
type Reason string

// Rejection reasons. They are stored in snapshots.
const (
	NoSuchMaster    Reason = "no such master"
	DuplicateMaster Reason = "duplicate master" // already monitored with another address or quorum
	Outdated        Reason = "outdated"         // the address, epoch, phase or failover leader has changed
	Claimed         Reason = "claimed"          // a failover of that master is running
	BadValue        Reason = "bad value"        // see Text
	AlreadyFormed   Reason = "already formed"
	UnknownCommand  Reason = "unknown command"
	TooNew          Reason = "not possible yet" // not supported by all members; see Text
)

// Apply applies the Raft entry at index, or a local command if index is 0. It is deterministic. A stale
// or malformed command is rejected in the Result, and only advances Index and caches that result.
func (a *Agreed) Apply(index uint64, c Command) Result {
	if index > 0 {
		a.Index = index
	}
	if r, ok := a.CachedResult(c.ID); ok {
		return r
	}
	r := Result{Reason: UnknownCommand, Text: c.Kind()}
	if c.Body != nil {
		r = c.Body.apply(a, c)
	}
	a.cacheResult(c.ID, r)
	return r
}

// CachedResult returns the result of the proposal with the given ID, if it was applied recently.
func (a *Agreed) CachedResult(id string) (Result, bool) {
	if id == "" {
		return Result{}, false
	}
	for i := len(a.Answers) - 1; i >= 0; i-- { // newest first: retries follow quickly
		if a.Answers[i].ID == id {
			return a.Answers[i].Result, true
		}
	}
	return Result{}, false
}

func (a *Agreed) cacheResult(id string, r Result) {
	if id == "" {
		return
	}
	a.Answers = append(a.Answers, CachedResult{ID: id, Result: r})
	a.Answers = DropOldest(a.Answers, maxCachedResults)
}

// DropOldest returns the last limit elements of s, moved to the front of the same array.
func DropOldest[E any](s []E, limit int) []E {
	if len(s) <= limit {
		return s
	}
	return slices.Delete(s, 0, len(s)-limit)
}

// Formed reports whether the sentinel cluster has been bootstrapped.
func (a *Agreed) Formed() bool { return a.Cluster != "" }

// Master returns the named master, or nil. The result is read-only and valid until the next Apply.
func (a *Agreed) Master(name string) *Master {
	if i, ok := a.masterIndex(name); ok {
		return &a.Masters[i]
	}
	return nil
}

// masterIndex returns the index of name in Masters, or its insertion point.
func (a *Agreed) masterIndex(name string) (i int, ok bool) {
	i = sort.Search(len(a.Masters), func(i int) bool { return a.Masters[i].Name >= name })
	return i, i < len(a.Masters) && a.Masters[i].Name == name
}

// Names lists the monitored masters.
func (a *Agreed) Names() []string {
	names := make([]string, 0, len(a.Masters))
	for i := range a.Masters {
		names = append(names, a.Masters[i].Name)
	}
	return names
}

// Clone returns an independent copy of a. Only immutable values are shared.
func (a *Agreed) Clone() *Agreed {
	c := *a
	c.Masters = make([]Master, len(a.Masters))
	for i := range a.Masters {
		c.Masters[i] = a.Masters[i].Clone()
	}
	c.History = slices.Clone(a.History) // slices inside records are immutable
	c.Answers = slices.Clone(a.Answers)
	c.Clusters = slices.Clone(a.Clusters) // referenced values are immutable
	c.Desired = maps.Clone(a.Desired)
	c.Tombstones = make([]Tombstone, len(a.Tombstones))
	for i, t := range a.Tombstones {
		t.Via = slices.Clone(t.Via)
		c.Tombstones[i] = t
	}
	return &c
}

// Clone returns an independent copy of m. Only immutable values are shared.
func (m Master) Clone() Master {
	m.Settings = m.Settings.Clone()
	m.Replicas = slices.Clone(m.Replicas)
	m.Abandoned = slices.Clone(m.Abandoned)
	if m.Paused != nil {
		p := *m.Paused
		m.Paused = &p
	}
	if m.Claim != nil {
		c := *m.Claim
		c.Lost = slices.Clone(c.Lost)
		c.Evidence = c.Evidence.clone()
		c.Candidates = slices.Clone(c.Candidates)
		c.Moments = slices.Clone(c.Moments)
		m.Claim = &c
	}
	return m
}

// Snapshot encodes the state as JSON.
func (a *Agreed) Snapshot() ([]byte, error) { return json.Marshal(a) }

// ReadSnapshot decodes the output of Snapshot.
func ReadSnapshot(b []byte) (*Agreed, error) {
	var a Agreed
	if err := json.Unmarshal(b, &a); err != nil {
		return nil, fmt.Errorf("decode snapshot: %w", err)
	}
	return &a, nil
}

// Replica returns the known replica at addr, or nil.
func (m *Master) Replica(addr Addr) *Replica {
	for i := range m.Replicas {
		if m.Replicas[i].Addr == addr {
			return &m.Replicas[i]
		}
	}
	return nil
}
