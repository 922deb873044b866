package search

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// A word's posting list stores its frequency and positions in each document. Integers use
// exponential-Golomb coding; see bitWriter.putGolomb. A posting is
//
//	ID delta - 1 (omitted for the first document of a block), then either
//	0 and position - 1 in posBits bits (a single position that fits), or
//	the frequency and, for each position, its delta - 1
//
// A list without positions stores only frequency - 1 after the ID, and a list without frequencies only
// the ID. A block ends with a 1 bit as terminator, followed by zero padding.

// detail specifies what a posting stores besides the document ID.
type detail uint8

const (
	docsOnly detail = iota
	withFreqs
	withPositions
)

// codeParams holds a block's minimum bit widths for ID deltas and positions.
type codeParams struct{ gapBits, posBits uint8 }

const maxCodeBits = 15

// codeParamsFor chooses bit widths from the list's density (its number of postings up to ID doc) and
// the text length in words.
func codeParamsFor(postings, doc, words uint32) codeParams {
	gap := bits.Len32(doc/max(postings, 1)*7/10) - 1
	return codeParams{uint8(min(max(gap, 0), maxCodeBits)), uint8(min(bits.Len32(words-1), maxCodeBits))}
}

// posDeltaBits returns the exp-Golomb order for position deltas.
func (p codeParams) posDeltaBits() uint8 { return max(p.posBits, 2) - 2 }

// bitWriter appends a bit stream to data, least significant bit first.
type bitWriter struct {
	data    []byte
	pending uint64 // bits not yet flushed to data
	n       uint8  // number of pending bits; less than 32
}

// put appends the low n bits of v, where n <= 32. Higher bits of v must be zero.
func (w *bitWriter) put(v uint64, n uint8) {
	w.pending |= v << (w.n & 63)
	if w.n += n; w.n >= 32 {
		w.flush()
	}
}

func (w *bitWriter) flush() {
	w.data = binary.LittleEndian.AppendUint32(w.data, uint32(w.pending))
	w.pending >>= 32
	w.n -= 32
}

// putGolomb appends v as an exp-Golomb code of order k. Values below 2^k take k+1 bits, and each
// doubling adds two.
func (w *bitWriter) putGolomb(v uint32, k uint8) {
	x := uint64(v) + 1<<k
	extra := uint8(bits.Len64(x)) - 1 - k
	w.put(1<<extra, extra+1)
	w.put(x&(1<<(k+extra)-1), k+extra)
}

// putDetails appends a posting's frequency and positions, as far as d requires.
func (w *bitWriter) putDetails(d detail, p codeParams, freq int, positions []uint32) {
	switch {
	case d == docsOnly:
	case d == withFreqs:
		w.putGolomb(uint32(freq-1), 0)
	case len(positions) == 1 && positions[0]-1 < 1<<p.posBits:
		w.putGolomb(0, 0)
		w.put(uint64(positions[0]-1), p.posBits)
	default:
		w.putGolomb(uint32(len(positions)), 0)
		before := uint32(0)
		for _, at := range positions {
			w.putGolomb(at-before-1, p.posDeltaBits())
			before = at
		}
	}
}

// finish appends the terminator bit and returns the encoded bytes.
func (w *bitWriter) finish() []byte {
	w.put(1, 1)
	return binary.LittleEndian.AppendUint32(w.data, uint32(w.pending))[:len(w.data)+int(w.n+7)/8]
}

// encodedBitLen returns the number of bits before the terminator.
func encodedBitLen(data []byte) uint32 {
	return uint32(len(data)*8 + bits.Len8(data[len(data)-1]) - 9)
}

// lastByte returns the last byte of a list that has blocks.
func (m *arena) lastByte(l *postingList) byte {
	n := blockHeaderSize + int(m.block(l.last).used)
	return m.bytes(l.last, n)[n-1]
}

