package state

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
)

// This file defines the Raft commands that drive a failover from claim to end.

// Precondition is the compare-and-swap precondition of every command that advances a failover: the failover's
// identity and phase as the proposer saw them. Apply rejects the command if any field differs.
type Precondition struct {
	Name     string `json:"name"`
	Epoch    uint64 `json:"epoch"` // epoch of the claim
	Claimant string `json:"claimant"`
	Step     Step   `json:"step"`
	Target   Addr   `json:"target"` // the committed target, zero if none
}

// Stand is the released name of Precondition. Commands embed it to keep the name of their field.
type Stand = Precondition

func (s Precondition) master() string { return s.Name }

// matchAttempt returns the master if its failover matches s and is in one of the given phases, if any.
// Otherwise it returns nil and the rejection.
func (a *Agreed) matchAttempt(s Precondition, steps ...Step) (*Master, Result) {
	m := a.Master(s.Name)
	if m == nil {
		return nil, Result{Reason: NoSuchMaster}
	}
	stepAllowed := len(steps) == 0 || slices.Contains(steps, s.Step)
	if m.Claim == nil || m.Claim.Precondition(s.Name) != s || !stepAllowed {
		return nil, Result{Reason: Outdated}
	}
	return m, Result{}
}

// Claim requests the exclusive right to fail over a master. If it is accepted, Claimant becomes the
// failover leader in a new epoch.
type Claim struct {
	Name        string `json:"name"`
	Addr        Addr   `json:"addr"`         // expected master address
	ConfigEpoch uint64 `json:"config_epoch"` // expected config epoch
	Claimant    string `json:"claimant"`
	Manual      bool   `json:"manual,omitempty"`
	// With Manual, Coordinated aborts the failover unless the old master pauses writes.
	Coordinated bool `json:"coordinated,omitempty"`
	Wanted
	Evidence Evidence `json:"evidence,omitzero"`
}

func (Claim) kind() string     { return "claim" }
func (b Claim) master() string { return b.Name }

func (b Claim) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Addr != b.Addr || m.ConfigEpoch != b.ConfigEpoch:
		return Result{Reason: Outdated}
	case m.switchPending(), m.Claim != nil && b.Manual:
		return Result{Reason: Claimed}
	case b.Claimant == "":
		return Result{Reason: BadValue, Text: "claimant"}
	}
	if m.Claim != nil { // the new master failed while replicas were being reconfigured
		a.finishAttempt(m, "superseded", e.At)
	}
	a.Epoch++
	a.Records++
	m.Claim = &Attempt{
		ID: a.Records, Claimant: b.Claimant, Epoch: a.Epoch, Old: m.Addr, Manual: b.Manual,
		Coordinated: b.Coordinated, Wanted: b.Wanted, Step: StepClaimed, Started: e.At, Evidence: b.Evidence,
	}
	m.Claim.note(e.At, "claimed", b.Claimant, "")
	m.editVoting(func(v *Voting) { v.Vacant = true })
	return Result{Epoch: a.Epoch}
}

// Select commits the failover target. The failover leader may promote only this replica, and only after
// the commit.
type Select struct {
	Stand
	Pick       Addr        `json:"pick"`
	RunID      string      `json:"run_id,omitempty"`
	Candidates []Candidate `json:"candidates,omitempty"`
	// In no-loss mode, Copy identifies Pick's copy of the dataset, and Dead the old master's. The old
	// master leaves the in-sync set if enough members remain.
	Copy string `json:"copy,omitempty"`
	Dead string `json:"dead,omitempty"`
}

func (Select) kind() string { return "select" }

