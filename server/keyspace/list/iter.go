package list

import "github.com/vedette-ha/vedette/internal/encoding/listpack"

// At returns element i, which must exist.
func (l *List) At(i int) listpack.Element {
	var p path
	offset := l.seek(i, &p)
	n := p.node()
	if n.plain {
		return listpack.Element{Str: n.data}
	}
	var buf []byte
	lp := n.contents(&buf)
	return listpack.Get(lp, listpack.Seek(lp, offset))
}

// Iter iterates over a list, which must not be modified meanwhile. A returned element is valid until
// the iterator advances.
type Iter struct {
	list      *List
	data      []byte // contents of the current node
	buf       []byte // decompression buffer
	plain     bool
	at        int // offset in data; -1 when the node is exhausted
	index     int // list index at which to continue after this node
	backwards bool
}

// Iter returns an iterator that begins at index i.
func (l *List) Iter(i int, backwards bool) Iter {
	it := Iter{list: l, index: i, backwards: backwards, at: -1}
	return it
}

// Next returns the next element; false at the end.
func (it *Iter) Next() (e listpack.Element, ok bool) {
	if it.at < 0 && !it.loadNode() {
		return e, false
	}
	switch {
	case it.plain:
		e.Str, it.at = it.data, -1
	case it.backwards:
		e, it.at = listpack.Get(it.data, it.at), listpack.Prev(it.data, it.at)
	default:
		e, it.at = listpack.Step(it.data, it.at)
	}
	return e, true
}

// Rest consumes the remainder of the current node of a forward iterator. It returns a listpack and the
// starting offset, or a plain element. ok is false at the end of the list.
func (it *Iter) Rest() (data []byte, at int, plain, ok bool) {
	if it.at < 0 && !it.loadNode() {
		return nil, 0, false, false
	}
	at, it.at = it.at, -1
	return it.data, at, it.plain, true
}

// loadNode advances to the next node and reports whether there is one.
func (it *Iter) loadNode() bool {
	if it.index < 0 || it.index >= it.list.count {
		return false
	}
	var p path
	offset := it.list.seek(it.index, &p)
	n := p.node()
	it.data, it.plain, it.at = n.contents(&it.buf), n.plain, 0
	if !n.plain {
		it.at = listpack.Seek(it.data, offset)
	}
	if it.backwards {
		it.index -= offset + 1
	} else {
		it.index += n.count - offset
	}
	return true
}
