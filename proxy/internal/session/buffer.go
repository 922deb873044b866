package session

import "github.com/vedette-ha/vedette/internal/rope"

// maxKeptCapacity is the largest backing array that an empty Buffer keeps until [Session.Trim]. It has room for a
// full window, so that a steady transfer does not allocate.
const maxKeptCapacity = window + window/2

// Buffer is a FIFO queue of bytes. The zero value is empty.
type Buffer struct {
	buf   []byte
	start int
}

// Bytes returns the queued bytes. They are valid until the next Append or Discard.
func (b *Buffer) Bytes() []byte { return b.buf[b.start:] }

// Len returns the number of queued bytes.
func (b *Buffer) Len() int { return len(b.buf) - b.start }

// Cap returns the size of the backing array.
func (b *Buffer) Cap() int { return cap(b.buf) }

// Append queues a copy of p.
func (b *Buffer) Append(p []byte) {
	if len(p) > cap(b.buf)-len(b.buf) {
		if b.start >= b.Len() {
			b.buf, b.start = rope.Append(b.buf[:0], b.Bytes()), 0
		}
		b.buf = rope.Grow(b.buf, len(p))
	}
	b.buf = rope.Append(b.buf, p)
}

// expect makes room for n more bytes of a large request that will fill the buffer to total bytes. Growing
// by small steps would allocate several times its size. It waits for the first megabyte, or many clients
// could exceed the memory limit together before backpressure starts.
func (b *Buffer) expect(n, total int) {
	if n > cap(b.buf)-len(b.buf) && total >= rope.Large && b.Len() >= rope.Large {
		const followingBytes = 128 << 10 // further arguments, and the rest of the last read
		size := rope.NextCapacity(b.Len()+n, max(total, b.Len()+b.Len()/4)+followingBytes)
		b.buf, b.start = rope.Append(rope.Make(size), b.Bytes()), 0
	}
}

// Discard removes the first n bytes.
func (b *Buffer) Discard(n int) {
	if b.start += n; b.start < len(b.buf) {
		return
	}
	if b.buf, b.start = b.buf[:0], 0; cap(b.buf) > maxKeptCapacity {
		b.buf = nil
	}
}
