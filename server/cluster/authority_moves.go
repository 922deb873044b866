package cluster

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// Slots that move at once while a log decides. The target does not take them: the source asks the
// log, and both hear of the decision by the next epoch in which they lead. Both note on disk that they
// wait for it, so a restart cannot bring back what the log has given away meanwhile.

// unsettled is why no slots can move here; nil if they can.
func (s *State) unsettled() error {
	if s.VotesDecide() || s.named() && s.self.IsMaster() {
		return nil
	}
	return notYet("who leads this cluster is changing")
}

// LogDecides tells whether a log has named this node.
func (s *State) LogDecides() bool { return s.named() }

// AskLog notes that the log is about to decide on a move of slots from here, or to here.
func (s *State) AskLog() {
	s.authority.asked = s.self.ConfigEpoch
	s.saving.due, s.saving.urgent = true, true
}

// WithdrawQuestion takes AskLog back: the log was not asked, or has decided against this node.
func (s *State) WithdrawQuestion() {
	if !s.authority.restarted {
		s.authority.asked, s.saving.due = 0, true
	}
}

// AwaitsLog tells whether the log has not decided yet since AskLog.
func (s *State) AwaitsLog() bool {
	return s.authority.asked != 0 && (s.HearsLog() || !failpoint.Made(failpoint.GiveUpHold))
}

// MayAskLog tells whether the disk knows that this node waits for the word of the log.
func (s *State) MayAskLog() bool {
	return s.authority.asked != 0 && s.saving.shown.asked == s.authority.asked
}

// MustRenew tells whether this node needs a newer epoch: it waited for the word of the log when it restarted.
func (s *State) MustRenew() bool {
	a := &s.authority
	return a.restarted && a.asked == s.self.ConfigEpoch && !failpoint.Made(failpoint.ResumeMove)
}

// HearsLog tells whether a sentinel has confirmed lately that this node leads. A move must not hold slots
// when nobody could decide on it.
func (s *State) HearsLog() bool { return s.since(s.authority.confirmed) <= s.trust() }

// Overruled tells whether a slot that was to come from a master by the word of the log stays elsewhere:
// somebody claims it by a newer epoch than the one in which the log was asked.
func (s *State) Overruled(slot int, asked uint64) bool {
	owner := s.slots.owner[slot]
	return owner != nil && owner != s.self && owner.ConfigEpoch > asked && !s.slots.disowned.Has(slot)
}

// successor is who has a slot that the log has taken from this node, as far as that is known here: the bus
// tells it otherwise.
func (s *State) successor(slot int) *Node {
	if s.Holds(slot) {
		return s.Node(s.slots.heldFor)
	}
	return nil
}

var errLogDecides = errors.New("The sentinels decide who has the slots")
