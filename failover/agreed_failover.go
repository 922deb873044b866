package failover

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// The commands of a failover, from its claim to its end.

// Stand is named by each command that takes a failover one step further: which failover it is,
// and how far it was as its proposer saw it. Apply rejects the command if any of that has changed.
type Stand struct {
	Name     string `json:"name"`
	Epoch    uint64 `json:"epoch"` // of the claim
	Claimant string `json:"claimant"`
	Step     Step   `json:"step"`
	Target   Addr   `json:"target"` // the committed target, zero if none
}

func (s Stand) master() string { return s.Name }

// attempt returns the master that s names if its failover is as s says, and at one of the steps
// if any are given. Otherwise it returns nil and the reason to reject the command.
func (a *Agreed) attempt(s Stand, steps ...Step) (*Master, Result) {
	m := a.Master(s.Name)
	if m == nil {
		return nil, Result{Reason: NoSuchMaster}
	}
	if m.Claim == nil || m.Claim.Stand(s.Name) != s ||
		len(steps) > 0 && !slices.Contains(steps, m.Claim.Step) {
		return nil, Result{Reason: Outdated}
	}
	return m, Result{}
}

// Claim asks for the right to fail over.
type Claim struct {
	Name        string `json:"name"`
	Addr        Addr   `json:"addr"`         // the master as the claimant sees it
	ConfigEpoch uint64 `json:"config_epoch"` // likewise
	Claimant    string `json:"claimant"`
	Manual      bool   `json:"manual,omitempty"`
	Coordinated bool   `json:"coordinated,omitempty"` // of a Manual one: never forced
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
	case m.Claim != nil && (m.Claim.Step != StepSwitched || b.Manual):
		return Result{Reason: Claimed}
	case b.Claimant == "":
		return Result{Reason: BadValue, Text: "claimant"}
	}
	if m.Claim != nil { // still re-pointing, and the new master is down already
		a.record(m, "superseded", e.At)
	}
	a.Epoch++
	a.Records++
	m.Claim = &Attempt{
		ID: a.Records, Claimant: b.Claimant, Epoch: a.Epoch, Old: m.Addr, Manual: b.Manual,
		Coordinated: b.Coordinated, Wanted: b.Wanted, Step: StepClaimed, Started: e.At, Evidence: b.Evidence,
	}
	m.Claim.note(e.At, "claimed", b.Claimant, "")
	return Result{Epoch: a.Epoch}
}

// Select commits the replica to promote. The claimant may tell it to become
// master once this is committed, and no other.
type Select struct {
	Stand
	Pick       Addr        `json:"pick"`
	RunID      string      `json:"run_id,omitempty"`
	Candidates []Candidate `json:"candidates,omitempty"`
	// In no-loss operation: Copy is the one that Pick holds. Dead is the old master's, which
	// leaves the set if enough copies remain.
	Copy string `json:"copy,omitempty"`
	Dead string `json:"dead,omitempty"`
}

func (Select) kind() string { return "select" }

func (b Select) apply(a *Agreed, e Command) Result {
	m, r := a.attempt(b.Stand, StepClaimed)
	if m == nil {
		return r
	}
	c := m.Claim
	switch {
	case b.Pick.IsZero() || b.Pick == m.Addr || slices.Contains(c.Lost, b.Pick):
		return Result{Reason: BadValue, Text: "target"}
	case m.keeps() && !m.Safety.has(b.Copy) && !c.AcceptLoss && !m.Settings.PreferAvailability && !failpoint.Enabled(failpoint.AnyTarget):
		return Result{Reason: BadValue, Text: lacksWrites}
	}
	b.chooseLeader(m)
	c.ShardEpoch = a.epochForTarget(m)
	c.Step, c.Target, c.TargetID, c.Selected = StepSelected, b.Pick, b.RunID, e.At
	c.Candidates = slices.Clone(b.Candidates)
	c.note(e.At, "selected", c.Claimant, b.Pick.String())
	return Result{}
}

// chooseLeader begins the term of the target. A copy that lacks answered writes is chosen only
// if an operator accepts the loss, or prefers availability: then a new set begins.
func (b Select) chooseLeader(m *Master) {
	if !m.led() {
		return
	}
	if !IsCopyID(b.Copy) { // a server that does not know no-loss operation
		m.Safety = &Safety{Term: m.Safety.Term}
		return
	}
	last := m.Safety.Term
	if len(m.Claim.Lost) > 0 && failpoint.Enabled(failpoint.SameTerm) {
		last--
	}
	m.chooseLeader(Copy{Addr: b.Pick, ID: b.Copy}, last)
	m.Safety.leave(b.Dead, m.Settings.minCopies())
}

// TargetFailed gives the selected replica up. It is excluded from this failover, and made a
// replica again if it turns up as a master.
type TargetFailed struct {
	Stand
	Why string `json:"why"`
}

func (TargetFailed) kind() string { return "target-failed" }

func (b TargetFailed) apply(a *Agreed, e Command) Result {
	m, r := a.attempt(b.Stand, StepSelected)
	if m == nil {
		return r
	}
	c := m.Claim
	m.abandon(c.Target)
	c.Lost = append(c.Lost, c.Target)
	c.note(e.At, "target failed", c.Claimant, c.Target.String()+": "+b.Why)
	c.Step, c.Target, c.TargetID = StepClaimed, Addr{}, ""
	return Result{}
}

// Switch says the target (Stand.Target) is a master now: from here on all sentinels answer its
// address. Loss is an estimate of the bytes lost, -1 if unknown.
type Switch struct {
	Stand
	Loss     int64    `json:"loss,omitempty"`
	Lineage  *Lineage `json:"lineage,omitempty"`    // that begins with the target
	OldRunID string   `json:"old_run_id,omitempty"` // see Attempt
	Failback bool     `json:"failback,omitempty"`   // the target has the writes that the last switch gave up
}

