package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/blocking"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/loop"
)

// Reasons for which a session is blocked.
const (
	blockedPaused     = "pause"  // the command is postponed and has not run yet
	blockedAcks       = "wait"   // waiting for replica ACKs
	blockedKeys       = "keys"   // waiting for keys, as in BLPOP
	blockedDeferred   = "later"  // waiting for a deferred reply; see Later
	blockedBackground = "aside"  // a background goroutine is building the reply
	blockedSliced     = "search" // waiting for time-sliced work
)

var errUnblockedRole = resp.Errorf("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")

// blocked is the state of a blocked session. Further input accumulates in session.in.
type blocked struct {
	kind     string
	timer    *loop.Timer
	onCancel func() // unregisters the wait; may be nil
	timedOut func() // writes the timeout reply; nil if CLIENT UNBLOCK does not apply

	cmd   *command.Command
	args  [][]byte       // a copy made by command.CopyArgs
	spent time.Duration  // execution time so far
	wait  *blocking.Wait // set if kind is blockedKeys
}

func (c *session) isBlocked() bool { return c.blocked != nil }

// awaitsReply reports whether the session is blocked in a command that has started but not yet replied.
func (c *session) awaitsReply() bool { return c.blocked != nil && c.blocked.kind != blockedPaused }

// MayWait implements command.Client. It reports whether the current command may defer its reply.
func (c *session) MayWait() bool {
	return !c.inExec && !c.deniesBlocking() && c.class != classMaster && c.class != classReplica
}

// deniesBlocking reports whether the session is internal. Such sessions have no connection and cannot
// block.
func (c *session) deniesBlocking() bool { return c.conn == nil }

// Wrote implements command.Client. It records the current replication offset as the client's last
// write, for WAIT.
func (c *session) Wrote() { c.written.At = c.srv.repl.Stream().Offset() }

// block suspends command execution for this session until unblock is called.
func (c *session) block(b *blocked) {
	c.blocked = b
	c.srv.blockedCount++
}

// blockFor blocks the session in the current command. When timeout expires, b.timedOut writes the
// reply. Zero means no timeout.
func (c *session) blockFor(b *blocked, timeout time.Duration) {
	b.cmd, b.args = c.ctx.Cmd, command.CopyArgs(c.ctx.Args)
	if timeout > 0 {
		b.timer = c.srv.loop.After(timeout, func() {
			if b.cmd.Name == "WAIT" || b.cmd.Name == "WAITAOF" {
				c.noteSilentFailure(b.cmd, info.TooFewAcks)
			}
			c.endWait(b.timedOut)
		})
	}
	c.block(b)
}

// unblock resumes the session. Buffered input is executed in this event-loop iteration or the next.
func (c *session) unblock() {
	if c.endBlock() != nil {
		c.resume()
	}
}

// endBlock clears and returns the blocked state. It returns nil if the session was not blocked.
func (c *session) endBlock() *blocked {
	b := c.blocked
	if b != nil {
		c.blocked = nil
		c.srv.blockedCount--
		c.srv.loop.Cancel(b.timer)
	}
	return b
}

// resume queues the session's output and schedules its buffered input for execution.
func (c *session) resume() {
	c.queueOutput()
	c.scheduleInput()
}

// scheduleInput has the session's buffered input executed in this event-loop iteration or the next.
func (c *session) scheduleInput() {
	if len(c.in) > 0 && !c.resuming {
		c.resuming = true
		c.srv.resumed = append(c.srv.resumed, c)
	}
}

// cancelBlock clears the blocked state and unregisters the wait, without replying.
func (c *session) cancelBlock() {
	if b := c.endBlock(); b != nil && b.onCancel != nil {
		b.onCancel()
	}
}

// Later implements command.Client. It blocks the client until the returned function is called.
func (c *session) Later(onDone func()) command.Answer {
	b := &blocked{kind: blockedDeferred, onCancel: onDone}
	c.blockFor(b, 0)
	return func(reply func() error) {
		if c.blocked == b {
			c.completeWait(reply)
		}
	}
}

// runPostponed re-executes the blocked command from the start, unless the wait b has already ended.
func (c *session) runPostponed(b *blocked) {
	if c.blocked != b {
		return
	}
	s := c.srv
	c.endBlock()
	cmd, err := c.commands.find(s.table, b.args)
	if err == nil {
		err = c.admit(cmd, b.args, true)
	}
	if c.runOnce(cmd, b.args, err); c.blocked == nil {
		c.resume()
	}
	s.keyWaits.Serve()
}

// endWait writes the reply to the blocked command and unblocks the session.
func (c *session) endWait(reply func()) {
	c.completeWait(func() error {
		reply()
		return nil
	})
}

// failWait unblocks the session with an error reply.
func (c *session) failWait(err error) { c.completeWait(func() error { return err }) }

