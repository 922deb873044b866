package cluster

import "github.com/vedette-ha/vedette/server/cluster/wire"

// Sentinels send orders to addresses, and an address can pass to a node of another shard. Executing such an order
// would delete that node's keys. The errors here are temporary, since this node's view of the slots may lag.

// inOtherShard reports whether n is known to belong to another shard than this node.
func (s *State) inOtherShard(n *Node) bool {
	return n.leader() != s.self.leader() && n.Shard != s.self.Shard
}

// CheckLead returns an error if an order to be the master of these slots is meant for another shard. staged reports
// whether a migration has brought the keys of a slot here.
func (s *State) CheckLead(slots []int, staged func(slot int) bool) error {
	if !s.named() {
		return nil // the first slot map may differ from this node's view
	}
	held := s.claimedBy(*s.Held())
	hasSlots := held != wire.Slots{}
	if len(slots) == 0 && hasSlots && s.authority.asked == 0 {
		return notYet("this order is for a shard without slots")
	}
	dropped := held
	for _, slot := range slots {
		dropped.Remove(slot)
	}
	if hasSlots && dropped == (wire.Slots{}) {
		return nil
	}
	for _, slot := range slots {
		if owner := s.slots.owner[slot]; owner != nil && s.inOtherShard(owner) && !s.slots.disowned.Has(slot) && !staged(slot) {
			return notYet("slot %d belongs to the shard of node %s", slot, owner.ID)
		}
	}
	return nil
}

// CheckFollow returns an error if an order to replicate the node with this ID is meant for another shard.
func (s *State) CheckFollow(id string) error {
	n := s.Node(id)
	if n == nil || !s.named() || !s.inOtherShard(n) || s.self.leader().slots == 0 {
		return nil
	}
	if n.ConfigEpoch == s.authority.rival && len(s.Held().Without(&s.authority.contested)) == 0 {
		return nil // it has replaced this node, whatever its shard ID
	}
	return notYet("node %s belongs to another shard", id)
}

// Predecessors returns the reachable former masters of this master's shard that no sentinel has demoted yet.
func (s *State) Predecessors() (former []*Node) {
	if !s.named() || !s.self.IsMaster() {
		return nil
	}
	for _, n := range s.nodes {
		if n.IsMaster() && n.Connected && n.slots == 0 && n.Shard == s.self.Shard && n.ConfigEpoch < s.self.ConfigEpoch {
			former = append(former, n)
		}
	}
	return former
}
