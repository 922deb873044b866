package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// The input buffer of a large command is never reused. A transaction, the keyspace, the replication
// backlog, the AOF and replies can therefore all reference a large value where it was received, and the
// garbage collector frees it after the last of them. A string that is shared in this way is copied before
// it is modified.

// minLargeSize is the size in bytes at which a buffer gets a dedicated allocation, which is returned to
// the OS after use.
const minLargeSize = keyspace.OwnMin

// largeCapacity returns the buffer capacity for a large command of n bytes. The headroom lets the value
// grow a little in place.
func largeCapacity(n int) int { return n + n/16 }

// runLarge is like run for a large command, which is the first n bytes of buf.
func (c *session) runLarge(args [][]byte, buf []byte, n int) {
	if n < len(buf) {
		buf = buf[:n:n] // a value must not grow into the commands that follow
	}
	c.srv.heartbeats.publisher.Announce(n)
	c.shareInput(buf)
	c.run(args)
	if c.isBlocked() && c.blocked.kind == blockedPaused {
		c.shareInput(nil) // the command stays in the input buffer
		return
	}
	if c.ctx.Given != nil {
		c.srv.collector.Drop(n)
	}
	c.shareInput(nil)
	c.inputShared = true
	c.parser.Reset() // its arguments would keep the buffer alive
}

// announceAllocation is called before a large buffer is allocated. Outside a command, that is an input buffer,
// which fills in short steps. The announcement then goes out in the meantime, and runLarge need not wait for it.
func (s *Server) announceAllocation(n int) {
	if s.running == nil {
		s.heartbeats.publisher.Forewarn(n)
	} else {
		s.heartbeats.publisher.Announce(n)
	}
}

// shareInput lets the next command reference input, its immutable input buffer. nil ends that.
func (c *session) shareInput(input []byte) {
	c.ctx.Given = input
	if !c.srv.scripts.busy.on { // the effects belong to the script's client
		c.srv.effects.input = input
	}
}

// SharesInput reports whether anything but the keyspace may keep a reference to the running command's input.
func (c *session) SharesInput() bool {
	return c.srv.repl.Stream().Active()
}

// ReplyShared appends a bulk string without copying it, and reports whether it could. The value must be
// the whole reply. If the result is true, it must never be modified.
func (c *session) ReplyShared(value []byte) bool {
	isPlainReply := c.class == classNormal && c.conn != nil && !c.inExec && !c.wantsNoReply() && !c.isMigrationSource()
	if !isPlainReply {
		return false
	}
	if c.resumable != nil {
		c.sharedValue = value
	}
	c.appendShared(value)
	return true
}

// appendShared appends a bulk string that references value, which is immutable and not empty.
func (c *session) appendShared(value []byte) {
	c.sealBuffer(resp.AppendBulkHeader(c.out.Buf, len(value)))
	c.full.borrow(value)
	c.out.Buf = append(c.srv.spareOut.Take(0), '\r', '\n')
	if c.srv.hasBudget() {
		c.srv.buffers.Share(value)
		c.account()
	}
}

// freezeOutput starts a new output buffer. The current one is never reused, so it may be referenced.
func (c *session) freezeOutput() {
	c.fit.Note(len(c.out.Buf))
	c.full.borrow(c.out.Buf)
	c.out.Buf = c.srv.spareOut.Take(0)
}

// watchLargeBuffers tells the collector about large buffers that have left the backlog and the AOF.
func (s *Server) watchLargeBuffers() {
	s.collector.InTransit(s.repl.Stream().Memory() + int64(s.aof.Buffered()) + s.buffers.Total())
}
