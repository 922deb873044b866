package search

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/platform/offheap"
)

// Stats describe an index. Sizes are in bytes.
type Stats struct {
	Documents int // live documents
	Versions  int // document IDs assigned so far
	Dead      int // deleted or replaced documents that may remain in posting lists
	Terms     int
	Postings  int
	Lists     int64
	Table     int64 // document table
	Columns   int64 // numeric columns
	Vectors   int64

	Blocks, Places int   // number of posting list blocks and of word positions
	PlaceBits      int   // bits of Lists that encode positions
	KeyTable       int64 // hash table from key to document ID
	Words, Tags    int64 // term entries, excluding their posting lists
	Shapes         int64
}

// Stats returns the index's current statistics.
func (ix *Index) Stats() Stats {
	st := Stats{Documents: ix.docs.live, Versions: int(ix.docs.next), Dead: ix.docs.dead, Terms: int(ix.terms.byName.count),
		Postings: ix.mem.postings, Table: ix.docs.memory()}
	for _, c := range slices.Concat(ix.numbers, ix.starts) {
		if c != nil {
			st.Columns += c.bytes
		}
	}
	for _, v := range ix.vectors {
		if v != nil {
			st.Vectors += v.memory()
		}
	}
	for _, s := range ix.shapes {
		if s != nil {
			st.Shapes += s.bytes + s.byDoc.bytes
		}
	}
	st.Blocks, st.Places, st.PlaceBits, st.KeyTable = ix.mem.blocks, ix.mem.positions, ix.mem.positionBits, ix.docs.byKey.bytes
	st.Words, st.Tags = ix.terms.bytes[kindWord]+ix.terms.bytes[kindStem], ix.terms.bytes[kindTag]
	st.Lists = ix.mem.used + ix.docs.keys.heap - st.Table - st.Columns - st.KeyTable - st.Words - st.Tags - st.Shapes
	return st
}

// Footprint returns the index's mapped off-heap bytes, whether in use or not, and its Go heap bytes.
func (ix *Index) Footprint() (mapped, heap int64) {
	mapped, heap = int64(len(ix.mem.pages))*offheap.Size, ix.Memory()-ix.mem.used
	if into := ix.compaction.target; into != nil {
		mapped, heap = mapped+int64(len(into.mem.pages))*offheap.Size, heap-into.mem.used
	}
	return mapped, heap
}

// First returns the keys of up to limit documents, in ID order.
func (ix *Index) First(limit int) (keys [][]byte) {
	for n := ix.docs.nextLive(0, ix.docs.next); n < ix.docs.next && len(keys) < limit; n = ix.docs.nextLive(n+1, ix.docs.next) {
		if ix.current(n) {
			keys = append(keys, bytes.Clone(ix.docs.key(n)))
		}
	}
	return keys
}
