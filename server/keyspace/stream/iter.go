package stream

import "github.com/vedette-ha/vedette/internal/encoding/listpack"

// Iter iterates over a range of entries. It is valid until the stream is modified or its Packer reads
// another node.
type Iter struct {
	stream     *Stream
	packer     *Packer
	cur        cursor[node]
	from, to   ID
	backward   bool
	nodeLoaded bool

	lp    []byte // the current node
	first ID
	m     masterEntry
	entry // the current entry

	left  int // unread field-value pairs of the entry
	field int // offset of the next master entry field, with flagSameFields
	data  int // offset of the entry's next element
}

// Range returns an iterator over the entries with IDs in [from, to].
func (s *Stream) Range(p *Packer, from, to ID) Iter {
	it := Iter{stream: s, packer: p, from: from, to: to}
	it.cur = s.nodes.floor(from)
	if !it.cur.valid() {
		it.cur = s.nodes.first()
	}
	return it
}

// RevRange is like Range but iterates in descending order.
func (s *Stream) RevRange(p *Packer, from, to ID) Iter {
	return Iter{stream: s, packer: p, from: from, to: to, backward: true, cur: s.nodes.floor(to)}
}

// ID returns the id of the current entry.
func (it *Iter) ID() ID { return it.id }

// Pairs returns how many pairs of fields and values the current entry has.
func (it *Iter) Pairs() int { return it.pairs }

// Next goes to the next entry and reports whether there is one.
func (it *Iter) Next() bool {
	for it.cur.valid() {
		at := it.step()
		for ; at >= 0; at = it.step() {
			it.entry = entryAt(it.lp, &it.m, it.first, at)
			it.left, it.field, it.data = it.pairs, it.m.fieldsAt, it.dataAt
			if !it.backward && it.to.Less(it.id) || it.backward && it.id.Less(it.from) {
				it.cur.depth = -1
				return false
			}
			if !it.deleted() && !it.id.Less(it.from) && !it.to.Less(it.id) {
				return true
			}
		}
		it.nodeLoaded = false
		if it.backward {
			it.cur.prev()
		} else {
			it.cur.next()
		}
	}
	return false
}

// step returns the offset of the next entry in the current node, or -1.
func (it *Iter) step() int {
	switch {
	case !it.nodeLoaded:
		it.lp, it.first = it.packer.read(it.cur.val()), it.cur.id()
		it.m = masterOf(it.lp)
		it.nodeLoaded = true
		if it.backward {
			return prevEntry(it.lp, len(it.lp)-1)
		}
		return it.stream.scanStart(it.lp, &it.m, it.first)
	case it.backward:
		return prevEntry(it.lp, it.at)
	}
	elements := it.left
	if !it.sameFields() {
		elements *= 2
	}
	return skip(it.lp, it.data, elements+1)
}

// Pair returns the next field and value of the current entry. It may be called Pairs() times.
func (it *Iter) Pair() (field, value listpack.Element) {
	it.left--
	if it.sameFields() {
		field = listpack.Get(it.lp, it.field)
		it.field = listpack.Next(it.lp, it.field)
	} else {
		field = listpack.Get(it.lp, it.data)
		it.data = listpack.Next(it.lp, it.data)
	}
	value = listpack.Get(it.lp, it.data)
	it.data = listpack.Next(it.lp, it.data)
	return field, value
}
