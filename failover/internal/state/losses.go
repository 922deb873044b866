package state

import (
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/topology"
)

// LostWrites records the writes lost in a failover: the number of bytes that only the returning server at
// Addr had.
type LostWrites struct {
	Name  string `json:"name"`
	ID    uint64 `json:"id"` // record ID of the failover
	Addr  Addr   `json:"addr"`
	Bytes int64  `json:"bytes"`
}

func (LostWrites) kind() string     { return "left" }
func (b LostWrites) master() string { return b.Name }

func (b LostWrites) apply(a *Agreed, e Command) Result {
	if b.Bytes < 0 {
		return Result{Reason: BadValue, Text: "bytes"}
	}
	r := a.FindSwitch(b.Name, func(c *Attempt) bool { return c.ID == b.ID })
	if r == nil {
		return Result{Reason: Outdated}
	}
	r.Loss = b.Bytes
	r.Moments = slices.Clone(r.Moments) // shared with clones of the state
	r.note(e.At, oldMasterBack, e.From, b.Addr.String()+" had "+strconv.FormatInt(b.Bytes, 10)+" bytes alone")
	return Result{}
}

const oldMasterBack = "old master back"

// FindSwitch returns the newest matching failover that committed a new master, or nil.
func (a *Agreed) FindSwitch(name string, match func(*Attempt) bool) *Attempt {
	if m := a.Master(name); m != nil && m.Claim != nil && m.Claim.Step == StepSwitched && match(m.Claim) {
		return m.Claim
	}
	for i := len(a.History) - 1; i >= 0; i-- {
		if r := &a.History[i]; r.Name == name && !r.Switched.IsZero() && match(&r.Attempt) {
			return &r.Attempt
		}
	}
	return nil
}

// LastSwitch returns the newest failover that committed a new master, or nil.
func (a *Agreed) LastSwitch(name string) *Attempt {
	return a.FindSwitch(name, func(*Attempt) bool { return true })
}

// Discard records that the server at Addr has discarded Bytes of writes that the master lacks.
type Discard struct {
	Name  string `json:"name"`
	Addr  Addr   `json:"addr"`
	Bytes int64  `json:"bytes"`
}

func (Discard) kind() string     { return "discard" }
func (b Discard) master() string { return b.Name }

func (b Discard) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case b.Bytes <= 0:
		return Result{Reason: BadValue, Text: "bytes"}
	case a.AccountsFor(b, e.At):
		return Result{Reason: Outdated}
	}
	if r := a.lastRecord(b.Name); r != nil && r.Outcome == topology.Discarded && r.recent(e.At) {
		// Update the recent record instead of adding one: chained replicas each report the same
		// discarded writes.
		r.Old, r.Loss, r.Ended = b.Addr, b.Bytes, e.At
		return Result{}
	}
	a.Records++
	r := Attempt{
		ID: a.Records, Claimant: e.From, Epoch: m.ConfigEpoch, Old: b.Addr, Target: m.Addr, Step: StepSwitched,
		Started: e.At, Switched: e.At, Evidence: Evidence{MasterOffset: UnknownBytes}, Loss: b.Bytes,
	}
	r.note(e.At, topology.Discarded, e.From, b.Addr.String())
	a.appendHistory(Record{Name: b.Name, Attempt: r, Ended: e.At, Outcome: topology.Discarded})
	return Result{}
}

// recent reports whether r may be about the same event as a discard that a server reports now.
func (r *Record) recent(now time.Time) bool {
	return now.Sub(r.UpdatedAt()) < 2*lineage.DiscardReportTime
}

// AccountsFor reports whether a recent history record explains the discarded writes in b: it reports at
// least as many lost bytes, or an operator's choice of older data.
func (a *Agreed) AccountsFor(b Discard, now time.Time) bool {
	for i := range a.History {
		r := &a.History[i]
		operatorsChoice := r.Manual && r.Loss != 0
		if r.Name == b.Name && !r.Switched.IsZero() && r.recent(now) && (r.Loss >= b.Bytes || operatorsChoice) {
			return true
		}
	}
	return false
}

// ReportedSince reports whether a history record with at least the loss in b was added or updated since t.
func (a *Agreed) ReportedSince(b Discard, t time.Time) bool {
	return slices.ContainsFunc(a.History, func(r Record) bool {
		return r.Name == b.Name && r.Loss >= b.Bytes && !r.UpdatedAt().Before(t)
	})
}
