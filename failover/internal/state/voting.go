package state

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Redis and Valkey servers have no terms and no in-sync set. In no-loss mode, the Raft log instead records which of
// them may vote in a failover. See failover/internal/voters/DESIGN.md.

// The size of a replica set in no-loss mode over Redis, and how many of its servers have each acknowledged write.
const (
	VotingMembers = 3
	VotingQuorum  = 2
)

// Voting is the replicated state of no-loss mode over Redis servers. It is immutable.
type Voting struct {
	Members []Addr `json:"members"` // the servers whose markers the proxies count
	// Voters are the members that have caught up with the master since the last switch. Their IDs are run IDs, so a
	// restart ends a vote. The master is the first.
	Voters []Copy `json:"voters,omitempty"`
	// Kept is set once there have been two voters. The guarantee begins then.
	Kept bool `json:"kept,omitempty"`
	// Vacant is set from a claim to the next switch, even if that failover is aborted: the master may be parked.
	Vacant bool `json:"vacant,omitempty"`
	// Targets has the run IDs that were selected while Vacant. They may have been promoted.
	Targets []string `json:"targets,omitempty"`
}

// IsMember reports whether the server at addr is a member.
func (v *Voting) IsMember(addr Addr) bool { return slices.Contains(v.Members, addr) }

// IsVoter reports whether the process c is a voter.
func (v *Voting) IsVoter(c Copy) bool {
	if failpoint.Enabled(failpoint.RestartedVoter) {
		return v.IsMember(c.Addr)
	}
	return slices.Contains(v.Voters, c)
}

// MayContinueAlone reports whether c is the master's process, and no other can have been promoted since. It then has
// every acknowledged write, without a second vote.
func (v *Voting) MayContinueAlone(c Copy) bool {
	isOther := func(id string) bool { return id != c.ID }
	return len(v.Voters) > 0 && v.Voters[0] == c && !slices.ContainsFunc(v.Targets, isOther)
}

// IsVacant reports whether a failover over Redis servers may have parked the master, and has not replaced it yet.
func (m *Master) IsVacant() bool { return m.Voting != nil && m.Voting.Vacant }

// editVoting replaces m.Voting, if there is one, with an edited copy.
func (m *Master) editVoting(edit func(*Voting)) {
	if m.Voting == nil {
		return
	}
	next := *m.Voting
	next.Members, next.Voters, next.Targets = slices.Clone(next.Members), slices.Clone(next.Voters), slices.Clone(next.Targets)
	edit(&next)
	m.Voting = &next
}

// applyVotingEdit begins or ends the mode after an edit of no-loss. from may be nil.
func (m *Master) applyVotingEdit(from *NoLossStart) {
	switch {
	case !m.Settings.NoLoss:
		m.Voting = nil
	case m.Voting == nil && from != nil && len(from.Members) > 0:
		m.Voting = &Voting{Members: slices.Clone(from.Members)}
		m.seatMaster()
	}
}

// votingConflict returns why the mode cannot begin as from describes, or "". from may be nil.
func (m *Master) votingConflict(from *NoLossStart) string {
	switch {
	case from == nil, len(from.Members) == 0, m.Voting != nil:
		return ""
	case len(from.Members) != VotingMembers || !slices.Contains(from.Members, m.Addr) || m.Lineage == nil || m.Claim != nil:
		return "the master has changed, try again"
	}
	return ""
}

// seatMaster makes the confirmed master the only voter.
func (m *Master) seatMaster() {
	m.editVoting(func(v *Voting) { v.Voters = []Copy{{Addr: m.Addr, ID: m.Lineage.RunID}} })
}

// mayPromote reports whether a failover with the options w may select the process c.
func (v *Voting) mayPromote(c Copy, w Wanted) bool {
	return v.IsMember(c.Addr) && c.ID != "" && (v.IsVoter(c) || w.WaivesVotes())
}

// noteTarget records that the process with runID may be promoted.
func (v *Voting) noteTarget(runID string) {
	if !slices.Contains(v.Targets, runID) {
		v.Targets = DropOldest(append(v.Targets, runID), maxAbandoned)
	}
}

// WaivesVotes reports whether a failover over Redis servers may promote a member that is not a voter.
func (w Wanted) WaivesVotes() bool { return w.AcceptLoss || w.Restore }

// Replacement exchanges a member at a switch.
type Replacement struct {
	Old Addr `json:"old"`
	New Addr `json:"new"`
}

