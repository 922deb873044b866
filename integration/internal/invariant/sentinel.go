package invariant

import (
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// failoverLease is how long a failover leader may send commands after it has requested a renewal.
const failoverLease = 500 * time.Millisecond

// Step is one event of a sentinel's state machine, and its outcome.
type Step struct {
	At      time.Time
	Event   failover.Event
	Actions []failover.Action
	State   *failover.Agreed // after the event
	Tilt    bool
}

// Sentinel checks one sentinel process against what that process has been told.
type Sentinel struct {
	c        *Checker
	name, id string

	before     failover.Agreed // Epoch and Masters before the step
	replaying  bool
	raftLeader string
	roles      map[failover.Node]failover.Role
	runIDs     map[failover.Node]string
	refused    map[string]bool      // by peer ID
	leased     map[string]time.Time // start of this sentinel's lease, by master
	granted    map[string]time.Time // last renewal granted to a peer, by master
	proposed   map[string]time.Time // claims and takeovers, by command ID
}

// Sentinel registers a new process of the sentinel with that ID. Reports call it name.
func (c *Checker) Sentinel(name, id string) *Sentinel {
	return &Sentinel{
		c: c, name: name, id: id, roles: map[failover.Node]failover.Role{}, runIDs: map[failover.Node]string{}, refused: map[string]bool{},
		leased: map[string]time.Time{}, granted: map[string]time.Time{}, proposed: map[string]time.Time{},
	}
}

// Step checks one step. It must be called before the step's actions are executed.
func (s *Sentinel) Step(step Step) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.observe(step)
	for _, action := range step.Actions {
		switch a := action.(type) {
		case failover.Send:
			if m := step.State.Master(a.Node.Master); m != nil {
				s.checkSend(step.At, a, m)
			}
		case failover.Propose:
			s.checkProposal(step, a.Command)
		case failover.AnswerRenew:
			if request, ok := step.Event.(failover.RenewRequest); ok && a.OK {
				s.granted[request.Master] = step.At
			}
		}
	}
}

func (s *Sentinel) observe(step Step) {
	switch ev := step.Event.(type) {
	case failover.Quorum:
		s.raftLeader = ev.Leader
	case failover.InfoReply:
		s.roles[ev.Node], s.runIDs[ev.Node] = ev.Info.Role, ev.Info.RunID
	case failover.LinkUp:
		s.refused[ev.Node.Sentinel] = false
	case failover.LinkDown:
		s.refused[ev.Node.Sentinel] = ev.Fault == failover.FaultRefused
	case failover.Renewed:
		if ev.OK {
			s.extendLease(ev.Master, ev.Sent)
		}
	case failover.Committed:
		if !s.replaying && !ev.Replayed { // a Machine does not reveal its state during a replay
			s.checkEntry(ev.Command, step.State)
		}
		s.remember(step, ev.Replayed)
	case failover.Restored:
		s.remember(step, ev.Replayed)
	case failover.ReplayDone:
		s.remember(step, false)
	}
}

func (s *Sentinel) checkEntry(command failover.Command, state *failover.Agreed) {
	for i := range state.Masters {
		after := &state.Masters[i]
		if before := s.before.Master(after.Name); before != nil {
			s.c.checkClaim(command.Body, before, after, s.before.Epoch)
			s.c.checkSafety(command.Body, before, after)
			s.c.checkSlots(command.Body, before, after)
		}
		if after.Claim != nil && after.Claim.Claimant == s.id {
			s.extendLease(after.Name, s.proposed[command.ID])
		}
	}
}

func (s *Sentinel) remember(step Step, replaying bool) {
	if s.replaying = replaying; replaying {
		return
	}
	state := step.State
	s.c.committed(step.At, state)
	s.before = failover.Agreed{Epoch: state.Epoch}
	for _, m := range state.Masters {
		s.before.Masters = append(s.before.Masters, m.Clone())
	}
}

func (s *Sentinel) extendLease(master string, from time.Time) {
	if from.After(s.leased[master]) {
		s.leased[master] = from
	}
}

func (s *Sentinel) checkSend(now time.Time, send failover.Send, m *failover.Master) {
	claim, to := phaseOf(m), send.Node.Addr
	switch send.Purpose {
	case failover.PurposePromote, failover.PurposeCoordinate:
		recipient, age := claim.Target, now.Sub(s.leased[m.Name])
		if send.Purpose == failover.PurposeCoordinate {
			recipient = m.Addr
		}
		s.c.require(OnlyLeaderPromotes, claim.Claimant == s.id && claim.Step == failover.StepSelected && to == recipient && age < failoverLease,
			"%s sends %s to %s in %+v, with a lease that is %v old", s.name, send.Purpose, to, claim, age)
	case failover.PurposeRepair:
		s.c.require(OnlyRaftLeaderRepairs, s.raftLeader == s.id && send.Verify && !awaitsSwitch(m),
			"%s repairs %s in %+v; Raft leader %q, verified: %v", s.name, to, claim, s.raftLeader, send.Verify)
		fallthrough
	case failover.PurposeReconf:
		if runID := s.runIDs[failover.Node{Master: m.Name, Addr: m.Addr}]; to != m.Addr && m.Lineage != nil && runID != "" {
			s.c.require(RepointsToAcceptedData, runID == m.Lineage.RunID,
				"%s points %s to process %s, but the Raft log accepted %s", s.name, to, runID, m.Lineage.RunID)
		}
	}
}

func (s *Sentinel) checkProposal(step Step, command failover.Command) {
	switch b := command.Body.(type) {
	case failover.Claim:
		s.proposed[command.ID] = step.At
		if m := step.State.Master(b.Name); m != nil && !b.Manual {
			s.c.require(TiltIsLossless, !step.Tilt || guaranteed(m), "%s claims %s in tilt mode", s.name, b.Name)
		}
	case failover.Takeover:
		s.proposed[command.ID] = step.At
		age := step.At.Sub(s.granted[b.Name])
		s.c.require(ReassignedAfterLease, b.Claimant == s.id || s.raftLeader == s.id && (age >= failoverLease || s.refused[b.Claimant]),
			"%s reassigns %+v, whose lease is %v old; Raft leader %q", s.name, b.Stand, age, s.raftLeader)
	case failover.Switch:
		role := s.roles[failover.Node{Master: b.Name, Addr: b.Target}]
		s.c.require(SwitchAfterPromotion, role == failover.RoleMaster, "%s switches to %s, whose role is %s", s.name, b.Target, role)
	}
}
