package server

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file reads and parses the input of a session, and passes each command to dispatch.go.

// readFrom performs one read and executes the complete commands. It reports whether it read any data.
func (s *Server) readFrom(c *session) bool {
	buf, n, fresh := c.ahead, len(c.ahead), true
	if c.ahead = nil; buf == nil {
		buf, fresh = c.readBuffer(s.rbuf)
		var err error
		if n, err = c.read(buf); err != nil {
			if !errors.Is(err, netpoll.ErrAgain) {
				c.readFailed(err)
			}
			return false
		}
	}
	s.stats.Reads++
	s.stats.ThreadedReads += uint64(min(s.threads.count, 1))
	s.sleeper.Read(c.readAt, s.loop.TurnMono)
	c.readAt = s.loop.TurnMono
	s.stats.NetIn += uint64(n)
	c.netIn += uint64(n)
	c.lastActive = s.loop.TurnWall
	if c.masterLink != nil {
		s.stats.NetReplIn += uint64(n)
		s.link.Received(n)
	}
	if fresh {
		c.consume(buf[:n])
		return true
	}
	c.in = c.in[:len(c.in)+n]
	switch {
	case !c.queryLimitOK():
	case c.isBlocked():
		c.account()
	default:
		c.consume(nil)
	}
	return true
}

// readBuffer returns the buffer for the next read. If the session has no pending input, that is the
// shared buffer and fresh is true. Otherwise it is the spare capacity of c.in.
func (c *session) readBuffer(shared []byte) (buf []byte, fresh bool) {
	if len(c.in) == 0 && !c.isBlocked() {
		return shared, true
	}
	if len(c.in) < c.fetched {
		return c.in[len(c.in):c.fetched], false
	}
	minFree := readSize / 4
	if c.masterLink != nil || c.srv.aof.SyncsAlways() && !c.isBlocked() && !c.isConnecting() {
		minFree = readSize // each read may cost an fsync and an ACK
	}
	// Grow by 50%, so that a command with many small arguments is not copied once per packet.
	need := len(c.in) + max(minFree, len(c.in)/2)
	// Only a large argument gets a buffer of its own size. A small one would limit all reads of its pipeline.
	if n := c.parser.Need(); n > max(len(c.in), readSize) {
		minFree, need = min(minFree, n-len(c.in)), c.preallocSize(n)
	}
	if cap(c.in)-len(c.in) < minFree {
		c.growInput(need)
	}
	if end := min(c.parser.Need(), cap(c.in)); end-len(c.in) >= netpoll.ReceiveMin {
		c.fetched = end
		return c.in[len(c.in):end], false
	}
	return c.in[len(c.in):cap(c.in)], false
}

// read reads available input into buf, which must come from readBuffer.
func (c *session) read(buf []byte) (int, error) {
	if len(c.in) >= c.fetched {
		if c.isMigrationSource() {
			buf = buf[:min(len(buf), migrationChunkSize)]
		}
		return c.conn.Read(buf)
	}
	n, err := c.conn.Receive(buf)
	if n == len(buf) {
		c.fetched = 0
	}
	return n, err
}

// preallocSize returns the buffer capacity for a large argument that ends at byte n. A client's
// declared length is allocated in steps. Lengths from the master or a migration source are trusted.
func (c *session) preallocSize(n int) int {
	if n >= minLargeSize {
		n = largeCapacity(n)
	}
	if c.parser.ArgumentStart() >= minLargeSize {
		n = max(n, 2*len(c.in)) // more large arguments may follow
	}
	if c.isMigrationSource() || c.masterLink != nil {
		return n
	}
	return rope.NextCapacity(len(c.in), n)
}

func (c *session) growInput(n int) {
	larger := rope.Append(c.srv.allocBuffer(n), c.in)
	c.srv.recycle(c.in)
	c.in = larger
}

// consume executes the complete commands in fresh, or in c.in if fresh is nil, and buffers the
// remainder.
func (c *session) consume(fresh []byte) {
	if c.share.wait != notWaiting {
		c.stopWaiting()
	}
	buf := fresh
	if fresh == nil {
		buf = c.in
	}
	c.sharedBytes = len(fresh)
	resumable := c.resumable != nil
	c.pipelining = resumable
	used := c.execute(buf)
	if resumable {
		c.pipelining = false
		c.srv.flushEffects()
	}
	c.sharedBytes = 0
	if c.closed {
		return
	}
	c.retainInput(buf[used:], fresh != nil)
	c.queueOutput()
	if c.out.Buf != nil && len(c.out.Buf) == 0 {
		c.releaseOutput() // no command had a reply
	}
	c.account()
}

