package cluster

import "github.com/vedette-ha/vedette/server/cluster/wire"

// Sentinels send commands by address, and an address can be reused by a node of another shard.
// Executing such a command would delete that node's keys. The errors here are retryable, since this
// node's view of the slots may lag.

// inOtherShard reports whether n is known to be in a different shard from this node.
func (s *State) inOtherShard(n *Node) bool {
	return n.shardMaster() != s.self.shardMaster() && n.Shard != s.self.Shard
}

// CheckLead returns an error if a command to become the master of slots is meant for another shard.
// staged reports whether a migration has already copied a slot's keys to this node.
func (s *State) CheckLead(slots []int, staged func(slot int) bool) error {
	if !s.hasAssignment() {
		// The sentinels' initial slot map may legitimately differ from this node's view.
		return nil
	}
	held := s.withoutDisowned(*s.Held())
	hasSlots := held != wire.Slots{}
	if len(slots) == 0 && hasSlots && s.authority.decisionEpoch == 0 {
		return notYet("this command is for a shard without slots")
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

// CheckFollow returns an error if a command to replicate node id is meant for another shard.
func (s *State) CheckFollow(id string) error {
	n := s.Node(id)
	if n == nil || !s.hasAssignment() || !s.inOtherShard(n) || s.self.shardMaster().slots == 0 {
		return nil
	}
	if n.ConfigEpoch == s.authority.rivalEpoch && len(s.Held().Without(&s.authority.contested)) == 0 {
		return nil // n has replaced this node, regardless of its shard ID
	}
	return notYet("node %s belongs to another shard", id)
}

// Predecessors returns the reachable former masters of this master's shard that no sentinel has demoted yet.
func (s *State) Predecessors() (former []*Node) {
	if !s.hasAssignment() || !s.self.IsMaster() {
		return nil
	}
	for _, n := range s.nodes {
		if n.IsMaster() && n.Connected && n.slots == 0 && n.Shard == s.self.Shard && n.ConfigEpoch < s.self.ConfigEpoch {
			former = append(former, n)
		}
	}
	return former
}
