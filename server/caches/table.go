package caches

import (
	"encoding/binary"
	"slices"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// Table is the invalidation table: it maps each key to the clients that have read it since it last
// changed.
type Table struct {
	keys        *dict.Dict // key → sorted client IDs, 8 bytes each
	numIDs      int        // total number of client IDs across all keys
	largeSets   map[string]*clientSet
	inLargeSets int // the part of numIDs that is in largeSets
	rng         dict.Draws
}

// clientSet holds the readers of a key that has many. Such a key has an empty list in Table.keys,
// because a long list would be copied on every insert.
type clientSet = ordered.Map[uint64, struct{}]

const (
	minLargeSet       = 64 // number of readers at which a list becomes a clientSet
	largeSetEntrySize = 48 // approximate bytes per clientSet entry
)

// NewTable returns an empty table. A nil *Table also reports zero length and memory.
func NewTable() *Table { return &Table{keys: dict.New(), largeSets: make(map[string]*clientSet)} }

// Add records that client id has read key.
func (t *Table) Add(key []byte, id uint64) {
	ids, ok := t.keys.Get(key)
	if ok && len(ids) == 0 {
		if set := t.largeSets[string(key)]; !set.Has(id) {
			set.Set(id, struct{}{})
			t.numIDs++
			t.inLargeSets++
		}
		return
	}
	at, end := 0, len(ids)/8
	for at < end {
		if mid := (at + end) / 2; binary.BigEndian.Uint64(ids[8*mid:]) < id {
			at = mid + 1
		} else {
			end = mid
		}
	}
	if 8*at < len(ids) && binary.BigEndian.Uint64(ids[8*at:]) == id {
		return
	}
	var scratch [64]byte
	more := append(scratch[:0], ids[:8*at]...)
	more = append(binary.BigEndian.AppendUint64(more, id), ids[8*at:]...)
	t.numIDs++
	if len(more) < 8*minLargeSet {
		t.keys.Set(key, more)
		return
	}
	set := new(clientSet)
	for ; len(more) > 0; more = more[8:] {
		set.Set(binary.BigEndian.Uint64(more), struct{}{})
	}
	t.largeSets[string(key)] = set
	t.inLargeSets += set.Len()
	t.keys.Set(key, nil)
}

// Take removes key and calls visit for each client that has read it.
func (t *Table) Take(key []byte, visit func(id uint64)) {
	ids, ok := t.keys.Get(key)
	if !ok {
		return
	}
	for i := 0; i < len(ids); i += 8 {
		t.numIDs--
		visit(binary.BigEndian.Uint64(ids[i:]))
	}
	if len(ids) == 0 {
		for id := range t.largeSets[string(key)].All() {
			t.numIDs--
			t.inLargeSets--
			visit(id)
		}
		delete(t.largeSets, string(key))
	}
	t.keys.Delete(key)
}

// Any returns a random tracked key.
func (t *Table) Any() []byte {
	key, _ := t.keys.Random(&t.rng)
	return slices.Clone(key)
}

// Len returns the number of tracked keys.
func (t *Table) Len() int {
	if t == nil {
		return 0
	}
	return t.keys.Len()
}

// Held returns the number of tracked (key, client) pairs.
func (t *Table) Held() int {
	if t == nil {
		return 0
	}
	return t.numIDs
}

// Memory returns the table's memory usage in bytes.
func (t *Table) Memory() int64 {
	if t == nil {
		return 0
	}
	return t.keys.MemoryUsage(0) + int64(t.inLargeSets)*largeSetEntrySize
}
