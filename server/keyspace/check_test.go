package keyspace

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/slot"
)

// check verifies the internal invariants of the Space.
func (s *Space) check() error {
	for _, db := range s.dbs {
		if err := db.ds.check(); err != nil {
			return fmt.Errorf("db %d: %w", db.index, err)
		}
	}
	return nil
}

func (ds *dataset) check() error {
	keys, err := ds.keys.check()
	if err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	volatile, err := ds.volatile.check()
	if err != nil {
		return fmt.Errorf("volatile: %w", err)
	}
	if err := ds.checkSlots(keys); err != nil {
		return err
	}
	external, objects := 0, int64(0)
	for ref := range keys {
		c := ds.arena.cell(ref)
		if c.isFree() {
			return fmt.Errorf("ref %x points to a free cell", ref)
		}
		if c.has(hasExpire) != volatile[ref] {
			return fmt.Errorf("ref %x: expiry %v, indexed %v", ref, c.has(hasExpire), volatile[ref])
		}
		if c.has(keyExternal) {
			external++
		}
		if c.has(valueExternal) {
			external++
			if _, obj := ds.arena.valueOf(c, c.layout()); obj != nil {
				objects += obj.MemoryUsage(0)
			}
		}
	}
	for ref := range volatile {
		if !keys[ref] {
			return fmt.Errorf("ref %x expires but is not a key", ref)
		}
	}
	if external != ds.arena.side.live {
		return fmt.Errorf("side table has %d entries, cells reference %d", ds.arena.side.live, external)
	}
	ds.arena.side.measure()
	if objects != ds.arena.side.objects {
		return fmt.Errorf("%d bytes of objects, %d counted", objects, ds.arena.side.objects)
	}
	return ds.arena.check(keys)
}

// check verifies the table's invariants and returns its references.
func (t *table) check() (map[uint32]bool, error) {
	refs := make(map[uint32]bool)
	over := uint32(0)
	for i := range t.buckets() {
		for b := t.at(i); ; b = t.over.at(b.next) {
			for k, ref := range b.refs {
				if (ref == 0) != (b.tags[k] == 0) {
					return nil, fmt.Errorf("bucket %d: ref %x with tag %x", i, ref, b.tags[k])
				}
				if ref == 0 {
					continue
				}
				h := t.arena.hashOf(ref)
				if refs[ref] || t.home(h) != i || tagOf(h) != b.tags[k] {
					return nil, fmt.Errorf("bucket %d: ref %x twice, misplaced or mistagged", i, ref)
				}
				refs[ref] = true
			}
			if b.next == 0 {
				break
			}
			over++
		}
	}
	if len(refs) != t.count || over != t.over.used {
		return nil, fmt.Errorf("%d keys of %d, %d overflows of %d", len(refs), t.count, over, t.over.used)
	}
	return refs, nil
}

// check verifies the chunks and free lists against the set of live references.
func (a *arena) check(live map[uint32]bool) error {
	free := make(map[uint32]bool)
	for units, ref := range a.freeLists {
		for prev := uint32(0); ref != 0; prev, ref = ref, a.cell(ref).next() {
			c := a.cell(ref)
			if !c.isFree() || c.freeUnits() != units || c.prev() != prev || free[ref] {
				return fmt.Errorf("free cell %x of %d units: broken list", ref, units)
			}
			free[ref] = true
		}
	}
	used, carved, cells := 0, 0, 0
	for n := range a.chunks {
		if a.chunks[n] == nil {
			continue
		}
		usedHere := 0
		at := firstUnitOf(uint32(n))
		for at < a.info[n].top {
			ref := uint32(n)<<chunkShift | uint32(at)
			switch {
			case live[ref]:
				cells++
				usedHere += a.unitsAt(ref)
			case !a.cell(ref).isFree():
				return fmt.Errorf("cell %x is live but not in the key table", ref)
			case !free[ref] && a.cell(ref).next() != ref:
				return fmt.Errorf("free cell %x is on no list", ref)
			}
			at += a.unitsAt(ref)
		}
		if at != a.info[n].top || usedHere != a.info[n].used {
			return fmt.Errorf("chunk %d: ends at %d of %d, %d used of %d", n, at, a.info[n].top, usedHere, a.info[n].used)
		}
		used += usedHere
		carved += a.info[n].top - firstUnitOf(uint32(n))
	}
	if used != a.used || carved != a.allocated || cells != len(live) {
		return fmt.Errorf("used units %d (recorded %d), allocated units %d (recorded %d), cells %d (keys %d)",
			used, a.used, carved, a.allocated, cells, len(live))
	}
	return nil
}

// checkSlots verifies the per-slot key counts.
func (ds *dataset) checkSlots(keys map[uint32]bool) error {
	if !ds.env.countSlots || ds.slots == nil && len(keys) == 0 {
		return nil
	}
	var counts slotCounts
	for ref := range keys {
		counts[slot.Of(ds.arena.key(ref))]++
	}
	if counts != *ds.slots {
		return fmt.Errorf("per-slot key counts do not match the keys")
	}
	return nil
}
