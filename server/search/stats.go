package search

import "bytes"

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
}

// Stats returns what there is now.
func (ix *Index) Stats() Stats {
	st := Stats{Documents: ix.docs.live, Versions: int(ix.docs.next), Dead: ix.docs.dead, Terms: int(ix.terms.byName.count),
		Postings: ix.mem.postings, Table: ix.docs.memory()}
	for _, c := range ix.numbers {
		if c != nil {
			st.Columns += c.bytes
		}
	}
	for _, v := range ix.vectors {
		if v != nil {
			st.Vectors += v.memory()
		}
	}
	st.Lists = ix.mem.used - st.Table - st.Columns
	return st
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