// retainInput stores unexecuted input in c.in.
func (c *session) retainInput(rest []byte, fresh bool) {
	shared := c.inputShared
	c.inputShared = false
	size := max(len(rest), min(c.parser.Need(), readSize))
	switch {
	case len(rest) >= minLargeSize && !fresh: // moving it after every command would take quadratic time
		c.in = rest
	case shared:
		c.in = append([]byte(nil), rest...)
	case len(rest) == 0:
		c.srv.recycle(c.in)
		c.in = nil
	case fresh:
		c.in = append(c.srv.allocBuffer(size), rest...)
	case size < readSize && size <= cap(c.in)/4 && c.fetched == 0: // a slow client must not keep the room for a large read
		large := c.in
		c.in = append(c.srv.allocBuffer(size), rest...)
		c.srv.recycle(large)
	case len(rest) < len(c.in):
		c.in = append(c.in[:0], rest...)
	}
}

// execute runs the complete commands in buf and returns the number of bytes consumed.
func (c *session) execute(buf []byte) (used int) {
	if c.srv.threads.count == 0 || c.sharedBytes == 0 { // after an I/O thread's read, the cached clock is still current
		c.srv.cmdMono = c.srv.loop.Mono()
	}
	prefetched := 0 // number of upcoming commands whose keys are prefetched
	for !c.closed && c.closeAfterReply == disconnect.None && c.closeASAP == disconnect.None && !c.isBlocked() && !c.yielded && !c.srv.loop.Stopped {
		if c.srv.sliceOver() && used < len(buf) && c.preempts() {
			return used
		}
		args, n, err := c.parser.Next(buf[used:], c.limits())
		if c.class == classMaster && err == nil {
			err = resp.CheckStreamed(args, buf[used:used+n])
		}
		if err != nil {
			c.protocolError(err)
			return len(buf)
		}
		if n == 0 {
			c.ctx.Args = nil // do not pin the last command's memory while idle
			return used
		}
		if (c.srv.buffers.pressured || c.pendingBytes() > minWindow) && c.delaysCommand(args, len(buf)-used) {
			return used // the command is parsed again when the wait ends
		}
		if prefetched--; prefetched <= 0 && used+n < len(buf) {
			prefetched = c.srv.prefetcher.Pipeline(c.ctx.Space, c.ctx.DB, buf[used:])
		}
		if c.class == classMaster && buf[used] == '*' {
			c.srv.link.EndPadding()
		}
		if len(args) > 0 && n >= minLargeSize {
			c.runLarge(args, buf[used:], n)
		} else if len(args) > 0 {
			c.run(args)
		} else {
			proxyConn{c}.applyMarker(buf[used : used+n])
		}
		if c.isBlocked() && c.blocked.kind == blockedPaused {
			return used // the command is parsed again when the pause ends
		}
		if c.class != classNormal {
			c.streamed(buf[used:used+n], len(args) > 0)
		}
		used += n
	}
	return used
}

// limits returns the protocol limits, which are stricter for unauthenticated clients.
func (c *session) limits() *resp.Limits {
	if c.class == classMaster {
		return &c.srv.limits.stream
	}
	if c.authSatisfied() {
		return &c.srv.limits.client
	}
	return &c.srv.limits.unauthenticated
}

func (c *session) protocolError(err error) {
	if c == c.srv.master { // a partial resync would send the same bytes again
		c.srv.link.Halt("the stream is unreadable (" + err.Error() + ")")
		return
	}
	if pe, ok := errors.AsType[*resp.ProtocolError](err); ok {
		if !c.wantsNoReply() {
			c.out.Error("ERR " + pe.Error())
		}
		c.srv.stats.ErrorReply("ERR")
		c.srv.signals.Protocol(c.example(), pe)
	}
	c.closeAfter(disconnect.ProtocolError)
	c.in, c.fetched = nil, 0
	c.queueOutput()
}

// queryLimitOK closes the session and returns false if its pending input exceeds the limit. The
// parser's argument index counts too, because for many short arguments it is larger than the data.
func (c *session) queryLimitOK() bool {
	trusted := c.masterLink != nil && !c.isBlocked() // the master link is exempt unless it is blocked
	if limit := c.srv.cfg.ClientQueryBufferLimit; limit > 0 && int64(len(c.in)+c.parser.Held()) > limit && !trusted {
		c.close(disconnect.QueryLimit)
		return false
	}
	if c.exceedsUnauthLimit(len(c.in)) {
		c.close(disconnect.QueryLimit)
		return false
	}
	return true
}