// appendPosting appends a posting for doc, which must be greater than every ID in the list. words is
// the length of the document's text. buf is a scratch buffer, which is returned for reuse.
func (m *arena) appendPosting(l *postingList, d detail, doc uint32, freq int, positions []uint32, words uint32, buf []byte) []byte {
	pos := uint32(0)
	if d == withPositions {
		pos = positions[0]
		m.positions += len(positions)
	}
	if l.docs == 0 && freq == 1 {
		l.last = pos
		m.countPosting(l, doc)
		return buf
	}
	if l.docs == 1 && l.first == 0 {
		before := [1]uint32{l.last}
		l.last = 0
		m.addBlock(l, l.lastDoc, codeParamsFor(1, doc, words))
		w := bitWriter{data: buf[:0]}
		m.addDetails(&w, l, d, 1, before[:])
		buf = w.finish()
		m.extendBlock(l, 0, buf)
	}
	w := bitWriter{data: buf[:0]}
	overwrite := 0
	if l.docs == 0 || m.lastBlockFull(l) {
		m.addBlock(l, doc, codeParamsFor(l.docs, doc, words))
	} else {
		b := m.block(l.last)
		last := m.lastByte(l)
		w.n = uint8(bits.Len8(last)) - 1
		w.pending = uint64(last) &^ (1 << w.n)
		w.putGolomb(doc-l.lastDoc-1, b.gapBits)
		overwrite = 1
	}
	m.addDetails(&w, l, d, freq, positions)
	buf = w.finish()
	m.extendBlock(l, overwrite, buf)
	m.countPosting(l, doc)
	return buf
}

// addDetails encodes a posting's frequency and positions with the last block's parameters, and updates
// the statistics.
func (m *arena) addDetails(w *bitWriter, l *postingList, d detail, freq int, positions []uint32) {
	before := 8*len(w.data) + int(w.n)
	if w.putDetails(d, m.block(l.last).codeParams, freq, positions); d == withPositions {
		m.positionBits += 8*len(w.data) + int(w.n) - before
	}
}

// subtractPositionStats removes the positions of r's current posting from the statistics.
func (m *arena) subtractPositionStats(r *postingReader) {
	if r.detail == withPositions {
		m.positions -= int(r.freq())
		m.positionBits -= int(r.at - r.detailsAt)
	}
}

// bitReader decodes the output of a bitWriter. The data must be followed by 8 readable bytes.
type bitReader struct {
	data *byte
	at   uint32 // bits read
}

// bitsAt returns at least 56 bits starting at the given bit offset, which must be within the data. It
// omits bounds checks because it is the hot path of searches.
func bitsAt(data *byte, at uint32) uint64 {
	eight := (*[8]byte)(unsafe.Add(unsafe.Pointer(data), at>>3))
	return binary.LittleEndian.Uint64(eight[:]) >> (at & 7)
}

// peek returns the next bits without consuming them.
func (r *bitReader) peek() uint64 { return bitsAt(r.data, r.at) }

// readGolomb decodes a value written by [bitWriter.putGolomb].
func (r *bitReader) readGolomb(k uint8) uint32 {
	extra := uint32(bits.TrailingZeros64(r.peek()))
	r.at += extra + 1
	n := (uint32(k) + extra) & 63
	v := r.peek()&(1<<n-1) + 1<<n - 1<<(k&63)
	r.at += n
	return uint32(v)
}

// postingReader iterates over a word's posting list. Any change to the index invalidates it.
type postingReader struct {
	blockCursor
	bitReader // reads the current block
	detail
	codeParams
	end       uint32 // length of the current block in bits
	detailsAt uint32 // bit offset of the current posting's frequency and positions
	inlinePos uint32 // word position if the list is a single inline posting
}

// readPostings returns a reader positioned at the first document.
func (m *arena) readPostings(l *postingList, d detail) postingReader {
	r := postingReader{blockCursor: m.newCursor(l), detail: d}
	if r.next != 0 {
		r.enter(r.advance())
	} else {
		r.inlinePos = l.last
	}
	return r
}

