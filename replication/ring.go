package replication

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/rope"
)

// blockSize is the unit, in bytes, in which the backlog is allocated and freed.
const blockSize = 64 << 10

// spareBlocks is the number of freed blocks kept for reuse, so that the steady state does not allocate.
const spareBlocks = 4

// maxUnsharedBytes limits the copy that lets the ring release a shared block early; see unshareHead.
const maxUnsharedBytes = 16 << 20

// ring is a FIFO byte queue of blocks, addressed by Offset. Bytes are appended at the tail, and whole
// blocks are dropped from the head.
type ring struct {
	blocks []block
	head   int    // blocks[:head] have been dropped
	first  Offset // position of the first byte of blocks[head]
	end    Offset // position after the last byte
	held   int64  // total capacity of the blocks
	spare  [][]byte
}

// block is a part of a ring: a buffer of blockSize, or an immutable slice that other components may
// reference too. A shared block has no spare capacity.
type block struct {
	start  Offset
	bytes  []byte
	shared bool
}

func (b *block) end() Offset { return b.start + Offset(len(b.bytes)) }

// reset empties the ring; the next byte has position at.
func (r *ring) reset(at Offset) { *r = ring{first: at, end: at, spare: r.spare} }

// append adds a copy of p and reports whether it started a new block.
func (r *ring) append(p []byte) (filled bool) {
	for len(p) > 0 {
		if !r.hasRoom() {
			r.push(r.newBuffer(), false)
			filled = true
		}
		last := &r.blocks[len(r.blocks)-1].bytes
		n := min(len(p), cap(*last)-len(*last))
		*last = append(*last, p[:n]...)
		p = p[n:]
		r.end += Offset(n)
	}
	return filled
}

// share adds p, which must never be modified, without copying it unless it is short.
func (r *ring) share(p []byte) {
	if len(p) < blockSize {
		r.append(p)
		return
	}
	if r.hasRoom() { // the rest of the last block would stay unused
		last := &r.blocks[len(r.blocks)-1]
		buf, n := last.bytes, len(last.bytes)
		last.bytes, last.shared, r.held = slices.Clone(buf)[:n:n], true, r.held-int64(cap(buf)-n)
		r.recycle(buf)
	}
	r.push(p[:len(p):len(p)], true)
}

func (r *ring) recycle(buf []byte) {
	if len(r.spare) < spareBlocks {
		r.spare = append(r.spare, buf[:0])
	}
}

func (r *ring) hasRoom() bool {
	last := len(r.blocks) - 1
	return last >= r.head && len(r.blocks[last].bytes) < cap(r.blocks[last].bytes)
}

func (r *ring) push(p []byte, shared bool) {
	r.blocks = append(r.blocks, block{r.end, p, shared})
	r.end += Offset(len(p))
	r.held += int64(cap(p))
}

func (r *ring) newBuffer() []byte {
	if n := len(r.spare); n > 0 {
		b := r.spare[n-1]
		r.spare = r.spare[:n-1]
		return b
	}
	return make([]byte, 0, blockSize)
}

// at returns the bytes from pos to the end of its block, or nil if pos is r.end. pos must be in [first,
// end].
func (r *ring) at(pos Offset) (p []byte, shared bool) {
	if pos < r.first || pos > r.end {
		panic("replication: position outside the ring")
	}
	if pos == r.end {
		return nil, false
	}
	b := r.blockAt(pos)
	return b.bytes[pos-b.start:], b.shared
}

// blockAt returns the block that holds pos, which must be in [first, end).
func (r *ring) blockAt(pos Offset) *block {
	live := r.blocks[r.head:]
	i := len(live) - 1
	if pos < live[i].start {
		i, _ = slices.BinarySearchFunc(live, pos+1, func(b block, end Offset) int { return cmp.Compare(b.end(), end) })
	}
	return &live[i]
}

// trim drops the blocks that lie wholly before keep, except one that is still being filled.
func (r *ring) trim(keep Offset) { r.trimInto(keep, nil) }

// trimInto is like trim, but gives the dropped bytes to sink, unless that is nil.
func (r *ring) trimInto(keep Offset, sink func([]byte)) {
	for r.head < len(r.blocks) && r.blocks[r.head].end() <= keep && (r.head < len(r.blocks)-1 || !r.hasRoom()) {
		b := r.blocks[r.head]
		r.blocks[r.head] = block{}
		r.head++
		r.first, r.held = b.end(), r.held-int64(cap(b.bytes))
		if sink != nil {
			sink(b.bytes)
		} else if !b.shared {
			r.recycle(b.bytes)
		}
	}
	if r.head < len(r.blocks) && r.blocks[r.head].shared {
		r.unshareHead(keep, sink)
	}
	if r.head > 16 && r.head > len(r.blocks)/2 {
		n := copy(r.blocks, r.blocks[r.head:])
		clear(r.blocks[n:])
		r.blocks, r.head = r.blocks[:n], 0
	}
}

// unshareHead replaces the first block with a copy of its bytes from keep on, if they are a small part
// of it. Otherwise a huge value would stay in memory until later writes have filled the backlog.
func (r *ring) unshareHead(keep Offset, sink func([]byte)) {
	b := &r.blocks[r.head]
	needed := int(b.end() - keep)
	if len(b.bytes) < rope.Large || needed > min(len(b.bytes)/4, maxUnsharedBytes) {
		return
	}
	if sink != nil {
		sink(b.bytes[:keep-b.start])
	}
	rest := slices.Clip(rope.Append(rope.Make(needed), b.bytes[keep-b.start:]))
	r.first, r.held = keep, r.held-int64(keep-b.start)
	b.start, b.bytes = keep, rest
}

// truncate drops the bytes from end on, which must be in [first, r.end].
func (r *ring) truncate(end Offset) {
	for r.end > end {
		last := len(r.blocks) - 1
		b := r.blocks[last]
		r.blocks = slices.Delete(r.blocks, last, last+1)
		r.end, r.held = b.start, r.held-int64(cap(b.bytes))
		if b.start < end {
			r.append(b.bytes[:end-b.start])
		}
	}
}

// memory returns the bytes that the ring references, including spare blocks.
func (r *ring) memory() int64 { return r.held + int64(len(r.spare))*blockSize }