func (b Select) apply(a *Agreed, e Command) Result {
	m, r := a.matchAttempt(b.Stand, StepClaimed)
	if m == nil {
		return r
	}
	c := m.Claim
	switch {
	case b.Pick.IsZero() || slices.Contains(c.Lost, b.Pick), b.Pick == m.Addr && m.Voting == nil:
		return Result{Reason: BadValue, Text: "target"}
	case m.Voting != nil && !m.Voting.mayPromote(Copy{Addr: b.Pick, ID: b.RunID}, c.Wanted):
		return Result{Reason: BadValue, Text: ReasonLacksWrites}
	case m.NoLossEnforced() && !m.Safety.Has(b.Copy) && !c.AcceptLoss && !m.Settings.PreferAvailability && !failpoint.Enabled(failpoint.AnyTarget):
		return Result{Reason: BadValue, Text: ReasonLacksWrites}
	}
	b.startTerm(m)
	m.editVoting(func(v *Voting) { v.noteTarget(b.RunID) })
	c.ShardEpoch = a.epochForTarget(m)
	c.Step, c.Target, c.TargetID, c.Selected = StepSelected, b.Pick, b.RunID, e.At
	c.Candidates = slices.Clone(b.Candidates)
	c.note(e.At, "selected", c.Claimant, b.Pick.String())
	return Result{}
}

// startTerm starts a no-loss term with the selected replica as master. A replica outside the in-sync
// set starts a new set, which is allowed only if the operator accepts data loss or prefers
// availability.
func (b Select) startTerm(m *Master) {
	if !m.NoLossActive() {
		return
	}
	if !info.IsCopyID(b.Copy) { // the server does not support no-loss mode
		m.Safety = &Safety{Term: m.Safety.Term}
		return
	}
	last := m.Safety.Term
	if len(m.Claim.Lost) > 0 && failpoint.Enabled(failpoint.SameTerm) {
		last--
	}
	m.startTerm(Copy{Addr: b.Pick, ID: b.Copy}, last)
	m.Safety.remove(b.Dead, m.Settings.MinCopies())
}

// TargetFailed abandons the selected replica. It is excluded from this failover, and demoted if it
// later reports the master role.
type TargetFailed struct {
	Stand
	Why string `json:"why"`
}

func (TargetFailed) kind() string { return "target-failed" }

func (b TargetFailed) apply(a *Agreed, e Command) Result {
	m, r := a.matchAttempt(b.Stand, StepSelected)
	if m == nil {
		return r
	}
	c := m.Claim
	m.abandon(c.Target)
	c.Lost = append(c.Lost, c.Target)
	c.note(e.At, "target failed", c.Claimant, c.Target.String()+": "+b.Why)
	c.Step, c.Target, c.TargetID = StepClaimed, Addr{}, ""
	a.restartVote(m)
	return Result{}
}

// Switch commits Precondition.Target as the new master. From then on, all sentinels return its address. Loss
// is the estimated number of lost bytes, or -1 if unknown.
type Switch struct {
	Stand
	Loss     int64        `json:"loss,omitempty"`
	Lineage  *Lineage     `json:"lineage,omitempty"`    // replication history of the new master
	OldRunID string       `json:"old_run_id,omitempty"` // see Attempt
	Failback bool         `json:"failback,omitempty"`   // the target has the writes lost in the previous failover
	Replaces *Replacement `json:"replaces,omitempty"`   // in no-loss mode over Redis
}

func (Switch) kind() string { return "switch" }

func (b Switch) apply(a *Agreed, e Command) Result {
	m, r := a.matchAttempt(b.Stand, StepSelected)
	if m == nil {
		return r
	}
	c := m.Claim
	if last := a.LastSwitch(m.Name); b.Failback && last != nil && last.Loss > 0 {
		last.Loss, last.Moments = UnknownBytes, slices.Clone(last.Moments) // shared with clones of the state
		last.note(e.At, "data recovered", c.Claimant, c.Target.String())
	}
	m.moveTo(c.Target)
	m.setShardEpoch(c.ShardEpoch)
	m.activateZone(c.Zone)
	if c.AcceptLoss && m.NoLossActive() && m.Settings.PreferConsistency {
		// The guarantee does not wait for a second server, which could otherwise replace this one with older data.
		next := *m.Safety
		next.Kept = true
		m.Safety = &next
	}
	m.ConfigEpoch = c.Epoch
	if m.Lineage = b.Lineage; b.Lineage != nil {
		c.ReplID, c.OldRunID = b.Lineage.Chain.ID(), b.OldRunID
	}
	m.Decided = true
	m.Failed = 0
	m.SwitchedAt = e.At
	c.Step, c.Switched, c.Loss = StepSwitched, e.At, b.Loss
	c.note(e.At, "switched", c.Claimant, c.Target.String())
	m.switchVoters(b.Replaces)
	a.Decided++
	return Result{}
}

