package search

import (
	"encoding/binary"
	"math"
	"unsafe"
)

// postingList is a sequence of postings sorted by document ID. The zero value is empty. A single
// posting is stored inline, without blocks, unless the word occurs more than once in the document.
type postingList struct {
	first, last uint32 // block references; for an inline posting, last is the word's position
	docs        uint32 // number of postings, including deleted documents until GC
	lastDoc     uint32 // ID of the last posting
}

// block is the header of a posting list block; the encoded postings follow it. Tag and numeric lists
// store each ID after the first as a varint delta. See postings.go for the format of word lists.
type block struct {
	next       uint32 // next block; in the last block, the previous block
	first      uint32 // first document ID
	used       uint16 // bytes used after the header
	codeParams        // word lists only
}

const (
	blockHeaderSize = int(unsafe.Sizeof(block{}))
	// blockSmall and blockLarge are the approximate sizes in bytes at which a new block is started.
	// Until then, a block is reallocated as it grows. Lists with more than largeListDocs postings use
	// large blocks.
	blockSmall, blockLarge = 256, 1024
	largeListDocs          = 4096
	noDoc                  = math.MaxUint32 // invalid ID that marks the end of a list
)

func (m *arena) block(ref uint32) *block { return (*block)(m.at(ref)) }

// nextBlock returns the block after ref, or 0 if ref is the last.
func (m *arena) nextBlock(l *postingList, ref uint32) uint32 {
	if ref == l.last {
		return 0
	}
	return m.block(ref).next
}

// appendDoc appends doc, which must be greater than every ID in the list.
func (m *arena) appendDoc(l *postingList, doc uint32) {
	if l.docs == 1 && l.first == 0 {
		m.addBlock(l, l.lastDoc, codeParams{})
	}
	if l.docs > 0 {
		if m.lastBlockFull(l) {
			m.addBlock(l, doc, codeParams{})
		} else {
			var buf [binary.MaxVarintLen64]byte
			m.extendBlock(l, 0, buf[:binary.PutUvarint(buf[:], uint64(doc-l.lastDoc))])
		}
	}
	m.countPosting(l, doc)
}

func (m *arena) countPosting(l *postingList, doc uint32) {
	l.lastDoc = doc
	l.docs++
	m.postings++
}

// lastBlockFull reports whether the last block has reached its target size.
func (m *arena) lastBlockFull(l *postingList) bool {
	size := blockSmall
	if l.docs > largeListDocs {
		size = blockLarge
	}
	return int(m.block(l.last).used) > size-blockHeaderSize-unitBytes
}

// addBlock appends a block whose first ID is doc.
func (m *arena) addBlock(l *postingList, doc uint32, p codeParams) {
	ref, _ := m.alloc(blockHeaderSize)
	m.blocks++
	*m.block(ref) = block{first: doc, codeParams: p}
	if l.first == 0 {
		l.first = ref
	} else {
		m.block(l.last).next, m.block(ref).next = ref, l.last
	}
	l.last = ref
}

// extendBlock appends data to the last block. overwrite is the number of existing trailing bytes that
// data replaces.
func (m *arena) extendBlock(l *postingList, overwrite int, data []byte) {
	b := m.block(l.last)
	oldSize := blockHeaderSize + int(b.used)
	from := oldSize - overwrite
	newSize := from + len(data)
	if size := allocSize(oldSize); newSize > size {
		to, _ := m.allocNoZero(newSize)
		copy(m.bytes(to, newSize), m.bytes(l.last, from))
		m.release(l.last, oldSize)
		if b = m.block(to); b.next == 0 {
			l.first = to
		} else {
			m.block(b.next).next = to
		}
		l.last = to
	}
	copy(m.bytes(l.last, newSize)[from:], data)
	b.used = uint16(newSize - blockHeaderSize)
}

