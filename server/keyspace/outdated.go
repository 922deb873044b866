package keyspace

import "github.com/vedette-ha/vedette/internal/slot"

// unseenSlots are slots of which nobody sees the keys: KEYS, SCAN, RANDOMKEY and DBSIZE leave them
// out.
//
// Outdated slots were taken by another node of the cluster, and their old keys are being deleted.
// No snapshot has them. A slot stops being outdated when its last key is gone: what deletes the old
// keys then leaves later ones alone.
//
// Staged slots are on their way to this node, which does not own them yet. The expire cycle leaves
// their keys to the node that does.
type unseenSlots struct {
	why   [slot.Count]unseen
	slots int
	keys  int // in all of them
}

type unseen uint8

const (
	shown unseen = iota
	outdated
	staged
)

// OutdateSlot hides the keys that a slot has now.
func (db *DB) OutdateSlot(n int) {
	if db.SlotLen(n) == 0 {
		db.ds.see(n, shown)
	} else {
		db.ds.see(n, outdated)
	}
}

// StageSlot hides the keys of a slot, those that come later, too, until ShowSlot or OutdateSlot.
func (db *DB) StageSlot(n int) { db.ds.see(n, staged) }

// ShowSlot ends that.
func (db *DB) ShowSlot(n int) {
	if db.IsStaged(n) {
		db.ds.see(n, shown)
	}
}

// IsOutdated tells whether a slot has keys that OutdateSlot has hidden.
func (db *DB) IsOutdated(n int) bool { return db.ds.unseen.is(n, outdated) }

// IsStaged tells whether StageSlot hides the keys of a slot.
func (db *DB) IsStaged(n int) bool { return db.ds.unseen.is(n, staged) }

// OutdatedSlots lists them, in order.
func (db *DB) OutdatedSlots() []int { return db.ds.unseen.list(outdated) }

// StagedSlots lists them, in order.
func (db *DB) StagedSlots() []int { return db.ds.unseen.list(staged) }

func (u *unseenSlots) is(n int, why unseen) bool { return u != nil && u.why[n] == why }

func (u *unseenSlots) list(why unseen) (slots []int) {
	for n := 0; u != nil && n < slot.Count; n++ {
		if u.why[n] == why {
			slots = append(slots, n)
		}
	}
	return slots
}

// see says whether the keys of slot n are seen from now on.
func (ds *dataset) see(n int, why unseen) {
	if ds.unseen == nil {
		if why == shown {
			return
		}
		ds.unseen = new(unseenSlots)
	}
	u, keys := ds.unseen, 0
	if ds.slots != nil {
		keys = int(ds.slots[n])
	}
	switch was := u.why[n]; {
	case was == shown && why != shown:
		u.slots++
		u.keys += keys
	case was != shown && why == shown:
		u.slots--
		u.keys -= keys
	}
	if u.why[n] = why; u.slots == 0 {
		ds.unseen = nil
	}
}

// countUnseen follows countSlot: slot n has left keys now.
func (ds *dataset) countUnseen(n, by int, left uint32) {
	u := ds.unseen
	if u.why[n] == shown {
		return
	}
	if u.keys += by; left == 0 && u.why[n] == outdated {
		ds.see(n, shown)
	}
}

// whyUnseen is why nobody sees the entry in c, or that it is seen.
func (ds *dataset) whyUnseen(c cell) unseen {
	if ds.unseen == nil {
		return shown
	}
	return ds.unseen.why[slot.Of(ds.arena.keyOf(c, c.layout()))]
}

// HiddenKeys returns a function that reports whether a key is in an outdated or staged slot; nil if no slot
// is. The function does not follow later changes.
func (db *DB) HiddenKeys() func(key []byte) bool {
	u := db.ds.unseen
	if u == nil {
		return nil
	}
	why := u.why
	return func(key []byte) bool { return why[slot.Of(key)] != shown }
}
