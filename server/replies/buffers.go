// Package replies manages reply buffers: it adapts their size to each client and pools them for reuse.
// It has no dependency on sessions and reads no clock.
package replies

import (
	"math/bits"
	"slices"
)

// Bounds for a client's adaptive reply buffer size, in bytes.
const (
	minBufferSize = 1 << 10
	BufferMax     = 16 << 10
)

const (
	// maxClassSize is the largest size class, and the most that is preallocated for a client.
	maxClassSize = 1 << 20
	// maxPoolBytes limits the pool's total size. A single buffer may use a quarter of it.
	maxPoolBytes = 64 << 20
)

// PeakPeriod is the interval, in ms, after which a client's peak buffer usage is reset.
const PeakPeriod = 5000

// Fit tracks a client's adaptive reply buffer size. The size starts at the maximum and shrinks to what
// the client uses. Most clients need little, so a new buffer is allocated only as large as the client
// has needed so far.
type Fit struct {
	Size   int
	Peak   int   // peak usage since peakAt, capped at Size; initially Size
	need   int   // like Peak, but capped at maxClassSize; initially 0
	peakAt int64 // last peak reset in Unix ms; 0 for a new client
}

// NewFit returns the Fit for a new client.
func NewFit() Fit { return Fit{Size: BufferMax, Peak: BufferMax} }

// Forget resets the peak to used, the current output size, if period has elapsed since the last reset.
func (f *Fit) Forget(now, period int64, used int) {
	if period >= 0 && now-f.peakAt > period {
		f.Peak, f.peakAt = min(used, f.Size), now
		f.need = f.Peak
	}
}

// Note records that the client used n bytes of its buffer.
func (f *Fit) Note(n int) {
	f.Peak, f.need = max(f.Peak, min(n, f.Size)), max(f.need, min(n, maxClassSize))
}

// Room returns the capacity for a new buffer, in bytes.
func (f *Fit) Room() int { return max(minBufferSize, f.need) }

// Adjust shrinks the size to the peak usage, or doubles it if the buffer was full. It returns -1 if the
// size shrank, 1 if it grew, and 0 otherwise.
func (f *Fit) Adjust() int {
	switch {
	case f.Size/2 >= minBufferSize && f.Peak < f.Size/2:
		f.Size = max(minBufferSize, f.Peak+1)
		return -1
	case f.Size < BufferMax && f.Peak == f.Size:
		f.Size = min(f.Size*2, BufferMax)
		return 1
	}
	return 0
}

// Spares is a pool of empty reply buffers. It uses size classes, so that a client with small replies is
// not given, and charged for, a large buffer.
type Spares struct {
	free  [numSizeClasses + 1][][]byte // per size class; the last list holds oversized buffers
	idle  [numSizeClasses + 1]int      // number of leading buffers in each list unused since the last Trim
	Bytes int                          // total capacity of the pooled buffers
}

// numSizeClasses is the number of powers of two from minBufferSize to maxClassSize.
const numSizeClasses = 11

// Take returns an empty buffer with a capacity of at least n, which must not exceed maxClassSize.
func (p *Spares) Take(n int) []byte {
	i := bits.Len(uint(max(n, minBufferSize)-1)) - bits.Len(minBufferSize-1)
	last := len(p.free[i]) - 1
	if last < 0 {
		return make([]byte, 0, minBufferSize<<i)
	}
	return p.remove(i, last)
}

// Large is like Take for any n. Above maxClassSize, it returns nil unless a pooled buffer is a close
// fit.
func (p *Spares) Large(n int) []byte {
	if n <= maxClassSize {
		return p.Take(n)
	}
	for at, buf := range slices.Backward(p.free[numSizeClasses]) {
		if cap(buf) >= n && cap(buf)-n <= n/8 {
			return p.remove(numSizeClasses, at)
		}
	}
	return nil
}

func (p *Spares) remove(i, at int) []byte {
	buf, last := p.free[i][at], len(p.free[i])-1
	copy(p.free[i][at:], p.free[i][at+1:])
	p.free[i][last] = nil // drop the reference for the GC
	p.free[i] = p.free[i][:last]
	p.idle[i] = min(p.idle[i], at)
	p.Bytes -= cap(buf)
	return buf
}

// Put adds buf to the pool, unless the pool is full or buf's capacity is out of range.
func (p *Spares) Put(buf []byte) (kept bool) {
	n := cap(buf)
	if n < minBufferSize || n > maxPoolBytes/4 || p.Bytes+n > maxPoolBytes {
		return false
	}
	i := bits.Len(uint(n)) - bits.Len(minBufferSize)
	if n > maxClassSize {
		i = numSizeClasses
	}
	p.free[i] = append(p.free[i], buf[:0])
	p.Bytes += n
	return true
}

// Trim frees the buffers that have not been used since the previous call.
func (p *Spares) Trim() {
	for i, idle := range p.idle {
		for _, buf := range p.free[i][:idle] {
			p.Bytes -= cap(buf)
		}
		p.free[i] = slices.Delete(p.free[i], 0, idle)
		p.idle[i] = len(p.free[i])
	}
}
