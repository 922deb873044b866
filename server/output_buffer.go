package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/replies"
)

// outputBuffer holds a session's unsent output.
type outputBuffer struct {
	full fullBuffers // written before out.Buf
	out  resp.Writer
	sent int // bytes of the first buffer already sent
	fit  replies.Fit
}

// sealBuffer appends buf to the queue of sealed buffers.
func (b *outputBuffer) sealBuffer(buf []byte) {
	b.full.bufs = append(b.full.bufs, buf)
	b.full.bytes += len(buf)
	b.full.capacity += cap(buf)
	b.fit.Note(len(buf))
}

// firstOutput returns the next buffer to send.
func (b *outputBuffer) firstOutput() []byte {
	if len(b.full.bufs) > 0 {
		return b.full.bufs[0]
	}
	return b.out.Buf
}

// outputEnd returns the total buffered output in bytes, including the already sent part of the first
// buffer.
func (b *outputBuffer) outputEnd() int { return b.full.bytes + len(b.out.Buf) }

// pendingBytes returns the number of unsent output bytes.
func (b *outputBuffer) pendingBytes() int { return b.outputEnd() - b.sent }

// limitedBytes returns the output size that counts toward client-output-buffer-limit. As in Redis, the
// first buffer is exempt and any overflow counts as at least one block, so a client that sets a tiny
// limit still gets its OK.
func (b *outputBuffer) limitedBytes() uint64 {
	n := b.pendingBytes() - b.fit.Size
	if n <= 0 {
		return 0
	}
	return uint64(max(n, replies.BufferMax))
}

// outputChunkSize is the size in bytes at which an output buffer is sealed and a new one started.
// Chunking avoids copying large replies as they grow.
const outputChunkSize = 64 << 10

// fullBuffers is a queue of sealed output buffers.
type fullBuffers struct {
	bufs     [][]byte
	borrowed [][]byte // the elements of bufs that the keyspace or a resume.Pending may reference
	bytes    int
	capacity int // total capacity of bufs
}

// borrow appends p, which is immutable and must not be recycled.
func (f *fullBuffers) borrow(p []byte) {
	p = p[:len(p):len(p)]
	f.bufs, f.borrowed = append(f.bufs, p), append(f.borrowed, p)
	f.bytes, f.capacity = f.bytes+len(p), f.capacity+len(p)
}

// giveBack reports whether buf, which has been sent, was borrowed.
func (f *fullBuffers) giveBack(buf []byte) bool {
	if len(f.borrowed) == 0 || !rope.Contains(f.borrowed[0], buf) {
		return false
	}
	f.borrowed[0], f.borrowed = nil, f.borrowed[1:]
	return true
}

func (b *outputBuffer) trimReply() {
	if cap(b.out.Buf) > maxRetainedReply {
		b.out.Buf = nil
	}
}

// maxRetainedReply is the largest reply buffer kept between scripts, in bytes.
const maxRetainedReply = 64 << 10
