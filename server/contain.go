package server

import (
	"runtime/debug"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// A panic in a read-only command fails that command only: it cannot have left data half changed.
// See docs/decisions/0018-a-fault-costs-one-call.md.

var errPanicked = resp.Errorf("ERR internal error: the command failed, see the log file")

// containable reports whether the server survives a panic in cmd. Scripts and modules are excluded:
// they contain their own faults, and each command that they call is judged separately.
func containable(cmd *command.Command) bool {
	return cmd.Has(command.ReadOnly) && !cmd.Script && cmd.Added == nil
}

// contain runs a part of cmd on the loop. If cmd is containable, a panic becomes an error, and the
// partial reply is discarded.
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
			err = c.srv.reportPanic(cmd, cause, debug.Stack())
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

// containAside runs background work of cmd, and returns the cause and stack of a contained panic.
func containAside(cmd *command.Command, work func()) (cause any, stack []byte) {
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
