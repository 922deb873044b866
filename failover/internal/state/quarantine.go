package state

import (
	"time"

	"github.com/vedette-ha/vedette/internal/quarantine"
)

// The commands in this file change only [Master.Quarantine]. An older sentinel rejects them and otherwise reaches the
// same state, so they need no feature level.

// RecordIncident records a request that has blocked a server. Every sentinel that sees it may propose this.
type RecordIncident struct {
	Name string `json:"name"`
	quarantine.Incident
}

func (RecordIncident) kind() string     { return "incident" }
func (b RecordIncident) master() string { return b.Name }

func (b RecordIncident) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	current := a.QuarantineOf(m)
	if current.HasRecorded(b.Request.ID) {
		return Result{NoOp: true}
	}
	a.setQuarantine(m, current.Record(b.Incident, a.Index, e.At))
	return Result{}
}

// LiftQuarantine ends the refusal with the given ID, or all of them if that is 0.
type LiftQuarantine struct {
	Name string `json:"name"`
	ID   uint64 `json:"id,omitempty"`
}

func (LiftQuarantine) kind() string     { return "lift" }
func (b LiftQuarantine) master() string { return b.Name }

func (b LiftQuarantine) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	next, found := a.QuarantineOf(m).Lift(b.ID, a.Index, e.At)
	if !found {
		return Result{Reason: BadValue, Text: "no refusal has that ID"}
	}
	a.setQuarantine(m, next)
	return Result{}
}

// ExemptJob lets a job run for up to Allowance, or ends its exemption if that is 0.
type ExemptJob struct {
	Name      string        `json:"name"`
	Job       string        `json:"job"`
	User      string        `json:"user,omitempty"` // empty for all users
	Allowance time.Duration `json:"allowance,omitempty"`
}

func (ExemptJob) kind() string     { return "exempt" }
func (b ExemptJob) master() string { return b.Name }

func (b ExemptJob) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	next, ok := a.QuarantineOf(m).Exempt(quarantine.Exemption{Job: b.Job, User: b.User, Allowance: b.Allowance}, a.Index, e.At)
	switch {
	case ok:
		a.setQuarantine(m, next)
		return Result{}
	case b.Allowance == 0:
		return Result{Reason: BadValue, Text: "that job has no exemption for that user"}
	}
	return Result{Reason: BadValue, Text: "there are too many exemptions"}
}

// QuarantineOf returns the quarantine that applies to m, which may be nil. The shards of a cluster share one, because
// a retry can reach any of them. A shard that was added since its last change has no reference to it yet.
func (a *Agreed) QuarantineOf(m *Master) *quarantine.State {
	if m.Quarantine != nil || m.Shard == nil {
		return m.Quarantine
	}
	for i := range a.Masters {
		if other := &a.Masters[i]; other.Quarantine != nil && other.Group() == m.Group() {
			return other.Quarantine
		}
	}
	return nil
}

func (a *Agreed) setQuarantine(m *Master, next *quarantine.State) {
	for i := range a.Masters {
		if other := &a.Masters[i]; other.Group() == m.Group() {
			other.Quarantine = next
		}
	}
}
