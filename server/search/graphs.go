package search

import "iter"

// Put only stores vectors. They enter the graph of their field in [Index.Link], which takes far longer.
// Results are complete meanwhile, since a search compares the unlinked vectors with its query.

// Unlinked reports whether there is work for [Index.Link].
func (ix *Index) Unlinked() bool {
	for _, v := range ix.vectors {
		if v != nil && (v.Unlinked() > 0 || len(v.dead) > 0 || v.Restoring()) {
			return true
		}
	}
	return false
}

// Link brings the graphs up to date until more returns false. It does one step for each field in any case.
func (ix *Index) Link(more func() bool) {
	for _, v := range ix.vectors {
		if v != nil && v.purge(more) {
			v.Link(more)
		}
	}
}

// SaveGraph returns the graph of a field as it is now, in chunks for [Index.LoadGraph]; nil if it has none.
// The sequence may be read on another goroutine.
func (ix *Index) SaveGraph(field int) iter.Seq[[]byte] {
	if v := ix.vectors[field]; v != nil && !v.Options().Flat {
		return v.SaveGraph()
	}
	return nil
}

// LoadGraph takes the next chunk of a field's saved graph. [Index.Link] applies it, and is not to be
// called before all documents have been put.
func (ix *Index) LoadGraph(field int, chunk []byte) {
	if v := ix.vectors[field]; v != nil {
		v.LoadGraph(chunk)
	}
}

// Restoring reports whether a loaded graph has not been applied yet.
func (ix *Index) Restoring() bool {
	for _, v := range ix.vectors {
		if v != nil && v.Restoring() {
			return true
		}
	}
	return false
}

// keepLoadedGraphs takes over the graphs that were loaded into the fields of an index that is reset.
func (ix *Index) keepLoadedGraphs(old []*vectors) {
	for i, v := range old {
		if v != nil && v.Restoring() {
			for chunk := range v.SaveGraph() {
				ix.LoadGraph(i, chunk)
			}
		}
	}
}
