package search

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/platform/offheap"
)

// Stats describe an index. Sizes are in bytes.
type Stats struct {
	Documents int // alive
	Versions  int // that there ever were
	Dead      int // versions that lists may still have
	Terms     int
	Postings  int
	Lists     int64
	Table     int64 // of documents
	Columns   int64 // of numbers
	Vectors   int64

	Blocks, Places int   // of lists; positions of words in them
	PlaceBits      int   // the part of Lists that has positions, in bits
	KeyTable       int64 // from keys to documents
	Words, Tags    int64 // the terms without their lists
	Shapes         int64
}

// Stats returns what there is now.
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
			st.Shapes += s.bytes + s.of.bytes
		}
	}
	st.Blocks, st.Places, st.PlaceBits, st.KeyTable = ix.mem.blocks, ix.mem.places, ix.mem.placeBits, ix.docs.byKey.bytes
	st.Words, st.Tags = ix.terms.bytes[word]+ix.terms.bytes[stem], ix.terms.bytes[tag]
	st.Lists = ix.mem.used + ix.docs.keys.heap - st.Table - st.Columns - st.KeyTable - st.Words - st.Tags - st.Shapes
	return st
}

// Footprint returns the bytes that the index has mapped outside the Go heap, used or not, and those on it.
func (ix *Index) Footprint() (mapped, heap int64) {
	mapped, heap = int64(len(ix.mem.pages))*offheap.Size, ix.Memory()-ix.mem.used
	if into := ix.compaction.into; into != nil {
		mapped, heap = mapped+int64(len(into.mem.pages))*offheap.Size, heap-into.mem.used
	}
	return mapped, heap
}

// First returns the keys of some documents, most at most.
func (ix *Index) First(most int) (keys [][]byte) {
	for n := ix.docs.after(0, ix.docs.next); n < ix.docs.next && len(keys) < most; n = ix.docs.after(n+1, ix.docs.next) {
		if ix.current(n) {
			keys = append(keys, bytes.Clone(ix.docs.key(n)))
		}
	}
	return keys
}