func (c *session) completeWait(reply func() error) {
	b := c.blocked
	if b.onCancel != nil {
		b.onCancel()
	}
	mark := c.startReply()
	if err := c.contain(b.cmd, func(*command.Ctx) error { return reply() }); err != nil {
		c.srv.replyError(c, err)
		b.cmd.Stats.Failed++
	}
	c.srv.account(c, b.cmd, b.args, b.spent, len(c.out.Buf)-mark)
	if c.srv.noLoss.IsMaster() {
		c.noteKeyAccess(b.cmd, false)
	}
	c.afterReply(b.cmd, mark)
	c.unblock()
}

// failWaits unblocks and disconnects blocked clients after this server is demoted. During a failover
// they get no error reply: a disconnected client reconnects and finds the new master, but some clients,
// such as Celery workers, exit on an error.
func (s *Server) failWaits() {
	isFailover := s.repl.FailoverState() != replication.NoFailover
	s.sessions.Each(func(c *session) {
		switch {
		case !c.awaitsReply(), c.blocked.kind == blockedShutdown && s.shutdown.WantsSuccessor():
		case c.attrs.Redirect && s.cluster == nil && c.blocked.kind == blockedKeys:
			// During a failover, clients are redirected only after the target replica is promoted.
			if !isFailover {
				c.failWait(s.errRedirect())
			}
		case isFailover:
			c.close(disconnect.Demoted)
		default:
			c.closeAfter(disconnect.Demoted)
			c.failWait(errUnblockedRole)
		}
	})
}

// keyWaiter adapts a session to blocking.KeyClient.
type keyWaiter struct{ c *session }

func (w keyWaiter) Paused() bool { return w.c.isPaused(w.c.blocked.cmd) }

func (w keyWaiter) Retry(args [][]byte) {
	c := w.c
	if c.srv.loop.Poller.HungUp(c.conn) {
		if !c.halfClose() { // either way it pops nothing: the element of a dead client would be lost
			c.scheduleClose(disconnect.PeerHangup)
		}
		return
	}
	if args != nil {
		c.blocked.args = args
	}
	c.retryBlocked()
}

// retryBlocked re-executes a command that is blocked on keys. The command either replies or blocks
// again.
func (c *session) retryBlocked() {
	s, b := c.srv, c.blocked
	s.keyWaits.Remove(b.wait)
	c.blocked = nil
	s.blockedCount--
	c.retrying = b
	c.runOnce(b.cmd, b.args, c.admit(b.cmd, b.args, true))
	c.retrying = nil
	if c.blocked == b {
		return
	}
	s.loop.Cancel(b.timer)
	c.resume()
}

// callOnTimeout produces the reply to a timed-out command by running it with args, which must make it
// read-only.
func (c *session) callOnTimeout(b *blocked, args [][]byte) {
	c.retrying = b
	c.srv.call(c, b.cmd, args)
	c.retrying = nil
}

// ackHost adapts the server to blocking.AckHost.
type ackHost struct{ s *Server }

func (h ackHost) Client(ctx *command.Ctx) blocking.AckClient { return ackWaiter{sessionOf(ctx)} }
func (h ackHost) IsReplica() bool                            { return h.s.isReplica() }

func (h ackHost) Acked(offset replication.Offset, fsynced bool) (n int) {
	for _, r := range h.s.repl.Replicas() {
		n += bit.Of(r.Acked(offset, fsynced) && countsForWait(r))
	}
	return n
}

func (h ackHost) Fsynced(offset replication.Offset) bool { return h.s.aof.Durable(offset) }

// ackWaiter adapts a session to blocking.AckClient.
type ackWaiter struct{ *session }

func (c ackWaiter) Written() replication.Offset { return c.written.At }
func (c ackWaiter) Unblock(reply func() error)  { c.completeWait(reply) }

func (c ackWaiter) Block(timeout time.Duration, ended, timedOut func()) {
	c.blockFor(&blocked{kind: blockedAcks, onCancel: ended, timedOut: timedOut}, timeout)
}

// postponed holds the sessions whose next command has not been admitted yet.
type postponed struct {
	byPause     sessionSet
	bySentinels sessionSet // see awaitsScript and checkQuarantine
	bySlot      sessionSet // the ownership of the command's slot is being transferred
}

// postpone leaves the current command in the input buffer until unblockAll is called for waiting.
func (c *session) postpone(waiting *sessionSet) {
	c.block(&blocked{kind: blockedPaused, onCancel: func() { waiting.Delete(c) }})
	waiting.Set(c, struct{}{})
}

// unblockAll resumes postponed sessions. Commands that must still wait are postponed again.
func unblockAll(waiting *sessionSet) {
	all := *waiting
	*waiting = sessionSet{}
	for c := range all.All() {
		c.unblock()
	}
}

// pauseEnded retries what a pause has postponed.
func (s *Server) pauseEnded() {
	if !s.paused.Any() {
		s.demotion.holding, s.demotion.grace = false, false
	}
	unblockAll(&s.postponed.byPause)
	s.keyWaits.Serve()
}
