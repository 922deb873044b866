package server

import (
	"io"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/slowlane"
	"github.com/vedette-ha/vedette/server/internal/stuck"
)

// This file shares the event loop's time. The slow commands of one client take turns, so that other clients wait for
// one of them at most. Package slowlane has the rules.

// sharesTime reports whether the session's current command may have to wait in the slow lane.
func (c *session) sharesTime(cmd *command.Command) bool {
	queued := c.multi != nil && !runsInMulti(cmd)
	return c.srv.cfg.FairClientLimits && c.conn != nil && c.user != nil && c.bearsLimits() && !queued && !cmd.Has(command.NoAuth)
}

func (c *session) asSender(cmd *command.Command, args [][]byte) slowlane.Sender {
	return slowlane.Sender{Client: c.usage(0).Client, Script: stuck.Call{Cmd: cmd, Args: args}.Script()}
}

// awaitsSlowTurn reports whether c must wait before it runs cmd, and then postpones that.
func (c *session) awaitsSlowTurn(cmd *command.Command, args [][]byte) bool {
	lane := &c.srv.sched.slow
	if !lane.Knows(cmd) || !c.sharesTime(cmd) || c.srv.scripts.busy.on || !lane.Join(cmd, c.asSender(cmd, args), c) {
		return false
	}
	c.holdInput()
	return true
}

// noteDuration is called after a command that was slow, and after any other while some are known to be.
func (c *session) noteDuration(cmd *command.Command, args [][]byte, took time.Duration) {
	lane := &c.srv.sched.slow
	if took < slowlane.Threshold && c.bearsLimits() {
		lane.NoteTraffic()
	}
	if (took >= slowlane.Threshold || lane.Knows(cmd)) && !c.closed && c.sharesTime(cmd) {
		lane.Ran(cmd, c.asSender(cmd, args), c, took, c.srv.cmdMono)
	}
}

// runSlowLane runs waiting commands until one is slow, or a time slice is over.
func (s *Server) runSlowLane() {
	lane := &s.sched.slow
	lane.Sweep(s.cmdMono)
	for first := true; s.untilSlowTurn() == 0 && !s.loop.Stopped && (first || !s.sliceOver()); first = false {
		if first {
			s.startSlice()
		}
		c := lane.Next()
		if c.releaseInput() {
			c.consume(nil)
		}
	}
}

// untilSlowTurn returns the time until runSlowLane has work to do, or -1.
func (s *Server) untilSlowTurn() time.Duration {
	return s.sched.slow.Wait(s.cmdMono, len(s.sched.queue) > 0)
}

// maxPatterns limits the patterns of one connection, because each of them slows down every PUBLISH.
const maxPatterns = 10_000

var errTooManyPatterns = resp.Errorf("ERR a connection may subscribe to at most %d patterns; use PUNSUBSCRIBE, or SUBSCRIBE to channels", maxPatterns)

func (c *session) exceedsPatterns(cmd *command.Command, args [][]byte) bool {
	return cmd.Name == "PSUBSCRIBE" && c.srv.cfg.FairClientLimits && c.subs.Of(frontend.Patterns)+len(args)-1 > maxPatterns
}

// holdInput postpones the current command. Further input stays in the socket, which slows down a pipelining client too.
func (c *session) holdInput() {
	c.pauseRead(true)
	c.block(&blocked{kind: blockedPaused})
}

// releaseInput undoes holdInput, and reports whether the command is still to run.
func (c *session) releaseInput() bool {
	if c.closed {
		return false
	}
	if c.srv.loop.Poller.HungUp(c.conn) {
		c.readFailed(io.EOF) // the client has given up, and may have sent newer writes elsewhere
		return false
	}
	c.endBlock()
	c.pauseRead(false)
	return true
}
