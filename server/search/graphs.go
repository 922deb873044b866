package search

import "iter"

// Put only stores vectors. [Index.Link] later inserts them into the field's HNSW graph, which is much
// slower. Results stay complete in the meantime, because searches scan unlinked vectors by brute force.

// Unlinked reports whether [Index.Link] has pending HNSW graph updates to apply.
func (ix *Index) Unlinked() bool {
	for _, v := range ix.vectors {
		if v != nil && (v.Unlinked() > 0 || len(v.dead) > 0 || v.Restoring()) {
			return true
		}
	}
	return false
}

// Link applies pending graph insertions and deletions until more returns false. It performs at least
// one step per field.
func (ix *Index) Link(more func() bool) {
	for _, v := range ix.vectors {
		if v != nil && v.purge(more) {
			v.Link(more)
		}
	}
}

// SaveGraph returns a snapshot of a field's graph as chunks for [Index.LoadGraph], or nil if the field
// has no graph. The sequence may be read on another goroutine.
func (ix *Index) SaveGraph(field int) iter.Seq[[]byte] {
	if v := ix.vectors[field]; v != nil && !v.Options().Flat {
		return v.SaveGraph()
	}
	return nil
}

// LoadGraph buffers the next chunk of a field's saved graph. [Index.Link] applies the graph and must
// not be called until all documents are indexed.
func (ix *Index) LoadGraph(field int, chunk []byte) {
	if v := ix.vectors[field]; v != nil {
		v.LoadGraph(chunk)
	}
}

// Restoring reports whether an HNSW graph from [Index.LoadGraph] has not been applied yet.
func (ix *Index) Restoring() bool {
	for _, v := range ix.vectors {
		if v != nil && v.Restoring() {
			return true
		}
	}
	return false
}

// keepLoadedGraphs carries loaded but unapplied graphs over an index reset.
func (ix *Index) keepLoadedGraphs(old []*vectorField) {
	for i, v := range old {
		if v != nil && v.Restoring() {
			for chunk := range v.SaveGraph() {
				ix.LoadGraph(i, chunk)
			}
		}
	}
}