// End completes a failover after the replicas have been reconfigured.
type End struct {
	Stand
	Timeout bool `json:"timeout,omitempty"` // reconfiguration exceeded failover-timeout
}

func (End) kind() string { return "end" }

func (b End) apply(a *Agreed, e Command) Result {
	m, r := a.matchAttempt(b.Stand, StepSwitched)
	if m == nil {
		return r
	}
	outcome := "done"
	switch c := m.Claim; {
	case c.Manual && c.Target == c.Old && !c.WaivesVotes(): // over Redis, no replica had caught up with the parked master
		outcome = "aborted: slave-timeout"
	case b.Timeout:
		outcome = "timeout"
	}
	a.finishAttempt(m, outcome, e.At)
	return Result{}
}

// Abort cancels a failover that has not committed a new master yet.
type Abort struct {
	Stand
	Why        string      `json:"why"` // suffix of the -failover-abort-… event
	Candidates []Candidate `json:"candidates,omitempty"`
}

// AbortMasterReturned is the Abort.Why of a failover that has become unnecessary. It does not count as a failure.
const AbortMasterReturned = "master-returned"

// AbortStandbyBehind is the Abort.Why of a site switch that ended before the standby site had caught up.
const AbortStandbyBehind = "standby-behind"

// IsFailure reports whether the abort delays the next automatic failover.
func (b Abort) IsFailure() bool { return b.Why != AbortMasterReturned && b.Why != AbortStandbyBehind }

func (Abort) kind() string { return "abort" }

func (b Abort) apply(a *Agreed, e Command) Result {
	m, r := a.matchAttempt(b.Stand, StepClaimed, StepSelected)
	if m == nil {
		return r
	}
	m.abandon(m.Claim.Target)
	a.fenceTarget(m)
	if b.IsFailure() {
		m.Failed++
	}
	if b.Candidates != nil {
		m.Claim.Candidates = slices.Clone(b.Candidates)
	}
	a.finishAttempt(m, "aborted: "+b.Why, e.At)
	return Result{}
}

// Takeover transfers a failover to another sentinel at its committed phase, or lets the same failover
// leader resume after a restart.
type Takeover struct {
	Stand
	To string `json:"to"`
}

func (Takeover) kind() string { return "takeover" }

func (b Takeover) apply(a *Agreed, e Command) Result {
	m, r := a.matchAttempt(b.Stand)
	if m == nil {
		return r
	}
	switch b.To {
	case "":
		return Result{Reason: BadValue, Text: "claimant"}
	case m.Claim.Claimant:
		m.Claim.Restarts++
		if m.IsVacant() {
			m.Claim.note(e.At, "parked again", b.To, "")
		} else {
			m.Claim.note(e.At, "resumed", b.To, "")
		}
	default:
		m.Claim.Claimant = b.To
		m.Claim.Takeovers++
		m.Claim.note(e.At, "taken over", b.To, "")
	}
	a.restartVote(m)
	return Result{}
}