// freeList frees a list's blocks and leaves it empty.
func (m *arena) freeList(l *postingList) {
	m.postings -= int(l.docs)
	for ref := l.first; ref != 0; {
		next := m.nextBlock(l, ref)
		m.release(ref, blockHeaderSize+int(m.block(ref).used))
		m.blocks--
		ref = next
	}
	*l = postingList{}
}

// blockCursor is a reader's position in a posting list's chain of blocks.
type blockCursor struct {
	m          *arena
	next, last uint32 // block references
	from       uint32 // first ID of the next block
	doc        uint32 // current ID, or noDoc at the end
}

func (m *arena) newCursor(l *postingList) blockCursor {
	w := blockCursor{m: m, last: l.last, doc: noDoc}
	if w.setNext(l.first); l.docs == 1 && l.first == 0 {
		w.doc = l.lastDoc
	}
	return w
}

func (w *blockCursor) setNext(next uint32) {
	if w.next = next; next != 0 {
		w.from = w.m.block(next).first
	}
}

// advance moves the cursor forward by one block and returns that block.
func (w *blockCursor) advance() (ref uint32) {
	if ref = w.next; ref == w.last {
		w.setNext(0)
	} else {
		w.setNext(w.m.block(ref).next)
	}
	return ref
}

// skip advances to the last block whose first ID is <= n and returns it. It returns 0 if no later block
// qualifies.
func (w *blockCursor) skip(n uint32) (ref uint32) {
	for w.next != 0 && w.from <= n {
		ref = w.advance()
	}
	return ref
}

// docReader iterates over a tag or numeric posting list. Any change to the index invalidates it.
type docReader struct {
	blockCursor
	data []byte // unread bytes of the current block
}

// readDocs returns a reader positioned at the first document.
func (m *arena) readDocs(l *postingList) docReader {
	r := docReader{blockCursor: m.newCursor(l)}
	if r.next != 0 {
		r.enter(r.advance())
	}
	return r
}

// enter positions the reader at the first document of a block.
func (r *docReader) enter(ref uint32) {
	b := r.m.block(ref)
	r.doc, r.data = b.first, r.m.bytes(ref, blockHeaderSize+int(b.used))[blockHeaderSize:]
}

// step decodes the next ID in the current block, which must not be exhausted.
func (r *docReader) step() {
	if b := r.data[0]; b < 0x80 {
		r.doc += uint32(b)
		r.data = r.data[1:]
		return
	}
	v, n := binary.Uvarint(r.data)
	r.doc += uint32(v)
	r.data = r.data[n:]
}

// seek advances to the first ID >= n and returns it.
func (r *docReader) seek(n uint32) uint32 {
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
			r.enter(r.advance())
		default:
			r.doc = noDoc
		}
	}
	return r.doc
}

// fill sets the bits of the list's IDs in [from, until). Bit 0 represents from, which must be a
// multiple of 64.
func (r *docReader) fill(bits []uint64, from, until uint32) {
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

// appendDocs appends IDs >= from to docs, up to its capacity, and advances past them.
func (r *docReader) appendDocs(docs []uint32, from uint32) []uint32 {
	for r.seek(from); r.doc != noDoc && len(docs) < cap(docs); r.seek(r.doc + 1) {
		docs, r.data = decodeShortDeltas(append(docs, r.doc), r.doc, r.data)
		r.doc = docs[len(docs)-1]
	}
	return docs
}

// decodeShortDeltas is a fast path for one- and two-byte deltas, by far the most common, that does not
// branch on their length. It appends the IDs after doc and returns the unread data.
func decodeShortDeltas(docs []uint32, doc uint32, data []byte) ([]uint32, []byte) {
	n := len(docs)
	docs = docs[:cap(docs)]
	for len(data) >= 8 && len(docs)-n >= 4 {
		word := binary.LittleEndian.Uint64(data)
		if word&(word>>8)&0x80808080808080 != 0 {
			break // a delta has three or more bytes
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
