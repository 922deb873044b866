package cluster

import (
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// What the bus means to a node while a log decides. It still spreads who owns what, but takes nothing
// from a master that obeys: only an order can.

// heed is learnSlots for that time: no collision and no claim gives anybody a new epoch.
func (s *State) heed(l *Link, n *Node, p *wire.Packet) {
	if n.leader().claims == p.Slots && s.slots.abandoned == 0 {
		return
	}
	if n.IsMaster() {
		s.claimed(n, p.ConfigEpoch, s.contestable(p.ConfigEpoch, &p.Slots))
	}
	s.correct(l, n, p)
}

// heedUpdate is update for that time.
func (s *State) heedUpdate(c *wire.Claim) {
	if c.Owner == s.self.ID {
		return
	}
	rest := *c
	rest.Slots = *s.contestable(c.ConfigEpoch, &c.Slots)
	s.update(&rest)
}

// contestable returns the slots of a claim that it can win: all but those of this node. If it is newer
// than ours, another node may have been named.
func (s *State) contestable(epoch uint64, claims *wire.Slots) *wire.Slots {
	if s.authority.log == "" || !s.self.IsMaster() || failpoint.Made(failpoint.BusTakes) {
		return claims
	}
	rest, ours := *claims, wire.Slots{}
	for slot, owner := range s.slots.owner {
		if owner == s.self && claims.Has(slot) {
			rest.Remove(slot)
			if !s.Holds(slot) || s.authority.asked == 0 { // else the log has given it away, as we asked, and will tell us
				ours.Add(slot)
			}
		}
	}
	byLog := epoch/changeEpochs == s.authority.change && epoch%givenEpochs == 0
	if ours != (wire.Slots{}) && epoch > s.self.ConfigEpoch && (byLog || !s.named()) {
		s.doubt(epoch, &ours)
	}
	return &rest
}
