package search

import (
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// The list of a word tells of each document how often and where the word stands in it. Its numbers take as many bits as
// they need: see bitWriter.number. A posting is
//
//	difference to the document before, less one   (not of the first document of a block)
//	0, and the place, less one, in the bits that pace has for it; or, if there are several, or it does not fit:
//	frequency, and the places, each as the difference to the one before, less one
//
// Without places there is only the frequency, less one; and without frequencies not even that. Behind the last posting
// of a block is a bit that is set, and then none.

// detail is what a list tells of a document.
type detail uint8

const (
	bare detail = iota // nothing
	often
	placed
)

// pace is how many bits the numbers of a block have at least.
type pace struct{ gap, place uint8 }

const paceMost = 15

// paceFor suits a list that has this number of postings at document doc, and texts of this number of words.
func paceFor(postings, doc, words uint32) pace {
	gap := bits.Len32(doc/max(postings, 1)*7/10) - 1
	return pace{uint8(min(max(gap, 0), paceMost)), uint8(min(bits.Len32(words-1), paceMost))}
}

// among is how many bits a place has at least if the document has several.
func (p pace) among() uint8 { return max(p.place, 2) - 2 }

// bitWriter appends numbers of some bits each to data.
type bitWriter struct {
	data []byte
	rest uint64 // bits that are not yet in data
	n    uint8  // how many: fewer than 32
}

// put appends the lowest bits of v, up to 32. The others must not be set.
func (w *bitWriter) put(v uint64, n uint8) {
	w.rest |= v << (w.n & 63)
	if w.n += n; w.n >= 32 {
		w.flush()
	}
}

func (w *bitWriter) flush() {
	w.data = binary.LittleEndian.AppendUint32(w.data, uint32(w.rest))
	w.rest >>= 32
	w.n -= 32
}

// number appends v, with a least number of bits: small numbers take one more, and larger ones two more for each
// power of two.
func (w *bitWriter) number(v uint32, least uint8) {
	x := uint64(v) + 1<<least
	more := uint8(bits.Len64(x)) - 1 - least
	w.put(1<<more, more+1)
	w.put(x&(1<<(least+more)-1), least+more)
}

// details appends what a posting says of its document.
func (w *bitWriter) details(d detail, p pace, freq int, places []uint32) {
	switch {
	case d == bare:
	case d == often:
		w.number(uint32(freq-1), 0)
	case len(places) == 1 && places[0]-1 < 1<<p.place:
		w.number(0, 0)
		w.put(uint64(places[0]-1), p.place)
	default:
		w.number(uint32(len(places)), 0)
		before := uint32(0)
		for _, at := range places {
			w.number(at-before-1, p.among())
			before = at
		}
	}
}

// end appends the mark behind the last posting.
func (w *bitWriter) end() []byte {
	w.put(1, 1)
	return binary.LittleEndian.AppendUint32(w.data, uint32(w.rest))[:len(w.data)+int(w.n+7)/8]
}

// endOf returns how many bits there are before the mark at the end.
func endOf(data []byte) uint32 {
	return uint32(len(data)*8 + bits.Len8(data[len(data)-1]) - 9)
}

// lastByte returns the last byte of a list that has blocks.
func (m *memory) lastByte(l *list) byte {
	n := blockHead + int(m.block(l.last).used)
	return m.bytes(l.last, n)[n-1]
}

// mention adds a document, younger than all in the list, that has a word freq times, and in which places if d says so.
// words is the length of its text. It uses buf.
func (m *memory) mention(l *list, d detail, doc uint32, freq int, places []uint32, words uint32, buf []byte) []byte {
	place := uint32(0)
	if d == placed {
		place = places[0]
		m.places += len(places)
	}
	if l.docs == 0 && freq == 1 {
		l.last = place
		m.count(l, doc)
		return buf
	}
	if l.docs == 1 && l.first == 0 {
		before := [1]uint32{l.last}
		l.last = 0
		m.begin(l, l.latest, paceFor(1, doc, words))
		w := bitWriter{data: buf[:0]}
		m.addDetails(&w, l, d, 1, before[:])
		buf = w.end()
		m.extend(l, 0, buf)
	}
	w := bitWriter{data: buf[:0]}
	instead := 0
	if l.docs == 0 || m.full(l) {
		m.begin(l, doc, paceFor(l.docs, doc, words))
	} else {
		b := m.block(l.last)
		last := m.lastByte(l)
		w.n = uint8(bits.Len8(last)) - 1
		w.rest = uint64(last) &^ (1 << w.n)
		w.number(doc-l.latest-1, b.gap)
		instead = 1
	}
	m.addDetails(&w, l, d, freq, places)
	buf = w.end()
	m.extend(l, instead, buf)
	m.count(l, doc)
	return buf
}

// addDetails writes the details of a posting for the last block of a list.
func (m *memory) addDetails(w *bitWriter, l *list, d detail, freq int, places []uint32) {
	before := 8*len(w.data) + int(w.n)
	if w.details(d, m.block(l.last).pace, freq, places); d == placed {
		m.placeBits += 8*len(w.data) + int(w.n) - before
	}
}

// forgetPlaces takes the positions of the posting at which r stands out of the statistics.
func (m *memory) forgetPlaces(r *mentions) {
	if r.detail == placed {
		m.places -= int(r.freq())
		m.placeBits -= int(r.at - r.said)
	}
}

// bitReader reads what a bitWriter has written. Eight more bytes follow.
type bitReader struct {
	data *byte
	at   uint32 // bits read
}

// bitsAt returns at least 56 of the bits from at on, which must be within the data. It is what the time of a search
// goes into, so nothing is checked here.
func bitsAt(data *byte, at uint32) uint64 {
	eight := (*[8]byte)(unsafe.Add(unsafe.Pointer(data), at>>3))
	return binary.LittleEndian.Uint64(eight[:]) >> (at & 7)
}

// peek returns the bits that come next.
func (r *bitReader) peek() uint64 { return bitsAt(r.data, r.at) }

// number reads what [bitWriter.number] has written.
func (r *bitReader) number(least uint8) uint32 {
	more := uint32(bits.TrailingZeros64(r.peek()))
	r.at += more + 1
	n := (uint32(least) + more) & 63
	v := r.peek()&(1<<n-1) + 1<<n - 1<<(least&63)
	r.at += n
	return uint32(v)
}

// mentions walks the list of a word. It is good as long as the index does not change.
type mentions struct {
	walk
	bitReader // of this block
	detail
	pace
	end  uint32 // bits of this block
	said uint32 // bit at which it says more of the document
	only uint32 // place in the document of a list without blocks
}

// mentions returns a reader that stands at the first document.
func (m *memory) mentions(l *list, d detail) mentions {
	r := mentions{walk: m.walk(l), detail: d}
	if r.next != 0 {
		r.enter(r.pass())
	} else {
		r.only = l.last
	}
	return r
}

// enter goes to the first document of a block.
func (r *mentions) enter(ref uint32) {
	b := r.m.block(ref)
	n := int(b.used)
	data := r.m.bytes(ref, blockHead+n+8)[blockHead:]
	r.data, r.at, r.end = &data[0], 0, endOf(data[:n])
	r.doc, r.pace = b.first, b.pace
	r.said = 0
	r.skipDetails()
}

func (r *mentions) skipDetails() {
	if r.detail == bare {
		return
	}
	freq := r.number(0)
	switch {
	case r.detail == often:
	case freq == 0:
		r.at += uint32(r.place)
	default:
		at, least := r.at, uint32(r.among())
		for range freq { // numbers have as many bits as their beginning tells
			at += 2*uint32(bits.TrailingZeros64(bitsAt(r.data, at))) + 1 + least
		}
		r.at = at
	}
}

// seek goes to the first document from n on, and returns it.
func (r *mentions) seek(n uint32) uint32 {
	if r.doc >= n {
		return r.doc
	}
	if ref := r.skip(n); ref != 0 {
		r.enter(ref)
	}
	for r.doc < n {
		switch {
		case r.at < r.end:
			r.follow(n)
		case r.next != 0:
			r.enter(r.pass())
		default:
			r.doc = none
		}
	}
	return r.doc
}

// moreMost is how many bits numbers may have beyond the least to be read at once, with what follows.
const moreMost = 8

// follow goes to the first document from n on, or to the last of the block.
func (r *mentions) follow(n uint32) {
	doc, at, end, data := r.doc, r.at, r.end, r.data
	gap, plain, always := uint32(r.gap&15), uint32(1), uint64(0)
	switch r.detail {
	case placed:
		plain += uint32(r.place)
	case bare:
		plain, always = 0, 1
	}
	for doc < n && at < end {
		w := bitsAt(data, at)
		more := uint32(bits.TrailingZeros64(w))
		if more > moreMost {
			r.at = at
			doc += r.number(r.gap) + 1
			at, w = r.at, r.peek()
		} else {
			size := gap + more
			w >>= more + 1
			doc += uint32(w)&(1<<size-1) + 1<<size - 1<<gap + 1
			w >>= size
			at += more + 1 + size
		}
		r.said = at
		if (w|always)&1 != 0 {
			at += plain
			continue
		}
		r.at = at
		r.skipDetails()
		at = r.at
	}
	r.doc, r.at = doc, at
}

// freq returns how often the document has the word.
func (r *mentions) freq() uint32 {
	if r.detail == bare || r.data == nil {
		return 1
	}
	details := bitReader{r.data, r.said}
	freq := details.number(0)
	if r.detail == often {
		return freq + 1
	}
	return max(freq, 1)
}

// appendPlaces appends the places of the word in the document.
func (r *mentions) appendPlaces(dst []uint32) []uint32 {
	switch {
	case r.detail != placed:
		return dst
	case r.data == nil:
		return append(dst, r.only)
	}
	details := bitReader{r.data, r.said}
	freq := details.number(0)
	if freq == 0 {
		return append(dst, uint32(details.peek()&(1<<(r.place&63)-1))+1)
	}
	at := uint32(0)
	for range freq {
		at += details.number(r.among()) + 1
		dst = append(dst, at)
	}
	return dst
}
