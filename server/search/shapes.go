package search

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/server/search/shape"
)

// shapeStore stores the values of a GEOSHAPE field as length-prefixed byte strings.
type shapeStore struct {
	byDoc   *numericIndex // document ID → arena reference of its shape
	bytes   int64         // total size of the shapes
	pending []byte        // encoded shape of the document being indexed
}

func (ix *Index) newShapes() *shapeStore { return &shapeStore{byDoc: ix.newNumbers()} }

// parse validates and encodes a document's shape before the index is modified.
func (s *shapeStore) parse(f *Field, v *Value) error {
	s.pending = s.pending[:0]
	if len(v.Texts) == 0 {
		return nil
	}
	if len(v.Texts) > 1 {
		return fmt.Errorf("More than one shape in the field %s", f.Name)
	}
	parsed, err := shape.Parse(string(v.Texts[0]), f.Flat)
	if err != nil {
		return fmt.Errorf("Invalid shape: %w", err)
	}
	s.pending = parsed.AppendTo(s.pending)
	return nil
}

// set stores the pending shape for document n.
func (s *shapeStore) set(n uint32) {
	if len(s.pending) == 0 {
		return
	}
	ref, size := s.byDoc.mem.alloc(4 + len(s.pending))
	s.bytes += int64(size)
	b := s.byDoc.mem.bytes(ref, 4+len(s.pending))
	binary.LittleEndian.PutUint32(b, uint32(len(s.pending)))
	copy(b[4:], s.pending)
	s.byDoc.store(n, float64(ref))
}

// get returns the encoded shape of document n, or nil if it has none.
func (s *shapeStore) get(n uint32) []byte {
	v := s.byDoc.get(n)
	if v != v {
		return nil
	}
	size := int(binary.LittleEndian.Uint32(s.byDoc.mem.bytes(uint32(v), 4)))
	return s.byDoc.mem.bytes(uint32(v), 4+size)[4:]
}

// drop frees the shape of a removed document.
func (s *shapeStore) drop(n uint32) {
	if b := s.get(n); b != nil {
		s.byDoc.mem.release(uint32(s.byDoc.get(n)), 4+len(b))
		s.bytes -= int64(allocSize(4 + len(b)))
		s.byDoc.clearValue(n)
	}
}

// compareShapes builds the bitmap of documents that satisfy n's spatial relation, using a full scan.
func (p *plan) compareShapes(n *node) (done bool) {
	m, s := p.docSetOf(n), p.ix.shapes[n.fields[0]]
	for m.doc = p.ix.docs.nextLive(m.doc, p.until); m.doc < p.until; m.doc = p.ix.docs.nextLive(m.doc+1, p.until) {
		b := s.get(m.doc)
		if !p.spend(1 + n.shape.Effort(b)/64) {
			return false
		}
		if b == nil || !n.relation.Holds(b, n.shape) {
			continue
		}
		n.size++
		m.bits[m.doc>>6] |= 1 << (m.doc & 63)
	}
	m.done = true
	return true
}

// shapePredicate parses WITHIN, CONTAINS, INTERSECTS or DISJOINT followed by $shape.
func (p *parser) shapePredicate(n *node) {
	from := p.pos
	name := strings.ToUpper(p.bareToken())
	for n.relation = shape.Within; n.relation.String() != name; n.relation++ {
		if n.relation == shape.Disjoint {
			p.pos = from
			p.fail("Expecting WITHIN, CONTAINS, INTERSECTS or DISJOINT")
		}
	}
	if p.peekInBrackets() != '$' {
		p.fail("Expecting a shape as parameter")
	}
	from = p.pos
	var err error
	if n.shape, err = shape.Parse(string(p.param()), p.ix.Fields[n.fields[0]].Flat); err != nil {
		p.pos = from
		p.fail(err.Error())
	}
}