// enter positions the reader at the first document of a block.
func (r *postingReader) enter(ref uint32) {
	b := r.m.block(ref)
	n := int(b.used)
	data := r.m.bytes(ref, blockHeaderSize+n+8)[blockHeaderSize:]
	r.data, r.at, r.end = &data[0], 0, encodedBitLen(data[:n])
	r.doc, r.codeParams = b.first, b.codeParams
	r.detailsAt = 0
	r.skipDetails()
}

func (r *postingReader) skipDetails() {
	if r.detail == docsOnly {
		return
	}
	freq := r.readGolomb(0)
	switch {
	case r.detail == withFreqs:
	case freq == 0:
		r.at += uint32(r.posBits)
	default:
		at, k := r.at, uint32(r.posDeltaBits())
		for range freq { // each code's unary prefix gives its length
			at += 2*uint32(bits.TrailingZeros64(bitsAt(r.data, at))) + 1 + k
		}
		r.at = at
	}
}

// seek advances to the first ID >= n and returns it.
func (r *postingReader) seek(n uint32) uint32 {
	if r.doc >= n {
		return r.doc
	}
	if ref := r.skip(n); ref != 0 {
		r.enter(ref)
	}
	for r.doc < n {
		switch {
		case r.at < r.end:
			r.seekInBlock(n)
		case r.next != 0:
			r.enter(r.advance())
		default:
			r.doc = noDoc
		}
	}
	return r.doc
}

// maxFastExtraBits is the longest unary prefix for which an ID delta and the bit after it are decoded
// from a single load.
const maxFastExtraBits = 8

// seekInBlock advances to the first ID >= n, or to the last ID of the block.
func (r *postingReader) seekInBlock(n uint32) {
	doc, at, end, data := r.doc, r.at, r.end, r.data
	gap, shortDetailBits, noDetails := uint32(r.gapBits&15), uint32(1), uint64(0)
	switch r.detail {
	case withPositions:
		shortDetailBits += uint32(r.posBits)
	case docsOnly:
		shortDetailBits, noDetails = 0, 1
	}
	for doc < n && at < end {
		w := bitsAt(data, at)
		extra := uint32(bits.TrailingZeros64(w))
		if extra > maxFastExtraBits {
			r.at = at
			doc += r.readGolomb(r.gapBits) + 1
			at, w = r.at, r.peek()
		} else {
			size := gap + extra
			w >>= extra + 1
			doc += uint32(w)&(1<<size-1) + 1<<size - 1<<gap + 1
			w >>= size
			at += extra + 1 + size
		}
		r.detailsAt = at
		if (w|noDetails)&1 != 0 {
			at += shortDetailBits
			continue
		}
		r.at = at
		r.skipDetails()
		at = r.at
	}
	r.doc, r.at = doc, at
}

// freq returns the term frequency in the current document.
func (r *postingReader) freq() uint32 {
	if r.detail == docsOnly || r.data == nil {
		return 1
	}
	details := bitReader{r.data, r.detailsAt}
	freq := details.readGolomb(0)
	if r.detail == withFreqs {
		return freq + 1
	}
	return max(freq, 1)
}

// appendPositions appends the word's positions in the current document to dst.
func (r *postingReader) appendPositions(dst []uint32) []uint32 {
	switch {
	case r.detail != withPositions:
		return dst
	case r.data == nil:
		return append(dst, r.inlinePos)
	}
	details := bitReader{r.data, r.detailsAt}
	freq := details.readGolomb(0)
	if freq == 0 {
		return append(dst, uint32(details.peek()&(1<<(r.posBits&63)-1))+1)
	}
	at := uint32(0)
	for range freq {
		at += details.readGolomb(r.posDeltaBits()) + 1
		dst = append(dst, at)
	}
	return dst
}
