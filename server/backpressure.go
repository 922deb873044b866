package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file slows down the sessions that would add to the memory of clients while that is scarce. A waiting session's
// commands stay in its input buffer. Whatever calls consume ends the wait, and the session then decides anew.

// waitReason says why backpressure has stopped a session.
type waitReason uint8

const (
	notWaiting waitReason = iota
	// awaitsReader: the client has not read its replies. Its input is still read, because it may send its whole
	// pipeline first.
	awaitsReader
	awaitsRoomForReply   // the next command has recently had a large reply
	awaitsRoomForRequest // the session is receiving a large request
	awaitsUnblock        // the session is blocked, and input keeps arriving
)

const (
	// minWindow is the input or output, in bytes, with which a session never waits.
	minWindow = 64 << 10
	// maxLargeRequests limits backpressure.largeRequests, and maxKeyPrefix the bytes of each.
	maxLargeRequests, maxKeyPrefix = 4096, 128
)

// backpressure holds the sessions that wait for room in the budget.
type backpressure struct {
	delayed       int // sessions that wait for any reason
	forReply      roomQueue
	forRequest    roomQueue
	largeRequests map[requestKey]struct{} // those that have had a large reply
}

// roomQueue is a line of sessions, and since when each has waited. Over the limit, they continue one at a time.
type roomQueue struct {
	waiting    ordered.Map[*session, time.Duration]
	admitted   *session
	admittedAt time.Duration
}

// requestKey identifies requests that probably have replies of a similar size.
type requestKey struct {
	cmd *command.Command
	key string
}

func keyOfRequest(cmd *command.Command, args [][]byte) requestKey {
	const firstScriptKey = 3
	at := min(1, len(args)-1)
	if cmd.Script && len(args) > firstScriptKey {
		at = firstScriptKey
	}
	return requestKey{cmd, string(args[at][:min(len(args[at]), maxKeyPrefix)])}
}

// noteLargeReply is called after a command whose reply has more than minWindow bytes.
func (c *session) noteLargeReply(cmd *command.Command, args [][]byte, size int) {
	b := &c.srv.buffers
	c.share.largeReply = size
	if !c.srv.hasBudget() || !c.bearsLimits() || cmd.Name == "EXEC" { // its commands have been noted
		return
	}
	if b.largeRequests == nil || len(b.largeRequests) >= maxLargeRequests {
		b.largeRequests = map[requestKey]struct{}{}
	}
	b.largeRequests[keyOfRequest(cmd, args)] = struct{}{}
}

// expectsLargeReply reports whether args, or a command of the transaction that it executes, has had a large reply.
func (c *session) expectsLargeReply(args [][]byte) bool {
	large := c.srv.buffers.largeRequests
	cmd, err := c.commands.find(c.srv.table, args)
	if err != nil {
		return false
	}
	if c.multi == nil {
		_, found := large[keyOfRequest(cmd, args)]
		return found
	}
	for i := 0; cmd.Name == "EXEC" && i < len(c.multi.cmds); i++ {
		if _, found := large[keyOfRequest(c.multi.cmds[i].cmd, c.multi.cmds[i].args)]; found {
			return true
		}
	}
	return false
}

func (c *session) isWrite(args [][]byte) bool {
	cmd, err := c.commands.find(c.srv.table, args)
	return err == nil && cmd.Has(command.Write)
}

// receivesLargeRequest reports whether c has the beginning of a large request.
func (c *session) receivesLargeRequest() bool {
	return len(c.in) >= minWindow && max(len(c.in), c.parser.Need()) >= minLargeSize
}

// needsRoomForRequest reports whether the buffer for a large request has yet to grow.
func (c *session) needsRoomForRequest() bool {
	return c.receivesLargeRequest() && cap(c.in) < max(c.parser.Need(), len(c.in)+readSize/4)
}

func (s *Server) isOverBudget() bool {
	return s.buffers.pressured && s.clientMemory() > s.budget().Limit
}

// delaysCommand reports whether c must wait before it executes args, and then starts that wait. unexecuted is the
// size of its input from args on.
func (c *session) delaysCommand(args [][]byte, unexecuted int) bool {
	s, b := c.srv, &c.srv.buffers
	if !s.hasBudget() || !c.bearsLimits() || len(args) == 0 {
		return false
	}
	if c.pendingBytes() > minWindow {
		c.account()
	}
	// Keeping commands must take less memory than executing them. That is not so for writes with small replies, or
	// once the input exceeds the output.
	window := max(minWindow, int(b.pressureAt)/s.sessions.Len(), unexecuted)
	switch {
	case !b.pressured:
		return false
	case c.pendingBytes() > window && (!c.isWrite(args) || c.expectsLargeReply(args)):
		c.beginWait(awaitsReader)
	case c == b.forReply.admitted:
		b.forReply.admitted = nil
		return false
	// This wait pauses reads, so it must not depend on the client's own progress.
	case c.pendingBytes() <= minWindow && s.clientMemory()-int64(c.share.charge.Bytes) > s.budget().Limit && c.expectsLargeReply(args):
		c.beginWait(awaitsRoomForReply)
		b.forReply.waiting.Set(c, s.loop.TurnMono)
	default:
		return false
	}
	return true
}

