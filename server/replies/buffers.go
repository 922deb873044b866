// Package replies has the memory for replies: how large a buffer a session gets, and buffers that are
// kept for the next one. It knows no sessions, and reads no clock.
package replies

import (
	"math/bits"
	"slices"
)

// The sizes between which the buffers for replies are fitted to what sessions need,
// in bytes.
const (
	bufferMin = 1 << 10
	BufferMax = 16 << 10
)

const (
	// spareMax is the most a session gets before it has something to reply.
	spareMax = 1 << 20
	// sparesMost is how many bytes the kept buffers may have together; each may have a fourth.
	sparesMost = 64 << 20
)

// PeakPeriod is how long a session's largest reply is remembered, in ms.
const PeakPeriod = 5000

// Fit is the size of the buffer that a session gets for its replies. Most sessions
// need little, and not for long: they start with the largest size and come down to what
// they use. A new buffer is only as large as the session has needed so far.
type Fit struct {
	Size   int
	Peak   int   // the most that was needed since peakAt, up to size; at first size
	need   int   // the same, but at first 0, and up to spareMax
	peakAt int64 // Unix ms; 0: the session is new
}

// NewFit is that of a new session.
func NewFit() Fit { return Fit{Size: BufferMax, Peak: BufferMax} }

// Forget begins another period for the peak at now, if the last one is over. used is how much output there is.
func (f *Fit) Forget(now, period int64, used int) {
	if period >= 0 && now-f.peakAt > period {
		f.Peak, f.peakAt = min(used, f.Size), now
		f.need = f.Peak
	}
}

// Note keeps how much of its buffer a session has used.
func (f *Fit) Note(n int) {
	f.Peak, f.need = max(f.Peak, min(n, f.Size)), max(f.need, min(n, spareMax))
}

// Room is how large a new buffer is made, in bytes.
func (f *Fit) Room() int { return max(bufferMin, f.need) }

// Adjust halves or doubles the size. The result is below zero if the buffer shrinks, above
// it if it grows.
func (f *Fit) Adjust() int {
	switch {
	case f.Size/2 >= bufferMin && f.Peak < f.Size/2:
		f.Size = max(bufferMin, f.Peak+1)
		return -1
	case f.Size < BufferMax && f.Peak == f.Size:
		f.Size = min(f.Size*2, BufferMax)
		return 1
	}
	return 0
}

// Spares are emptied buffers for the next replies, by size: a session that needs little
// does not get, and is not counted with, what somebody else needed.
type Spares struct {
	kept  [spareSizes + 1][][]byte // the last ones are larger than spareMax
	idle  [spareSizes + 1]int      // how many of the first ones were not used since they were last trimmed
	Bytes int                      // of them all
}

// spareSizes is how many sizes there are: powers of two from bufferMin to spareMax.
const spareSizes = 11

// Take returns an empty buffer with room for n bytes, up to spareMax.
func (p *Spares) Take(n int) []byte {
	i := bits.Len(uint(max(n, bufferMin)-1)) - bits.Len(bufferMin-1)
	last := len(p.kept[i]) - 1
	if last < 0 {
		return make([]byte, 0, bufferMin<<i)
	}
	return p.remove(i, last)
}

// Large returns an empty buffer with room for n bytes and not much more, or nil if there is none.
func (p *Spares) Large(n int) []byte {
	if n <= spareMax {
		return p.Take(n)
	}
	for at, buf := range slices.Backward(p.kept[spareSizes]) {
		if cap(buf) >= n && cap(buf)-n <= n/8 {
			return p.remove(spareSizes, at)
		}
	}
	return nil
}

func (p *Spares) remove(i, at int) []byte {
	buf, last := p.kept[i][at], len(p.kept[i])-1
	copy(p.kept[i][at:], p.kept[i][at+1:])
	p.kept[i][last] = nil // so that this list does not keep its memory
	p.kept[i] = p.kept[i][:last]
	p.idle[i] = min(p.idle[i], at)
	p.Bytes -= cap(buf)
	return buf
}

// Put keeps the memory of buf, unless there is enough.
func (p *Spares) Put(buf []byte) (kept bool) {
	n := cap(buf)
	if n < bufferMin || n > sparesMost/4 || p.Bytes+n > sparesMost {
		return false
	}
	i := bits.Len(uint(n)) - bits.Len(bufferMin)
	if n > spareMax {
		i = spareSizes
	}
	p.kept[i] = append(p.kept[i], buf[:0])
	p.Bytes += n
	return true
}

// Trim gives up the buffers that were not used since it was last called.
func (p *Spares) Trim() {
	for i, idle := range p.idle {
		for _, buf := range p.kept[i][:idle] {
			p.Bytes -= cap(buf)
		}
		p.kept[i] = slices.Delete(p.kept[i], 0, idle)
		p.idle[i] = len(p.kept[i])
	}
}
