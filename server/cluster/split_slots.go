package cluster

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// A slot is split if a key-by-key migration has left some of its keys on each of two masters.
// redis-cli --cluster fix assigns it to the one with more keys, and only then tells the former owner and
// moves the rest. A master that hears the claim first would delete its keys, as it does for any lost slot.
//
// So the new owner marks its packets to the former owner with [wire.Split], which makes that node keep
// the keys. Redis and older versions do not support the mark. For them, the claim is withheld from the
// bus until they give up the slot, or for the node timeout.

// splitSlot is a slot that an operator took from another master while this node had keys in it. It is
// recorded until that master stops claiming the slot.
type splitSlot struct {
	with  *Node
	since time.Time // when withholding the claim began; zero if it is not withheld
}

func (s *State) hasKeys(slot int) bool { return s.opt.HasKeys != nil && s.opt.HasKeys(slot) }

// recordSplit must be called before a command takes slot from its owner. The regular end of a
// migration is never withheld: the source has no keys left, and redirects clients here.
func (s *State) recordSplit(slot int, endsMigration bool) {
	owner := s.slots.owner[slot]
	if owner == nil || owner == s.self || !s.self.IsMaster() || !s.hasKeys(slot) {
		return
	}
	split := splitSlot{with: owner}
	if !endsMigration && owner.marks&wire.KeepsSplit == 0 && owner.Flags&Failed == 0 {
		split.since = s.now
	}
	s.slots.split[slot] = split
}

// splitsWith reports whether this node has taken a split slot that n, which may be nil, still claims.
func (s *State) splitsWith(n *Node) bool {
	for slot, split := range s.slots.split {
		if split.with == n && s.slots.owner[slot] == s.self {
			return true
		}
	}
	return false
}

// advertisedSlots returns the slots that this node's packets claim for its shard.
func (s *State) advertisedSlots() wire.Slots {
	slots := s.persist.saved.slots
	for slot, split := range s.slots.split {
		if !split.since.IsZero() {
			slots.Remove(slot)
		}
	}
	return slots
}

// endSplits forgets the split slots that n no longer claims in the heartbeat p.
func (s *State) endSplits(n *Node, p *wire.Packet) {
	for slot, split := range s.slots.split {
		if split.with == n && n.IsMaster() && !p.Slots.Has(slot) {
			if delete(s.slots.split, slot); !split.since.IsZero() {
				s.saveAndAnnounce()
			}
		}
	}
}

// tickSplits announces the claims that have been withheld for the node timeout, so that a slot does not
// keep two owners.
func (s *State) tickSplits() {
	for slot, split := range s.slots.split {
		if !split.since.IsZero() && s.since(split.since) > s.conf.NodeTimeout {
			s.slots.split[slot] = splitSlot{with: split.with}
			s.saveAndAnnounce()
		}
	}
}

// halfMigrated reports whether this node has keys of its slot that n, which claims the slot, lacks. They
// exist nowhere else, so they must not be deleted.
func (s *State) halfMigrated(slot int, n *Node) bool {
	split := n.marks&wire.Split != 0 && s.slots.owner[slot] == s.self && !s.Holds(slot)
	return (split || s.slots.migrating[slot] == n || s.slots.split[slot].with == n) && s.hasKeys(slot)
}
