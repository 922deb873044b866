// Package rope handles byte sequences of up to hundreds of megabytes.
//
// A [Buffer] references large immutable slices instead of copying them, so that one copy of a value can
// serve the keyspace, the replication backlog and the AOF.
//
// Where a copy is unavoidable, [Copy] and [Append] make it in short steps. The Go runtime cannot preempt
// the built-in copy and append, slices.Grow or a string conversion. A garbage collection that starts meanwhile
// waits for the copy: it either stops every other goroutine, or spins on a second CPU. Heartbeats can then
// stop until the copy ends, which takes over a second per 100 MB where page faults are slow.
//
// The built-in make has the same effect on a busy host, so use [Make]. It yields while it zeroes, but resumes
// before the collector, which is waiting for a CPU, has scanned its stack.
package rope

import (
	"slices"
	"strings"
	"unsafe"
)

// Large is the size in bytes from which a slice is worth sharing, and is copied in steps.
const Large = 1 << 20

// Copy is like the built-in copy, but preemptible. dst must not start inside src.
func Copy(dst, src []byte) int {
	if len(src) <= Large {
		return copy(dst, src)
	}
	return copyInSteps(dst, src)
}

func copyInSteps(dst, src []byte) (n int) {
	for end := min(len(dst), len(src)); n < end; {
		n += copyStep(dst[n:], src[n:min(n+Large, end)])
	}
	return n
}

// copyStep is a function of its own, because its prologue is where the runtime preempts the goroutine.
//
//go:noinline
func copyStep(dst, src []byte) int { return copy(dst, src) }

// Move is like [Copy], but dst may start inside src. It is then not preemptible, but touches little new memory.
func Move(dst, src []byte) int {
	if len(src) <= Large || len(dst) == 0 || Contains(src, dst[:1]) {
		return copy(dst, src)
	}
	return copyInSteps(dst, src)
}

// String is like string(b), but preemptible.
func String(b []byte) string {
	if len(b) < Large {
		return string(b)
	}
	return unsafe.String(unsafe.SliceData(Append(nil, b)), len(b))
}

// Writer is an io.Writer that appends to Buf with [Append].
type Writer struct{ Buf []byte }

// Write never fails.
func (w *Writer) Write(p []byte) (int, error) {
	w.Buf = Append(w.Buf, p)
	return len(p), nil
}

// Append is like the built-in append, but preemptible.
func Append(dst, src []byte) []byte {
	if len(dst)+len(src) < Large {
		return append(dst, src...)
	}
	return appendInSteps(dst, src)
}

// AppendString is like [Append] for a string.
func AppendString(dst []byte, s string) []byte {
	return Append(dst, unsafe.Slice(unsafe.StringData(s), len(s)))
}

func appendInSteps(dst, src []byte) []byte {
	dst = Grow(dst, len(src))
	return dst[:len(dst)+copyInSteps(dst[len(dst):cap(dst)], src)]
}

// Make returns an empty slice with capacity for at least n bytes, rounded up to what the allocator provides.
// The memory is not zeroed: the caller must overwrite whatever it extends the slice over.
func Make(n int) []byte {
	if n == 0 {
		return nil
	}
	var b strings.Builder // the only way to allocate without zeroing
	b.Grow(n)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), b.Cap())[:0]
}

// Clear is like the built-in clear, but preemptible.
func Clear(b []byte) {
	for step := range slices.Chunk(b, Large) {
		clearStep(step)
	}
}

// clearStep is a function of its own for the same reason as copyStep.
//
//go:noinline
func clearStep(b []byte) { clear(b) }

// Grow is like slices.Grow, but preemptible. Like [Make], it may not zero the capacity.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	return grow(b, n)
}

func grow(b []byte, n int) []byte {
	if len(b)+n < Large {
		return slices.Grow(b, n)
	}
	const trailer = 256 // room for what usually follows a large string, such as its CRLF
	return GrowExactly(b, max(n, len(b)/4)+trailer)
}

// GrowExactly is like [Grow], but adds no capacity beyond n more bytes.
func GrowExactly(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	larger := Make(len(b) + n)[: len(b) : len(b)+n]
	Copy(larger, b)
	return larger
}

// Contains reports whether p is a non-empty subslice of mem.
func Contains(mem, p []byte) bool {
	from, at := uintptr(unsafe.Pointer(unsafe.SliceData(mem))), uintptr(unsafe.Pointer(unsafe.SliceData(p)))
	return len(p) > 0 && at >= from && at+uintptr(len(p)) <= from+uintptr(len(mem))
}

// maxPreallocFactor limits preallocation to this multiple of the bytes received, so that a peer cannot
// exhaust memory just by declaring a huge length.
const maxPreallocFactor = 32

// NextCapacity returns the capacity for a buffer that holds received bytes of a declared total. Successive
// capacities are fractions of the total, so all growth together copies only about 3% of it.
func NextCapacity(received, total int) int {
	const minGrowth = 64 << 10
	n := total
	for n > maxPreallocFactor*received && n > minGrowth {
		n = (n + maxPreallocFactor - 1) / maxPreallocFactor
	}
	return min(total, max(n, received+minGrowth))
}

// Buffer is a byte sequence that consists of immutable pieces followed by Tail. The zero value is empty.
// It is not safe for concurrent use.
type Buffer struct {
	// Tail is the end of the sequence. The owner may append short strings to it directly.
	Tail []byte

	pieces [][]byte
	sealed int // total length of pieces
}

// Len returns the length of the sequence.
func (b *Buffer) Len() int { return b.sealed + len(b.Tail) }

// Pieces returns the sequence up to Tail. The pieces may be retained, and must not be modified.
func (b *Buffer) Pieces() [][]byte { return b.pieces }

// Append appends a copy of p.
func (b *Buffer) Append(p []byte) {
	if len(b.Tail)+len(p) > Large {
		b.appendPiece(p)
		return
	}
	b.Tail = append(b.Tail, p...)
}

// appendPiece starts a new piece with a copy of p, so that growth never moves more than Large bytes.
func (b *Buffer) appendPiece(p []byte) {
	if len(p) >= Large/2 {
		b.Share(Append(Make(len(p)), p))
		return
	}
	b.seal()
	b.Tail = append(make([]byte, 0, Large), p...)
}

// Share appends p without copying it. p must never be modified afterwards.
func (b *Buffer) Share(p []byte) {
	b.seal()
	b.pieces, b.sealed = append(b.pieces, p[:len(p):len(p)]), b.sealed+len(p)
}

// seal turns Tail into a piece. Its spare capacity becomes the new Tail.
func (b *Buffer) seal() {
	if n := len(b.Tail); n > 0 {
		b.pieces, b.sealed, b.Tail = append(b.pieces, b.Tail[:n:n]), b.sealed+n, b.Tail[n:]
	}
}

// AppendBuffer appends the contents of other, sharing its pieces.
func (b *Buffer) AppendBuffer(other *Buffer) {
	for _, p := range other.pieces {
		b.Share(p)
	}
	b.Append(other.Tail)
}

// Reset empties b. It keeps the memory of a short sequence for reuse.
func (b *Buffer) Reset() {
	if b.Tail = b.Tail[:0]; b.pieces != nil || cap(b.Tail) > Large {
		*b = Buffer{}
	}
}
