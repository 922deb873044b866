package server

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/replies"
)

// queueOutput makes the end of this turn write the session's output.
func (c *session) queueOutput() {
	if len(c.out.Buf) > bufferWorthCounting {
		c.account()
	}
	if c.outQueued || (c.pendingBytes() == 0 && c.leaves == goesOn) {
		return
	}
	c.outQueued = true
	c.srv.pendingOut = append(c.srv.pendingOut, c)
}

// flush writes what the socket takes, and asks to be told when it takes more.
func (c *session) flush() {
	if c.held {
		if c.write(c.free - c.sent) {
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
	if c.leaves != goesOn {
		c.close(c.leaves)
	}
}

// writeMost is how many bytes a session sends before it is the turn of others: a client that reads as fast as
// this server writes would otherwise have the loop to itself until it has a large reply.
const writeMost = 1 << 20

// write writes the next n bytes of output. False tells that not all of them are sent yet, or that the
// session has ended.
func (c *session) write(n int) bool {
	c.srv.stats.writes++
	c.srv.stats.threadedWrites += uint64(min(c.srv.threads, 1))
	for most := writeMost; n > 0; {
		buf := c.firstOutput()
		took, err := c.conn.Send(buf[c.sent:min(c.sent+n, len(buf))])
		if err != nil && !errors.Is(err, netpoll.ErrAgain) {
			c.close(byItself)
			return false
		}
		n -= took
		most -= took
		c.sent += took
		c.netOut += uint64(took)
		c.srv.stats.netOut += uint64(took)
		if took > 0 {
			c.lastActive = c.srv.loop.TurnWall
		}
		if len(c.full.bufs) > 0 && c.sent == len(buf) {
			c.dropFull()
		}
		if err != nil || took == 0 || most <= 0 && n > 0 {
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

// fullOutput is how much output makes a buffer full. What follows goes to another one, so that
// large replies are not copied to make room.
const fullOutput = 64 << 10

// fullBuffers are buffers of output to which nothing is added.
type fullBuffers struct {
	bufs  [][]byte
	bytes int
	room  int // that they have
}

// borrowOutput makes sure there is a buffer to append to.
func (c *session) borrowOutput() {
	switch {
	case c.out.Buf == nil:
	case len(c.out.Buf) >= fullOutput && c != c.srv.running:
		c.fill(c.out.Buf)
	default:
		return
	}
	c.out.Buf = c.srv.spareOut.Take(c.fit.Room())
}

// fill adds a buffer to those to which nothing is added.
func (c *session) fill(buf []byte) {
	c.full.bufs = append(c.full.bufs, buf)
	c.full.bytes += len(buf)
	c.full.room += cap(buf)
	c.fit.Note(len(buf))
}

// firstOutput is the buffer that is written next.
func (c *session) firstOutput() []byte {
	if len(c.full.bufs) > 0 {
		return c.full.bufs[0]
	}
	return c.out.Buf
}

// dropFull gives up the first buffer, which the socket has taken.
func (c *session) dropFull() {
	buf := c.full.bufs[0]
	c.full.bufs[0] = nil
	c.full.bufs = c.full.bufs[1:]
	c.full.bytes -= len(buf)
	c.full.room -= cap(buf)
	c.sent, c.free, c.due = 0, c.free-len(buf), c.due-len(buf)
	c.srv.recycle(buf)
}

// releaseOutput hands an emptied buffer to the session that writes next, so that an idle
// session holds none.
func (c *session) releaseOutput() {
	c.fit.Note(len(c.out.Buf))
	buf := c.out.Buf
	c.out.Buf = nil
	if len(c.full.bufs) == 0 {
		c.full.bufs, c.sent, c.softSince = nil, 0, 0
	}
	c.srv.recycle(buf)
}

// roomFor returns an empty buffer for n bytes.
func (s *Server) roomFor(n int) []byte {
	if buf := s.spareOut.Large(n); buf != nil {
		return buf
	}
	return s.space.Large(n)
}

// recycle keeps a buffer for others, if there are not enough.
func (s *Server) recycle(buf []byte) {
	if !s.spareOut.Put(buf) {
		s.collector.Drop(cap(buf))
	}
}

// Grow is for [resp.Room]: it returns buf with room for a long string of n bytes.
func (c *session) Grow(buf []byte, n int) []byte {
	if len(buf) >= fullOutput {
		n = max(n, len(buf)) // otherwise a reply of many such strings would be copied for each of them
	}
	larger := append(c.srv.roomFor(len(buf)+n), buf...)
	if !c.wantWrite { // otherwise a thread may still be sending it
		c.srv.recycle(buf)
	}
	return larger
}

// outputEnd is how much output there is, with what the socket has taken of the first buffer.
func (c *session) outputEnd() int { return c.full.bytes + len(c.out.Buf) }

// pendingBytes is how much output the session holds, in bytes.
func (c *session) pendingBytes() int { return c.outputEnd() - c.sent }

// limitedBytes is the part of it that counts for client-output-buffer-limit. As in Redis, output
// that fits into the session's first buffer does not count, and the rest counts as one block at least.
// So the client that sets a very small limit still gets its OK.
func (c *session) limitedBytes() uint64 {
	n := c.pendingBytes() - c.fit.Size
	if n <= 0 {
		return 0
	}
	return uint64(max(n, replies.BufferMax))
}

// checkOutputLimit closes a session over client-output-buffer-limit.
func (c *session) checkOutputLimit() {
	if c.closed || c.class == classMaster || c.class == classReplica {
		return // a replica is limited by how far it is behind: see replica.go
	}
	if c.tooMuch(c.pendingBytes()) {
		c.close(byHardLimit)
		return
	}
	limit := c.srv.cfg.ClientOutputBufferLimits[c.class]
	n := c.limitedBytes()
	if limit.Hard > 0 && n >= limit.Hard {
		c.close(byHardLimit)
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
		c.close(bySoftLimit)
	}
}

// checkHardLimit dooms a session over its hard limit. Unlike checkOutputLimit it may
// run in the middle of a delivery: nothing is closed before the turn ends.
func (c *session) checkHardLimit() {
	if c.doomed != goesOn || c.class == classMaster || c.class == classReplica {
		return
	}
	limit := c.srv.cfg.ClientOutputBufferLimits[c.class].Hard
	if limit > 0 && c.limitedBytes() >= limit {
		c.doom(byHardLimit)
	}
}

// doom has the session closed at the end of the turn.
func (c *session) doom(why ending) {
	if c.doomed == goesOn {
		c.doomed = why
		c.srv.doomed = append(c.srv.doomed, c)
	}
}

// fitReplyBuffer is done for each session about once a second.
func (s *Server) fitReplyBuffer(c *session) {
	if s.debug.fixedReplyBuffers {
		return
	}
	switch c.fit.Adjust() {
	case -1:
		s.stats.replyShrinks++
	case 1:
		s.stats.replyExpands++
	}
	c.fit.Forget(s.loop.TurnWall, s.debug.replyPeakPeriod, c.outputEnd())
}