func (Switch) kind() string { return "switch" }

func (b Switch) apply(a *Agreed, e Command) Result {
	m, r := a.attempt(b.Stand, StepSelected)
	if m == nil {
		return r
	}
	c := m.Claim
	if last := a.lastSwitch(m.Name); b.Failback && last != nil && last.Loss > 0 {
		last.Loss, last.Moments = unknownBytes, slices.Clone(last.Moments) // copies of the state share them
		last.note(e.At, "data recovered", c.Claimant, c.Target.String())
	}
	m.moveTo(c.Target)
	m.leadShard(c.ShardEpoch)
	m.ConfigEpoch = c.Epoch
	if m.Lineage = b.Lineage; b.Lineage != nil {
		c.ReplID, c.OldRunID = b.Lineage.Chain.ID(), b.OldRunID
	}
	m.Decided = true
	m.Failed = 0
	m.SwitchedAt = e.At
	c.Step, c.Switched, c.Loss = StepSwitched, e.At, b.Loss
	c.note(e.At, "switched", c.Claimant, c.Target.String())
	a.Decided++
	return Result{}
}

// End ends a failover after re-pointing.
type End struct {
	Stand
	Timeout bool `json:"timeout,omitempty"` // failover-timeout cut the re-pointing short
}

func (End) kind() string { return "end" }

func (b End) apply(a *Agreed, e Command) Result {
	m, r := a.attempt(b.Stand, StepSwitched)
	if m == nil {
		return r
	}
	outcome := "done"
	if b.Timeout {
		outcome = "timeout"
	}
	a.record(m, outcome, e.At)
	return Result{}
}

// Abort gives a failover up before its switch.
type Abort struct {
	Stand
	Why        string      `json:"why"` // completes the event -failover-abort-…
	Candidates []Candidate `json:"candidates,omitempty"`
}

func (Abort) kind() string { return "abort" }

func (b Abort) apply(a *Agreed, e Command) Result {
	m, r := a.attempt(b.Stand, StepClaimed, StepSelected)
	if m == nil {
		return r
	}
	m.abandon(m.Claim.Target)
	a.giveUpTarget(m)
	m.Failed++
	if b.Candidates != nil {
		m.Claim.Candidates = slices.Clone(b.Candidates)
	}
	a.record(m, "aborted: "+b.Why, e.At)
	return Result{}
}

// Takeover makes another sentinel the claimant, at the committed step, or lets the
// claimant go on after it restarted.
type Takeover struct {
	Stand
	To string `json:"to"`
}

func (Takeover) kind() string { return "takeover" }

func (b Takeover) apply(a *Agreed, e Command) Result {
	m, r := a.attempt(b.Stand)
	if m == nil {
		return r
	}
	switch b.To {
	case "":
		return Result{Reason: BadValue, Text: "claimant"}
	case m.Claim.Claimant:
		m.Claim.Restarts++
		m.Claim.note(e.At, "resumed", b.To, "")
	default:
		m.Claim.Claimant = b.To
		m.Claim.Takeovers++
		m.Claim.note(e.At, "taken over", b.To, "")
	}
	return Result{}
}

// Adopt changes the address of a master without a failover of ours: Why is
// "redirect" (the configured address is a replica of Addr), "foreign" (a Redis
// Sentinel next to ours switched) or "operator".
type Adopt struct {
	Name        string `json:"name"`
	Old         Addr   `json:"old"` // must be the current address
	Addr        Addr   `json:"addr"`
	ConfigEpoch uint64 `json:"config_epoch"`
	Why         string `json:"why"`
	Source      string `json:"source,omitempty"` // id of the sentinel it came from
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
	case m.Claim != nil && m.Claim.Step != StepSwitched:
		return Result{Reason: Claimed}
	case m.Shard != nil:
		return Result{Reason: BadValue, Text: "only the log says who leads a shard"}
	case b.Addr == m.Addr && b.ConfigEpoch == m.ConfigEpoch:
		return Result{NoOp: true}
	}
	if m.Claim != nil {
		a.record(m, "superseded", e.At)
	}
	a.Records++
	m.Claim = &Attempt{
		ID: a.Records, Claimant: b.Source, Epoch: b.ConfigEpoch, Old: m.Addr, Step: StepSwitched, Target: b.Addr,
		Started: e.At, Switched: e.At, Evidence: Evidence{MasterOffset: unknownBytes},
	}
	if b.Addr != m.Addr && b.Why != "moved" {
		m.Lineage = nil // others have chosen the data
	}
	m.moveTo(b.Addr)
	m.ConfigEpoch = b.ConfigEpoch
	a.Epoch = max(a.Epoch, b.ConfigEpoch)
	a.record(m, "adopted: "+b.Why, e.At)
	return Result{}
}

// record moves the claim of m to the history.
func (a *Agreed) record(m *Master, outcome string, at time.Time) {
	m.Claim.note(at, outcome, m.Claim.Claimant, "")
	a.keep(Record{Name: m.Name, Attempt: *m.Claim, Ended: at, Outcome: outcome})
	m.Claim = nil
}

// keep appends a record to the history. While no replica is left, or a script says no, one attempt
// after the other fails for the same reason: then it only counts another repeat of the last record.
func (a *Agreed) keep(r Record) {
	if last := a.lastRecord(r.Name); last != nil && last.repeatedBy(&r) {
		last.Repeats++
		last.Ended, last.Epoch, last.Claimant, last.Candidates = r.Ended, r.Epoch, r.Claimant, r.Candidates
		return
	}
	a.History = dropOldest(append(a.History, r), historyMax)
}

// repeatedBy reports whether next failed as r did, without a target or a takeover.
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
