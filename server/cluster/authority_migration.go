package cluster

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// This file supports atomic slot migration under sentinel supervision. The target does not claim the
// slots itself. The source asks the sentinels to commit the migration, and both nodes learn the outcome
// from their next epoch assignment. Both persist that a decision is pending, so that a restart cannot
// restore ownership of slots that were reassigned.

// checkAuthorityStable returns a retryable error if slots cannot migrate because sentinels are taking
// or giving up control of failovers.
func (s *State) checkAuthorityStable() error {
	if s.VotesDecide() || s.hasAssignment() && s.self.IsMaster() {
		return nil
	}
	return notYet("sentinel supervision of this cluster is starting or ending")
}

// LogDecides reports whether this node's shard has a slot assignment from supervising sentinels.
func (s *State) LogDecides() bool { return s.hasAssignment() }

// AskLog records that this node awaits the sentinels' decision on a slot migration, as its source or
// target.
func (s *State) AskLog() {
	s.authority.decisionEpoch = s.self.ConfigEpoch
	s.persist.dirty, s.persist.urgent = true, true
}

// WithdrawQuestion ends the wait, begun by AskLog, for the sentinels to commit a slot migration. Call
// it if the request was never sent or they rejected it.
func (s *State) WithdrawQuestion() {
	if !s.authority.restarted {
		s.authority.decisionEpoch, s.persist.dirty = 0, true
	}
}

// AwaitsLog reports whether this node is still waiting for the sentinels to commit or abort a slot
// migration in their Raft log; see AskLog.
func (s *State) AwaitsLog() bool {
	return s.authority.decisionEpoch != 0 && (s.HearsLog() || !failpoint.Enabled(failpoint.GiveUpHold))
}

// MayAskLog reports whether nodes.conf records the pending slot migration decision (see AskLog), so
// that the sentinels may be asked to commit the migration.
func (s *State) MayAskLog() bool {
	return s.authority.decisionEpoch != 0 && s.persist.saved.decisionEpoch == s.authority.decisionEpoch
}

// MustRenew reports whether this node needs a new epoch from the sentinels, because it restarted while
// waiting for them to commit or abort a slot migration.
func (s *State) MustRenew() bool {
	a := &s.authority
	return a.restarted && a.decisionEpoch == s.self.ConfigEpoch && !failpoint.Enabled(failpoint.ResumeMove)
}

// HearsLog reports whether a sentinel renewed this master's lease recently. A migration must not pause
// slots while no sentinel is available to commit it.
func (s *State) HearsLog() bool { return s.since(s.authority.confirmedAt) <= s.leaseDuration() }

// Overruled reports whether the sentinels aborted the migration of slot to this node. asked is the
// epoch in which they were asked to commit it. The migration was aborted if another node claims the
// slot in a newer epoch.
func (s *State) Overruled(slot int, asked uint64) bool {
	owner := s.slots.owner[slot]
	return owner != nil && owner != s.self && owner.ConfigEpoch > asked && !s.slots.disowned.Has(slot)
}

// handoverTarget returns the node that slot is being handed over to. If it returns nil, the new owner
// is learned later from the cluster bus.
func (s *State) handoverTarget(slot int) *Node {
	if s.Holds(slot) {
		return s.Node(s.slots.pausedFor)
	}
	return nil
}

var errSupervised = errors.New("Slot ownership is controlled by the sentinels")
