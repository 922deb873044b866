package search

import (
	"reflect"
	"slices"
)

// Extend switches the index to a definition with additional fields. Existing documents have no values
// in those fields until they are reindexed. If the definition also changes an existing field, Extend
// empties the index and returns false.
func (ix *Index) Extend(d *Definition) (kept bool) {
	ix.StopCompaction()
	old := ix.Definition
	d.Synonyms = old.Synonyms
	if ix.Definition = d; !reflect.DeepEqual(old.Fields, d.Fields[:len(old.Fields)]) {
		ix.Reset()
		return false
	}
	ix.addFields()
	ix.extendedAt = ix.docs.next
	return true
}

// addFields allocates per-field state for newly defined fields.
func (ix *Index) addFields() {
	for i := len(ix.numbers); i < len(ix.Fields); i++ {
		ix.numbers, ix.vectors, ix.shapes = append(ix.numbers, nil), append(ix.vectors, nil), append(ix.shapes, nil)
		ix.parsed, ix.detachedVectors, ix.Failures.Field = append(ix.parsed, nil), append(ix.detachedVectors, nil), append(ix.Failures.Field, Failure{})
		ix.starts = append(ix.starts, nil)
		switch f := &ix.Fields[i]; f.Type {
		case Numeric, Geo:
			ix.numbers[i] = ix.newNumbers()
		case Vector:
			ix.vectors[i] = ix.newVectors(f)
		case GeoShape:
			ix.shapes[i] = ix.newShapes()
		}
	}
}

// UpToDate reports whether a document has been indexed since the last [Index.Extend].
func (ix *Index) UpToDate(key []byte) bool {
	n, _, ok := ix.docs.find(key)
	return ok && n >= ix.extendedAt
}

// Concerns reports whether any field in d.Fields[first:] affects how doc is indexed.
func (d *Definition) Concerns(doc *Document, first int) bool {
	for i := first; i < len(d.Fields); i++ {
		if v := &doc.Values[i]; v.There || v.Wrong != "" || d.Fields[i].IndexMissing {
			return true
		}
	}
	return false
}

// Uses reports whether the search result depends on a field with index >= first.
func (s *Search) Uses(first int) bool {
	uses := s.o.By >= first || s.q.nearest != nil && s.q.nearest.field >= first
	s.q.root.each(func(n *node) {
		fields := n.fields
		if len(n.children) == 0 && n.hasWords() {
			fields = s.plan.textFields(n)
		}
		uses = uses || slices.ContainsFunc(fields, func(i int) bool { return i >= first })
	})
	return uses
}

// FilterReads reports whether the FILTER expression refers to one of the fields by its alias. Adding
// such a field may change which documents belong to the index.
func (d *Definition) FilterReads(fields []Field) bool {
	return d.filter != nil && slices.ContainsFunc(fields, func(f Field) bool {
		return f.Name != f.Path && slices.Contains(d.filter.names, f.Name)
	})
}
