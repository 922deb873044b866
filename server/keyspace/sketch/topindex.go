package sketch

import (
	"bytes"
	"hash/maphash"
)

// minIndexedItems is the heap size at which lookups use a topIndex instead of linear search.
const minIndexedItems = 1 << 8

// topIndex maps the hash of an item's name to its heap position. With a random seed, 64-bit collisions
// among a million items are negligible.
type topIndex struct {
	seed maphash.Seed
	at   map[uint64]int32
}

func newTopIndex(heap []topItem) *topIndex {
	x := &topIndex{maphash.MakeSeed(), make(map[uint64]int32, len(heap))}
	for i := range heap {
		x.put(heap, i)
	}
	return x
}

// put records the position of heap[i].
func (x *topIndex) put(heap []topItem, i int) {
	if x != nil && heap[i].count > 0 {
		x.at[maphash.Bytes(x.seed, heap[i].name)] = int32(i)
	}
}

// remove deletes h from the index.
func (x *topIndex) remove(h *topItem) {
	if x != nil && h.count > 0 {
		delete(x.at, maphash.Bytes(x.seed, h.name))
	}
}

// find returns the heap position of item, or -1.
func (x *topIndex) find(heap []topItem, item []byte) int {
	i, ok := x.at[maphash.Bytes(x.seed, item)]
	if !ok || !bytes.Equal(heap[i].name, item) {
		return -1
	}
	return int(i)
}