// delaysRead is called for a read event of a session with buffered input. It reports whether further input must stay
// in the socket, and then starts that wait.
func (c *session) delaysRead() bool {
	s, b := c.srv, &c.srv.buffers
	switch {
	case c.share.readPaused:
		if netpoll.Broken(c.conn) { // the poller would repeat the event
			c.close(disconnect.PeerHangup)
		}
	case len(c.in) < minWindow || !b.pressured || c.share.wait != notWaiting || !c.bearsLimits():
		return false
	case c.isBlocked():
		if c.pendingBytes() > 0 && c.wantWrite {
			return false // the client may not read before it has sent everything
		}
		c.beginWait(awaitsUnblock)
	case c.needsRoomForRequest() && c != b.forRequest.admitted && s.isOverBudget():
		c.beginWait(awaitsRoomForRequest)
		b.forRequest.waiting.Set(c, s.loop.TurnMono)
	default:
		return false
	}
	return true
}

// delaysEOF reports whether c has commands to execute before it handles the end of its input, which it then reads again.
func (c *session) delaysEOF() bool {
	if c.share.wait != awaitsReader || c.resumable != nil { // a proxy half-closes only if its client has left
		return false
	}
	c.pauseReadForWait(true)
	return true
}

func (c *session) waitsForRoom() bool {
	return c.share.wait == awaitsRoomForReply || c.share.wait == awaitsRoomForRequest
}

func (c *session) beginWait(reason waitReason) {
	c.share.wait = reason
	c.srv.buffers.delayed++
	c.pauseReadForWait(reason != awaitsReader)
	c.srv.reportMemory()
}

// stopWaiting must be called only while c waits.
func (c *session) stopWaiting() {
	b := &c.srv.buffers
	b.forReply.waiting.Delete(c)
	b.forRequest.waiting.Delete(c)
	b.delayed--
	c.share.wait = notWaiting
	c.pauseReadForWait(false)
}

func (c *session) pauseReadForWait(on bool) {
	if c.share.readPaused != on {
		c.share.readPaused = on
		c.conn.PauseRead(on || c.readPaused)
	}
}

// reviewWait lets c continue if the client has read its replies, or the pressure has ended.
func (c *session) reviewWait() {
	pressured := c.srv.buffers.pressured
	switch {
	case c.share.wait == awaitsUnblock && !pressured:
		c.stopWaiting()
	case c.share.wait == awaitsReader && (!pressured || c.pendingBytes() <= minWindow):
		c.scheduleInput()
	}
}

// nextForRoom returns the queue whose first session may continue, or nil.
func (s *Server) nextForRoom() *roomQueue {
	b, now := &s.buffers, s.loop.TurnMono
	if q := &b.forRequest; q.waiting.Len() > 0 {
		// Incomplete requests free nothing while they all wait, so one of them always continues.
		done := q.admitted == nil || !q.admitted.receivesLargeRequest()
		if done || now-q.admittedAt >= stallTimeout || !s.isOverBudget() {
			return q
		}
	}
	for _, since := range b.forReply.waiting.All() {
		if now-max(since, b.forReply.admittedAt) >= stallTimeout || !s.isOverBudget() {
			return &b.forReply
		}
		break
	}
	return nil
}

// resumeForRoom continues the sessions that wait for room, as far as there is some.
func (s *Server) resumeForRoom() {
	for n := s.buffers.delayed; n > 0; n-- {
		q := s.nextForRoom()
		if q == nil {
			return
		}
		for c := range q.waiting.All() {
			q.admitted, q.admittedAt = c, s.loop.TurnMono
			c.consume(nil)
			break
		}
	}
}

// appendBudgetInfo appends the fields of the budget to INFO clients.
func (s *Server) appendBudgetInfo(b []byte) []byte {
	if !s.hasBudget() {
		return b
	}
	return info.Append(b, "client_memory_used", max(s.clientMemory(), 0), "client_memory_limit", s.budget().Limit,
		"client_memory_delayed_clients", s.buffers.delayed)
}