// switchVoters leaves the new master as the only voter. r may be nil.
func (m *Master) switchVoters(r *Replacement) {
	c := m.Claim
	m.editVoting(func(v *Voting) {
		if c.Loss == 0 {
			c.note(c.Switched, topology.StepVoted, c.Claimant, c.Target.String())
		}
		v.Voters = []Copy{{Addr: c.Target, ID: c.TargetID}}
		v.Vacant, v.Targets = false, nil
		if r == nil || r.Old == c.Target || !v.IsMember(r.Old) || v.IsMember(r.New) {
			return
		}
		v.Members[slices.Index(v.Members, r.Old)] = r.New
		c.note(c.Switched, "member replaced", c.Claimant, r.Old.String()+" by "+r.New.String())
	})
}

// restartVote returns a failover over Redis servers to its beginning, in a new epoch. What its leader knew about the
// parked servers is lost, and a delayed proposal must not rely on it.
func (a *Agreed) restartVote(m *Master) {
	if m.Voting == nil || !m.switchPending() {
		return
	}
	c := m.Claim
	m.abandon(c.Target)
	a.Epoch++
	c.Epoch, c.Step = a.Epoch, StepClaimed
	c.Target, c.TargetID = Addr{}, ""
}

// AdmitVoter makes a member that has caught up with the master a voter.
type AdmitVoter struct {
	Name        string `json:"name"`
	ConfigEpoch uint64 `json:"config_epoch"` // in which all steps of the admission took place
	Master      string `json:"master"`       // run ID of the process that it has caught up with
	Voter       Copy   `json:"voter"`
}

func (AdmitVoter) kind() string     { return "admit-voter" }
func (b AdmitVoter) master() string { return b.Name }

func (b AdmitVoter) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Voting == nil, m.Voting.Vacant, m.ConfigEpoch != b.ConfigEpoch, !slices.Contains(m.Voting.Voters, Copy{Addr: m.Addr, ID: b.Master}):
		return Result{Reason: Outdated}
	case !m.Voting.IsMember(b.Voter.Addr) || b.Voter.Addr == m.Addr || b.Voter.ID == "" || b.Voter.ID == b.Master:
		return Result{Reason: BadValue, Text: "voter"}
	}
	m.editVoting(func(v *Voting) {
		v.Voters = slices.DeleteFunc(v.Voters, func(c Copy) bool { return c.Addr == b.Voter.Addr || c.ID == b.Voter.ID })
		v.Voters, v.Kept = append(v.Voters, b.Voter), true
	})
	return Result{}
}

// Barrier changes nothing. Once its proposer has applied it, that sentinel knows every epoch that began before the
// proposal.
type Barrier struct {
	Name string `json:"name"`
}

func (Barrier) kind() string                  { return "barrier" }
func (b Barrier) master() string              { return b.Name }
func (Barrier) apply(*Agreed, Command) Result { return Result{NoOp: true} }

// Start records how the last process at an address began.
type Start struct {
	Copy
	Parked bool `json:"parked,omitempty"`
}

// StartOf returns the last recorded start at addr.
func (m *Master) StartOf(addr Addr) (Start, bool) {
	i := slices.IndexFunc(m.Starts, func(s Start) bool { return s.Addr == addr })
	if i < 0 {
		return Start{}, false
	}
	return m.Starts[i], true
}

// maxStarts limits [Master.Starts].
const maxStarts = 16

// RecordStart records whether a Redis server has started parked. Outside no-loss mode it changes no other state, so an
// older sentinel, which rejects it, stays consistent.
type RecordStart struct {
	Name  string `json:"name"`
	Start Start  `json:"start"`
}

func (RecordStart) kind() string     { return "record-start" }
func (b RecordStart) master() string { return b.Name }

func (b RecordStart) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	if last, _ := m.StartOf(b.Start.Addr); last.Copy == b.Start.Copy {
		return Result{NoOp: true}
	}
	others := slices.DeleteFunc(slices.Clone(m.Starts), func(s Start) bool { return s.Addr == b.Start.Addr })
	m.Starts = DropOldest(append(others, b.Start), maxStarts)
	if !b.Start.Parked && m.Voting != nil && m.Voting.IsMember(b.Start.Addr) {
		a.recordUnparked(m, b.Start.Addr, e.From, e.At)
	}
	return Result{}
}

// recordUnparked adds a history record of a start that has voided the guarantee.
func (a *Agreed) recordUnparked(m *Master, addr Addr, by string, at time.Time) {
	a.Records++
	r := Attempt{ID: a.Records, Claimant: by, Epoch: m.ConfigEpoch, Old: addr, Started: at, Evidence: Evidence{MasterOffset: UnknownBytes}}
	r.note(at, topology.Unparked, by, addr.String())
	a.appendHistory(Record{Name: m.Name, Attempt: r, Ended: at, Outcome: topology.Unparked})
}
