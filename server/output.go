package server

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// queueOutput schedules the session's output to be flushed at the end of this event-loop iteration.
func (c *session) queueOutput() {
	if len(c.out.Buf) > eagerAccountingSize || len(c.full.bufs) > 0 {
		c.account()
	}
	if c.outQueued || (c.pendingBytes() == 0 && c.closeAfterReply == disconnect.None) {
		return
	}
	c.outQueued = true
	c.srv.pendingOut = append(c.srv.pendingOut, c)
}

// flush writes as much output as the socket accepts, and registers for writability if some remains.
func (c *session) flush() {
	if c.share.wait == awaitsReader {
		defer c.reviewWait()
	}
	if c.hold.Held() {
		if c.write(c.hold.ReleasedEnd() - c.sent) {
			c.setWantWrite(false)
		}
		return
	}
	if !c.write(c.pendingBytes()) {
		return
	}
	c.releaseOutput()
	c.account()
	if c.replica != nil && !c.flushStream() {
		return
	}
	c.setWantWrite(false)
	if c.closeAfterReply == disconnect.Tunnel {
		c.becomeTunnel()
	} else if c.closeAfterReply != disconnect.None {
		c.close(c.closeAfterReply)
	}
}

// maxWritePerFlush is the number of bytes after which a flush yields to other sessions. Without it, a
// fast reader of a large reply would monopolize the event loop.
const maxWritePerFlush = 1 << 20

// write sends the next n bytes of output. It returns false if the write was partial or the session was
// closed.
func (c *session) write(n int) bool {
	c.srv.stats.Writes++
	c.srv.stats.ThreadedWrites += uint64(min(c.srv.threads.count, 1))
	for budget := maxWritePerFlush; n > 0; {
		buf := c.firstOutput()
		written, err := c.conn.Send(buf[c.sent:min(c.sent+n, len(buf))])
		if err != nil && !errors.Is(err, netpoll.ErrAgain) {
			c.close(disconnect.PeerHangup)
			return false
		}
		n -= written
		budget -= written
		c.sent += written
		c.netOut += uint64(written)
		c.srv.stats.NetOut += uint64(written)
		if written > 0 {
			c.lastActive = c.srv.loop.TurnWall
		}
		if len(c.full.bufs) > 0 && c.sent == len(buf) {
			c.dropFull()
		}
		if err != nil || written == 0 || budget <= 0 && n > 0 {
			c.setWantWrite(true)
			c.checkOutputLimit()
			c.account()
			return false
		}
	}
	return true
}

func (c *session) setWantWrite(on bool) {
	if c.wantWrite != on {
		c.wantWrite = on
		c.conn.WantWrite(on)
	}
}

// borrowOutput ensures that c.out has a buffer to append to, taking one from the pool if needed.
func (c *session) borrowOutput() {
	switch {
	case c.out.Buf == nil:
	case len(c.out.Buf) >= outputChunkSize && c != c.srv.running:
		c.sealBuffer(c.out.Buf)
	default:
		return
	}
	c.out.Buf = c.srv.spareOut.Take(c.fit.Room())
}

// dropFull recycles the first sealed buffer after it has been sent.
func (c *session) dropFull() {
	buf := c.full.bufs[0]
	c.full.bufs[0] = nil
	c.full.bufs = c.full.bufs[1:]
	c.full.bytes -= len(buf)
	c.full.capacity -= cap(buf)
	c.sent = 0
	c.hold.Shift(len(buf))
	if c.full.giveBack(buf) {
		c.srv.buffers.Unshare(buf)
	} else {
		c.srv.recycle(buf)
	}
}

// releaseOutput returns the drained buffer to the pool, so that idle sessions hold none.
func (c *session) releaseOutput() {
	c.fit.Note(len(c.out.Buf))
	buf := c.out.Buf
	c.out.Buf = nil
	if len(c.full.bufs) == 0 {
		c.full.bufs, c.sent, c.softSince = nil, 0, 0
	}
	c.srv.recycle(buf)
}

// allocBuffer returns an empty buffer with capacity for n bytes.
func (s *Server) allocBuffer(n int) []byte {
	if buf := s.spareOut.Large(n); buf != nil {
		return buf
	}
	return s.space.Large(n)
}

// recycle returns buf to the pool, or leaves it to the GC if the pool is full.
func (s *Server) recycle(buf []byte) {
	if !s.spareOut.Put(buf) {
		s.collector.Drop(cap(buf))
	}
}

// Grow returns a copy of buf with capacity for n more bytes. resp.Writer calls it before writing a long
// string.
func (c *session) Grow(buf []byte, n int) []byte {
	if len(buf) >= outputChunkSize {
		room := c.replyRoom(n + len(buf))
		if room < n {
			c.limitReply(n)
			room = len(buf) // this reply is not limited
		}
		n = max(n, min(len(buf), room)) // grow geometrically to avoid one copy per string
	}
	larger := rope.Append(c.srv.allocBuffer(len(buf)+n), buf)
	if !c.wantWrite { // while wantWrite is set, an I/O thread may still be sending buf
		c.srv.recycle(buf)
	}
	return larger
}

// checkOutputLimit closes the session if it exceeds client-output-buffer-limit.
func (c *session) checkOutputLimit() {
	if c.closed || c.class == classMaster || c.class == classReplica {
		return // replicas are limited by their lag instead; see replica.go
	}
	if c.exceedsUnauthLimit(c.pendingBytes()) {
		c.close(disconnect.HardLimit)
		return
	}
	limit := c.srv.cfg.ClientOutputBufferLimits[c.class]
	n := c.limitedBytes()
	if limit.Hard > 0 && n >= limit.Hard {
		c.close(disconnect.HardLimit)
		return
	}
	if limit.Soft == 0 || n < limit.Soft {
		c.softSince = 0
		return
	}
	now := c.srv.loop.TurnWall
	if c.softSince == 0 {
		c.softSince = now
	}
	if now-c.softSince > limit.SoftSeconds*1000 {
		c.close(disconnect.SoftLimit)
	}
}

// checkHardLimit schedules the session for closing if it exceeds its hard output limit. Unlike
// checkOutputLimit, it is safe to call during message delivery, because the close is deferred.
func (c *session) checkHardLimit() {
	if c.closeASAP != disconnect.None || c.class == classMaster || c.class == classReplica {
		return
	}
	limit := c.srv.cfg.ClientOutputBufferLimits[c.class].Hard
	if limit > 0 && c.limitedBytes() >= limit {
		c.scheduleClose(disconnect.HardLimit)
	}
}

// scheduleClose closes the session at the end of this event-loop iteration, discarding its output.
func (c *session) scheduleClose(reason disconnect.Reason) {
	if c.closeASAP == disconnect.None {
		c.closeASAP = reason
		c.srv.closeQueue = append(c.srv.closeQueue, c)
	}
}

// fitReplyBuffer resizes the session's reply buffer to match its recent peak. It runs about once a
// second.
func (s *Server) fitReplyBuffer(c *session) {
	if s.debug.fixedReplyBuffers {
		return
	}
	switch c.fit.Adjust() {
	case -1:
		s.stats.ReplyShrinks++
	case 1:
		s.stats.ReplyExpands++
	}
	c.fit.Forget(s.loop.TurnWall, s.debug.replyPeakPeriod, c.outputEnd())
}

// eagerAccountingSize is the output size in bytes above which queueOutput updates the memory
// accounting. Smaller buffers are counted after the session's input is processed.
const eagerAccountingSize = 64 << 10