// Adopt changes a master's address without a failover by this cluster. Why is "redirect" (the
// configured server is a replica of Addr), "foreign" (a Redis Sentinel failed over), "moved" (the
// whole deployment has new addresses) or "operator".
type Adopt struct {
	Name        string `json:"name"`
	Old         Addr   `json:"old"` // must be the current address
	Addr        Addr   `json:"addr"`
	ConfigEpoch uint64 `json:"config_epoch"`
	Why         string `json:"why"`
	Source      string `json:"source,omitempty"` // ID of the reporting sentinel
}

func (Adopt) kind() string     { return "adopt" }
func (b Adopt) master() string { return b.Name }

func (b Adopt) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Addr != b.Old || b.ConfigEpoch < m.ConfigEpoch:
		return Result{Reason: Outdated}
	case b.Addr.Host == "" || b.Addr.Port < 1 || b.Addr.Port > 65535:
		return Result{Reason: BadValue, Text: "address"}
	case m.switchPending():
		return Result{Reason: Claimed}
	case m.Shard != nil:
		return Result{Reason: BadValue, Text: "only the log says who leads a shard"}
	case b.Addr == m.Addr && b.ConfigEpoch == m.ConfigEpoch:
		return Result{NoOp: true}
	}
	if m.Claim != nil {
		a.finishAttempt(m, "superseded", e.At)
	}
	a.Records++
	m.Claim = &Attempt{
		ID: a.Records, Claimant: b.Source, Epoch: b.ConfigEpoch, Old: m.Addr, Step: StepSwitched, Target: b.Addr,
		Started: e.At, Switched: e.At, Evidence: Evidence{MasterOffset: UnknownBytes},
	}
	if b.Addr != m.Addr && b.Why != "moved" {
		// The master was chosen outside this sentinel cluster, so its replication history is unknown.
		m.Lineage = nil
	}
	if m.Voting != nil { // the guarantee begins again, once the new master is confirmed and has a voter
		m.Voting, m.Lineage = &Voting{Members: m.Voting.Members}, nil
	}
	m.moveTo(b.Addr)
	m.ConfigEpoch = b.ConfigEpoch
	a.Epoch = max(a.Epoch, b.ConfigEpoch)
	a.finishAttempt(m, "adopted: "+b.Why, e.At)
	return Result{}
}

// finishAttempt moves the running failover of m to the history.
func (a *Agreed) finishAttempt(m *Master, outcome string, at time.Time) {
	m.Claim.note(at, outcome, m.Claim.Claimant, "")
	a.appendHistory(Record{Name: m.Name, Attempt: *m.Claim, Ended: at, Outcome: outcome})
	m.Claim = nil
}

// appendHistory adds r to the history. Consecutive attempts that fail for the same reason, such as no
// eligible replica or a veto, are coalesced into one record.
func (a *Agreed) appendHistory(r Record) {
	if last := a.lastRecord(r.Name); last != nil && last.repeatedBy(&r) {
		last.Repeats++
		last.Ended, last.Epoch, last.Claimant, last.Candidates = r.Ended, r.Epoch, r.Claimant, r.Candidates
		return
	}
	a.History = DropOldest(append(a.History, r), maxHistory)
}

// repeatedBy reports whether the failover next failed as r did, without selecting a replica or passing
// to another sentinel.
func (r *Record) repeatedBy(next *Record) bool {
	return r.Outcome == next.Outcome && r.Old == next.Old && r.Manual == next.Manual &&
		r.Target.IsZero() && next.Target.IsZero() && !strings.HasPrefix(r.Outcome, "adopted") &&
		!strings.HasPrefix(r.Outcome, "removed") && r.Takeovers+next.Takeovers == 0
}

// lastRecord returns the newest record of a master, nil if there is none.
func (a *Agreed) lastRecord(name string) *Record {
	for i := len(a.History) - 1; i >= 0; i-- {
		if a.History[i].Name == name {
			return &a.History[i]
		}
	}
	return nil
}

// switchPending reports whether a failover is running and has not committed a new master yet.
func (m *Master) switchPending() bool { return m.Claim != nil && m.Claim.Step != StepSwitched }
