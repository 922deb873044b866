package state

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file defines the failover record shown by SENTINEL HISTORY: the cause, the failover leader's
// observations, the candidates, a timeline and the outcome.

const (
	maxMoments   = 64 // timeline entries per attempt; typically fewer than ten
	MaxEvidence  = 64 // sentinels or replicas listed per failover record
	UnknownBytes = -1
)

// LostBytes returns a lower bound of the lost bytes of the replication stream, or -1 if the loss is
// unknown. A master change made outside this sentinel cluster is never proven lossless. A redirect from
// a configured replica to its master loses nothing.
func (r *Record) LostBytes() int64 {
	if r.Loss == 0 && r.Adopted() && r.Outcome != "adopted: redirect" {
		return UnknownBytes
	}
	return r.Loss
}

// Adopted reports whether the master changed without a failover by this sentinel cluster.
func (r *Record) Adopted() bool { return strings.HasPrefix(r.Outcome, "adopted") }

// UpdatedAt returns when r last changed. A loss may be measured long after the record ended.
func (r *Record) UpdatedAt() time.Time {
	if n := len(r.Moments); n > 0 {
		return clock.Later(r.Ended, r.Moments[n-1].At)
	}
	return r.Ended
}

// Evidence holds what the sentinel that started a failover observed at that time.
type Evidence struct {
	// Trouble is the master's fault.
	Trouble topology.Trouble `json:"trouble,omitempty"`
	// Verdict is why the master was SDOWN, after VerdictWait. It is empty if the master was unfit rather than failed.
	Verdict     topology.Verdict `json:"verdict,omitempty"`
	VerdictWait time.Duration    `json:"verdict_wait,omitempty"`
	// DownSince is when the failover leader marked the master SDOWN.
	DownSince time.Time `json:"down_since,omitzero"`
	// Seen holds each sentinel's report, starting with the failover leader's.
	Seen []DownReport `json:"seen,omitempty"`
	// Opinions holds the replicas' link status, as independent evidence of the outage.
	Opinions []LinkReport `json:"opinions,omitempty"`
	// MasterOffset is the master's last reported offset, or -1 if there is none.
	MasterOffset   int64     `json:"master_offset"`
	MasterOffsetAt time.Time `json:"master_offset_at,omitzero"`
	// Voters are the Raft voters at the start of the failover.
	Voters []string `json:"voters,omitempty"`
}

func (e Evidence) clone() Evidence {
	e.Seen = slices.Clone(e.Seen)
	e.Opinions = slices.Clone(e.Opinions)
	e.Voters = slices.Clone(e.Voters)
	return e
}

// DownReport is a sentinel's last report on whether the master is down.
type DownReport struct {
	Sentinel string    `json:"sentinel"`
	Down     bool      `json:"down"`
	At       time.Time `json:"at"` // time of the report
}

// LinkReport is a replica's last reported master link status.
type LinkReport struct {
	Addr   Addr      `json:"addr"`
	LinkUp bool      `json:"link_up"`
	At     time.Time `json:"at"`
}

// Candidate is the state of a replica at target selection.
type Candidate struct {
	Addr     Addr   `json:"addr"`
	RunID    string `json:"run_id,omitempty"`
	Priority int    `json:"priority"`
	Offset   int64  `json:"offset"`
	// Lag is the distance in bytes to the master's highest known offset, or -1 if unknown.
	Lag int64 `json:"lag"`
	// Why is the reason the replica could not be promoted, or empty if it was eligible.
	Why string `json:"why,omitempty"`
}

// TimelineEntry is an entry in a failover's timeline.
type TimelineEntry struct {
	At     time.Time `json:"at"`
	What   string    `json:"what"`
	By     string    `json:"by,omitempty"` // sentinel ID
	Detail string    `json:"detail,omitempty"`
}

// MayPauseMaster reports whether the failover leader pauses the writes of a master that responds to it.
func (c *Attempt) MayPauseMaster() bool { return c.Manual || c.Takeovers+c.Restarts > 0 }

// WasLedBy reports whether a sentinel has been the leader of this failover. Once the timeline is full, all count.
func (c *Attempt) WasLedBy(id string) bool {
	return len(c.Moments) >= maxMoments || slices.ContainsFunc(c.Moments, func(e TimelineEntry) bool { return e.By == id })
}

// note appends an entry to the timeline.
func (c *Attempt) note(at time.Time, what, by, detail string) {
	if len(c.Moments) < maxMoments {
		c.Moments = append(c.Moments, TimelineEntry{At: at, What: what, By: by, Detail: detail})
	}
}

// Refuse records that a manual or automatic failover was not started.
type Refuse struct {
	Name     string   `json:"name"`
	Addr     Addr     `json:"addr"`
	Manual   bool     `json:"manual,omitempty"`
	Why      string   `json:"why"`
	Evidence Evidence `json:"evidence,omitzero"`
	// Candidates lists the eligibility of each replica.
	Candidates []Candidate `json:"candidates,omitempty"`
}

func (Refuse) kind() string     { return "refuse" }
func (b Refuse) master() string { return b.Name }

func (b Refuse) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Addr != b.Addr:
		return Result{Reason: Outdated}
	}
	a.Records++
	attempt := Attempt{ID: a.Records, Claimant: e.From, Old: b.Addr, Manual: b.Manual, Started: e.At,
		Evidence: b.Evidence, Candidates: slices.Clone(b.Candidates)}
	attempt.note(e.At, "refused", e.From, b.Why)
	a.appendHistory(Record{Name: m.Name, Attempt: attempt, Ended: e.At, Outcome: "refused: " + b.Why})
	return Result{}
}
