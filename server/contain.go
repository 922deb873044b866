package server

import (
	"runtime/debug"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// A panic in a read-only command fails only that command, because it cannot have left data partially
// modified. See docs/internals/decisions/0018-panic-containment.md.

var errPanicked = resp.Errorf("ERR internal error: the command failed, see the log file")

// containable reports whether a panic in cmd can be recovered. Scripts and modules are excluded: they
// recover their own panics, and each command they call is checked separately.
func containable(cmd *command.Command) bool {
	return cmd.Has(command.ReadOnly) && !cmd.Script && cmd.Added == nil
}

// contain calls run on the event loop on behalf of cmd. If cmd is containable, a panic becomes an error
// and the partial reply is discarded.
func (c *session) contain(cmd *command.Command, run func(*command.Ctx) error) (err error) {
	if !containable(cmd) {
		return run(&c.ctx)
	}
	mark, depth, blocked := len(c.out.Buf), c.srv.effects.depth, c.blocked
	defer func() {
		if cause := recover(); cause != nil {
			if c.blocked != blocked {
				c.cancelBlock()
			}
			c.out.Buf, c.srv.effects.depth = c.out.Buf[:min(mark, len(c.out.Buf))], depth
			if cause == any(errReplyTooLarge) { // see limitReply
				err = errReplyTooLarge
			} else {
				err = c.srv.reportPanic(cmd, cause, debug.Stack())
			}
		}
	}()
	return run(&c.ctx)
}

// reportPanic logs and counts a contained panic, and returns the error for the client.
func (s *Server) reportPanic(cmd *command.Command, cause any, stack []byte) error {
	s.scripts.faults++
	s.log.Error().Str("command", cmd.Full).Msgf("A read-only command panicked: %v\n%s", cause, stack)
	return errPanicked
}

// containBackground runs background work for cmd. If it recovers a panic, it returns the panic value
// and stack.
func containBackground(cmd *command.Command, work func()) (cause any, stack []byte) {
	if containable(cmd) {
		defer func() {
			if cause = recover(); cause != nil {
				stack = debug.Stack()
			}
		}()
	}
	work()
	return nil, nil
}
