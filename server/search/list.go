package search

import (
	"encoding/binary"
	"math"
	"unsafe"
)

// list is a run of postings, in the order of the documents' numbers. The zero list is empty. One that has a
// single document has no blocks, unless there is more to say of it.
type list struct {
	first, last uint32 // blocks. Without any, last is the place of a word in the only document
	docs        uint32 // postings, those of dead documents included
	latest      uint32 // document of the last one
}

// block is the head of a piece of a list; what follows the first document comes behind it. In the list of a tag or
// of a range of numbers, this is the difference of each document to the one before, as a varint. Those
// of words have more: see mentions.go.
type block struct {
	next  uint32 // of the last block: the one before
	first uint32 // document
	used  uint16 // bytes behind the head
	pace         // of a word
}

const (
	blockHead = int(unsafe.Sizeof(block{}))
	// blockSmall and blockLarge are about how many bytes a block has when another one begins. Until then it is
	// moved whenever it outgrows its memory. Lists with more documents than manyDocs have large blocks.
	blockSmall, blockLarge = 256, 1024
	manyDocs               = 4096
	none                   = math.MaxUint32 // no document: past the last
)

func (m *memory) block(ref uint32) *block { return (*block)(m.at(ref)) }

// following returns the block behind another one; 0: there is none.
func (m *memory) following(l *list, ref uint32) uint32 {
	if ref == l.last {
		return 0
	}
	return m.block(ref).next
}

// post adds a document, younger than all in the list.
func (m *memory) post(l *list, doc uint32) {
	if l.docs == 1 && l.first == 0 {
		m.begin(l, l.latest, pace{})
	}
	if l.docs > 0 {
		if m.full(l) {
			m.begin(l, doc, pace{})
		} else {
			var buf [binary.MaxVarintLen64]byte
			m.extend(l, 0, buf[:binary.PutUvarint(buf[:], uint64(doc-l.latest))])
		}
	}
	m.count(l, doc)
}

func (m *memory) count(l *list, doc uint32) {
	l.latest = doc
	l.docs++
	m.postings++
}

// full reports whether the last block is large enough.
func (m *memory) full(l *list) bool {
	size := blockSmall
	if l.docs > manyDocs {
		size = blockLarge
	}
	return int(m.block(l.last).used) > size-blockHead-unitBytes
}

// begin adds a block for doc and those that follow.
func (m *memory) begin(l *list, doc uint32, p pace) {
	ref, _ := m.take(blockHead)
	m.blocks++
	*m.block(ref) = block{first: doc, pace: p}
	if l.first == 0 {
		l.first = ref
	} else {
		m.block(l.last).next, m.block(ref).next = ref, l.last
	}
	l.last = ref
}

// extend appends data to the last block, in the place of some bytes at its end.
func (m *memory) extend(l *list, instead int, data []byte) {
	b := m.block(l.last)
	had := blockHead + int(b.used)
	from := had - instead
	need := from + len(data)
	if size := sizeOf(had); need > size {
		to, _ := m.takeDirty(need)
		copy(m.bytes(to, need), m.bytes(l.last, from))
		m.give(l.last, had)
		if b = m.block(to); b.next == 0 {
			l.first = to
		} else {
			m.block(b.next).next = to
		}
		l.last = to
	}
	copy(m.bytes(l.last, need)[from:], data)
	b.used = uint16(need - blockHead)
}

// drop gives the memory of a list back, which is empty then.
func (m *memory) drop(l *list) {
	m.postings -= int(l.docs)
	for ref := l.first; ref != 0; {
		next := m.following(l, ref)
		m.give(ref, blockHead+int(m.block(ref).used))
		m.blocks--
		ref = next
	}
	*l = list{}
}

// walk is where a reader stands in the blocks of a list.
type walk struct {
	m          *memory
	next, last uint32 // blocks
	from       uint32 // first document of next
	doc        uint32 // none at the end
}

func (m *memory) walk(l *list) walk {
	w := walk{m: m, last: l.last, doc: none}
	if w.lead(l.first); l.docs == 1 && l.first == 0 {
		w.doc = l.latest
	}
	return w
}

