package series

import (
	"encoding/binary"
	"math/bits"
)

// bitWriter writes a bit stream, least significant bit first.
type bitWriter struct {
	data []byte
	n    int // bits written
}

// put appends the low count bits of v.
func (w *bitWriter) put(v uint64, count int) {
	if need := (w.n + count + 7) / 8; need > len(w.data) {
		w.data = append(w.data, make([]byte, need-len(w.data))...)
	}
	for count > 0 {
		at, shift := w.n/8, w.n%8
		take := min(8-shift, count)
		w.data[at] |= byte(v<<shift) & (1<<(shift+take) - 1)
		v >>= take
		w.n += take
		count -= take
	}
}

// truncate discards all but the first n bits.
func (w *bitWriter) truncate(n int) {
	w.data, w.n = w.data[:(n+7)/8], n
	if n%8 > 0 {
		w.data[n/8] &= 1<<(n%8) - 1
	}
}

// bitReader reads a stream written by bitWriter. Reads past the end return zeros.
type bitReader struct {
	data []byte
	n    int // bits read
}

// peek returns the next 57 bits or more.
func (r *bitReader) peek() uint64 {
	at := r.n / 8
	if at+8 <= len(r.data) {
		return binary.LittleEndian.Uint64(r.data[at:]) >> (r.n % 8)
	}
	var rest [8]byte
	if at < len(r.data) {
		copy(rest[:], r.data[at:])
	}
	return binary.LittleEndian.Uint64(rest[:]) >> (r.n % 8)
}

func (r *bitReader) take(count int) uint64 {
	if count > 57 {
		low := r.take(32)
		return low | r.take(count-32)<<32
	}
	v := r.peek() & (1<<count - 1)
	r.n += count
	return v
}

// deltaBits lists the bit widths of a timestamp delta-of-delta. Width i is prefixed by i+1 one bits
// and, except for the last width, a zero bit.
var deltaBits = [...]int{5, 8, 11, 15, 32, 64}

// putDelta writes a timestamp delta-of-delta.
func (w *bitWriter) putDelta(change int64) {
	if change == 0 {
		w.put(0, 1)
		return
	}
	for i, size := range deltaBits {
		if size < 64 && (change < -1<<(size-1) || change >= 1<<(size-1)) {
			continue
		}
		w.put(1<<(i+1)-1, min(i+2, len(deltaBits)))
		w.put(uint64(change)&(1<<size-1), size)
		return
	}
}

func (r *bitReader) delta() int64 {
	ones := min(bits.TrailingZeros64(^r.peek()), len(deltaBits))
	if ones == 0 {
		r.n++
		return 0
	}
	r.n += min(ones+1, len(deltaBits))
	size := deltaBits[ones-1]
	return int64(r.take(size)<<(64-size)) >> (64 - size)
}

// window is the range of meaningful bits in Gorilla XOR encoding, given as counts of leading and
// trailing zeros.
type window struct{ leading, trailing uint8 }

// length returns the number of meaningful bits.
func (w window) length() int { return 64 - int(w.leading) - int(w.trailing) }

// noWindow is the initial state of Gorilla XOR encoding: a range with no meaningful bits.
var noWindow = window{32, 32}

const (
	maxLeading       = 31
	windowHeaderBits = 5 + 6 // bits that describe a new window
)

// putValue encodes changed, the XOR of two consecutive values, and returns the window for the next
// value.
func (w *bitWriter) putValue(changed uint64, last window) window {
	if changed == 0 {
		w.put(0, 1)
		return last
	}
	now := window{uint8(min(bits.LeadingZeros64(changed), maxLeading)), uint8(bits.TrailingZeros64(changed))}
	length, old := now.length(), last.length()
	if now.leading >= last.leading && now.trailing >= last.trailing && old <= length+windowHeaderBits {
		w.put(0b01, 2)
		w.put(changed>>last.trailing, old)
		return last
	}
	w.put(0b11, 2)
	w.put(uint64(now.leading), 5)
	w.put(uint64(length-1), 6)
	w.put(changed>>now.trailing, length)
	return now
}

func (r *bitReader) value(last window) (changed uint64, now window) {
	switch r.peek() & 3 {
	case 0b01:
		r.n += 2
		return r.take(last.length()) << last.trailing, last
	case 0b11:
		r.n += 2
		leading := int(r.take(5))
		length := int(r.take(6)) + 1
		now = window{uint8(leading), uint8(max(64-leading-length, 0))}
		return r.take(length) << now.trailing, now
	}
	r.n++
	return 0, last
}
