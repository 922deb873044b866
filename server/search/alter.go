package search

import (
	"reflect"
	"slices"
)

// Extend gives the index a definition with more fields. Its documents stay, and have no values in the new
// fields until they are put again. It returns false, and leaves an empty index, if the definition also changes
// an existing field.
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

// addFields allocates the state of the fields that have none yet.
func (ix *Index) addFields() {
	for i := len(ix.numbers); i < len(ix.Fields); i++ {
		ix.numbers, ix.vectors, ix.shapes = append(ix.numbers, nil), append(ix.vectors, nil), append(ix.shapes, nil)
		ix.parsed, ix.loose, ix.Failures.Field = append(ix.parsed, nil), append(ix.loose, nil), append(ix.Failures.Field, Failure{})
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

// UpToDate reports whether a document has been put since the last [Index.Extend].
func (ix *Index) UpToDate(key []byte) bool {
	n, _, there := ix.docs.find(key)
	return there && n >= ix.extendedAt
}

// Concerns reports whether the fields from number first on would index anything of a document.
func (d *Definition) Concerns(doc *Document, first int) bool {
	for i := first; i < len(d.Fields); i++ {
		if v := &doc.Values[i]; v.There || v.Wrong != "" || d.Fields[i].IndexMissing {
			return true
		}
	}
	return false
}

// Uses reports whether the result of a search depends on a field from number first on.
func (s *Search) Uses(first int) bool {
	uses := s.o.By >= first || s.q.nearest != nil && s.q.nearest.field >= first
	s.q.root.each(func(n *node) {
		fields := n.fields
		if len(n.kids) == 0 && n.hasWords() {
			fields = s.plan.textFields(n)
		}
		uses = uses || slices.ContainsFunc(fields, func(i int) bool { return i >= first })
	})
	return uses
}

// FilterReads reports whether FILTER refers to one of these fields by a name that is not its path. Adding it
// may change which documents belong to the index.
func (d *Definition) FilterReads(fields []Field) bool {
	return d.filter != nil && slices.ContainsFunc(fields, func(f Field) bool {
		return f.Name != f.Path && slices.Contains(d.filter.names, f.Name)
	})
}