func (w *walk) lead(next uint32) {
	if w.next = next; next != 0 {
		w.from = w.m.block(next).first
	}
}

// pass goes behind the next block, and returns it.
func (w *walk) pass() (ref uint32) {
	if ref = w.next; ref == w.last {
		w.lead(0)
	} else {
		w.lead(w.m.block(ref).next)
	}
	return ref
}

// skip goes behind the last block that begins before document n or with it, and returns it; 0: n is not in a later
// block than the present one.
func (w *walk) skip(n uint32) (ref uint32) {
	for w.next != 0 && w.from <= n {
		ref = w.pass()
	}
	return ref
}

// reader walks the list of a tag or a range. It is good as long as the index does not change.
type reader struct {
	walk
	data []byte // of this block, not yet read
}

// read returns a reader that stands at the first document.
func (m *memory) read(l *list) reader {
	r := reader{walk: m.walk(l)}
	if r.next != 0 {
		r.enter(r.pass())
	}
	return r
}

// enter goes to the first document of a block.
func (r *reader) enter(ref uint32) {
	b := r.m.block(ref)
	r.doc, r.data = b.first, r.m.bytes(ref, blockHead+int(b.used))[blockHead:]
}

// step goes to the next document of the block, which has one.
func (r *reader) step() {
	if b := r.data[0]; b < 0x80 {
		r.doc += uint32(b)
		r.data = r.data[1:]
		return
	}
	v, n := binary.Uvarint(r.data)
	r.doc += uint32(v)
	r.data = r.data[n:]
}

// seek goes to the first document from n on, and returns it.
func (r *reader) seek(n uint32) uint32 {
	if r.doc >= n {
		return r.doc
	}
	if ref := r.skip(n); ref != 0 {
		r.enter(ref)
	}
	for r.doc < n {
		switch {
		case len(r.data) > 0:
			r.step()
		case r.next != 0:
			r.enter(r.pass())
		default:
			r.doc = none
		}
	}
	return r.doc
}

// fill sets the bits of the documents from from on and below until. from is a multiple of 64, and that of the
// first bit.
func (r *reader) fill(bits []uint64, from, until uint32) {
	for r.seek(from); r.doc < until; r.seek(r.doc + 1) {
		doc, data := r.doc, r.data
		for {
			bits[(doc-from)>>6] |= 1 << (doc & 63)
			if len(data) == 0 {
				break
			}
			d := uint32(data[0])
			if data = data[1:]; d >= 0x80 {
				long, n := binary.Uvarint(r.data[len(r.data)-len(data)-1:])
				d, data = uint32(long), data[n-1:]
			}
			if doc += d; doc >= until {
				r.doc, r.data = doc, data
				return
			}
		}
		r.doc, r.data = doc, nil
	}
}

// take appends the documents from from on to docs, as far as there is room, and goes behind them.
func (r *reader) take(docs []uint32, from uint32) []uint32 {
	for r.seek(from); r.doc != none && len(docs) < cap(docs); r.seek(r.doc + 1) {
		docs, r.data = takeShort(append(docs, r.doc), r.doc, r.data)
		r.doc = docs[len(docs)-1]
	}
	return docs
}

// takeShort appends the documents behind doc, as long as their differences take one byte or two, which they do
// nearly always, and returns the data behind them. There are no branches that depend on which of the two it is.
func takeShort(docs []uint32, doc uint32, data []byte) ([]uint32, []byte) {
	n := len(docs)
	docs = docs[:cap(docs)]
	for len(data) >= 8 && len(docs)-n >= 4 {
		word := binary.LittleEndian.Uint64(data)
		if word&(word>>8)&0x80808080808080 != 0 {
			break // one has three bytes, or more
		}
		four, used := docs[n:n+4], uint64(0)
		for i := range four {
			long := word >> 7 & 1
			doc += uint32(word&0x7f | word>>1&0x3f80&-long)
			four[i] = doc
			word >>= 8 + 8*long&15
			used += 1 + long
		}
		data, n = data[used:], n+4
	}
	return docs[:n], data
}
