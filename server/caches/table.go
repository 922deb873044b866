package caches

import (
	"encoding/binary"
	"slices"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// Table remembers who has read which keys, until they change. Those who have read a key are its holders.
type Table struct {
	keys   *dict.Dict // key → ids of its holders, in order, eight bytes each
	held   int        // ids in keys
	crowds map[string]*crowd
	draws  dict.Draws
}

// crowd has the holders of a key that has many. In Table.keys the list of such a key is empty: a
// long list would be copied each time that a holder is added.
type crowd = ordered.Map[uint64, struct{}]

const (
	crowdMin    = 64 // how many holders make a crowd
	crowdedSize = 48 // roughly the memory of one holder in a crowd, in bytes
)

// NewTable returns an empty table. A nil one is empty, too, and takes nothing.
func NewTable() *Table { return &Table{keys: dict.New(), crowds: make(map[string]*crowd)} }

// Add makes a client a holder of a key.
func (t *Table) Add(key []byte, id uint64) {
	ids, there := t.keys.Get(key)
	if there && len(ids) == 0 {
		if many := t.crowds[string(key)]; !many.Has(id) {
			many.Set(id, struct{}{})
			t.held++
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
	var few [64]byte
	more := append(few[:0], ids[:8*at]...)
	more = append(binary.BigEndian.AppendUint64(more, id), ids[8*at:]...)
	t.held++
	if len(more) < 8*crowdMin {
		t.keys.Set(key, more)
		return
	}
	many := new(crowd)
	for ; len(more) > 0; more = more[8:] {
		many.Set(binary.BigEndian.Uint64(more), struct{}{})
	}
	t.crowds[string(key)] = many
	t.keys.Set(key, nil)
}

// Take forgets the holders of a key, and visits each.
func (t *Table) Take(key []byte, visit func(id uint64)) {
	ids, there := t.keys.Get(key)
	if !there {
		return
	}
	for i := 0; i < len(ids); i += 8 {
		t.held--
		visit(binary.BigEndian.Uint64(ids[i:]))
	}
	if len(ids) == 0 {
		for id := range t.crowds[string(key)].All() {
			t.held--
			visit(id)
		}
		delete(t.crowds, string(key))
	}
	t.keys.Delete(key)
}

// Any returns one of the keys, at random.
func (t *Table) Any() []byte {
	key, _ := t.keys.Random(&t.draws)
	return slices.Clone(key)
}

// Len is how many keys have holders.
func (t *Table) Len() int {
	if t == nil {
		return 0
	}
	return t.keys.Len()
}

// Held is how many holders they have together.
func (t *Table) Held() int {
	if t == nil {
		return 0
	}
	return t.held
}

// Memory is what the table takes, in bytes.
func (t *Table) Memory() int64 {
	if t == nil {
		return 0
	}
	size := t.keys.MemoryUsage(0)
	for _, many := range t.crowds {
		size += int64(many.Len()) * crowdedSize
	}
	return size
}
