package search

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/server/search/shape"
)

// shapes are the values of a GEOSHAPE field. Each is a run of bytes behind its length.
type shapes struct {
	of    *numbers // document → its shape
	bytes int64    // of all shapes
	next  []byte   // of the document that is being put
}

func (ix *Index) newShapes() *shapes { return &shapes{of: ix.newNumbers()} }

// parse reads the shape of a document, before the index is changed.
func (s *shapes) parse(f *Field, v *Value) error {
	s.next = s.next[:0]
	if len(v.Texts) == 0 {
		return nil
	}
	if len(v.Texts) > 1 {
		return fmt.Errorf("More than one shape in the field %s", f.Name)
	}
	one, err := shape.Parse(string(v.Texts[0]), f.Flat)
	if err != nil {
		return fmt.Errorf("Invalid shape: %w", err)
	}
	s.next = one.AppendTo(s.next)
	return nil
}

// set gives a document the shape that parse has read.
func (s *shapes) set(n uint32) {
	if len(s.next) == 0 {
		return
	}
	ref, size := s.of.mem.take(4 + len(s.next))
	s.bytes += int64(size)
	b := s.of.mem.bytes(ref, 4+len(s.next))
	binary.LittleEndian.PutUint32(b, uint32(len(s.next)))
	copy(b[4:], s.next)
	s.of.store(n, float64(ref))
}

// get returns the shape of a document; nil: it has none.
func (s *shapes) get(n uint32) []byte {
	v := s.of.get(n)
	if v != v {
		return nil
	}
	size := int(binary.LittleEndian.Uint32(s.of.mem.bytes(uint32(v), 4)))
	return s.of.mem.bytes(uint32(v), 4+size)[4:]
}

// drop forgets the shape of a document that dies.
func (s *shapes) drop(n uint32) {
	if b := s.get(n); b != nil {
		s.of.mem.give(uint32(s.of.get(n)), 4+len(b))
		s.bytes -= int64(sizeOf(4 + len(b)))
		s.of.forget(n)
	}
}

// compareShapes marks the documents whose shapes lie as a part of the query says. Each one is looked at.
func (p *plan) compareShapes(n *node) (done bool) {
	m, s := p.marksOf(n), p.ix.shapes[n.fields[0]]
	for m.doc = p.ix.docs.after(m.doc, p.until); m.doc < p.until; m.doc = p.ix.docs.after(m.doc+1, p.until) {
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

// area reads WITHIN, CONTAINS, INTERSECTS or DISJOINT, and $shape.
func (p *parser) area(n *node) {
	from := p.at
	name := strings.ToUpper(p.bare())
	for n.relation = shape.Within; n.relation.String() != name; n.relation++ {
		if n.relation == shape.Disjoint {
			p.at = from
			p.fail("Expecting WITHIN, CONTAINS, INTERSECTS or DISJOINT")
		}
	}
	if p.peekIn() != '$' {
		p.fail("Expecting a shape as parameter")
	}
	from = p.at
	var err error
	if n.shape, err = shape.Parse(string(p.param()), p.ix.Fields[n.fields[0]].Flat); err != nil {
		p.at = from
		p.fail(err.Error())
	}
}
