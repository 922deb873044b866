package server

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/server/command"
)

// failingCommands finds the commands of which most calls get an application error, such as WRONGTYPE, or fail
// without an error reply. It has an entry from a command's first error until a period in which it mostly succeeds.
type failingCommands map[*command.Command]*failingCommand

type failingCommand struct {
	judged      bool   // false in the first period, whose earlier calls were not counted
	callsBefore uint64 // when this period began
	failed      uint64 // in this period
	example     info.Example
	noScript    bool // the example is NOSCRIPT
	undefined   bool // the example names a script, function, index or consumer group that does not exist
}

// noteApplicationError counts an error that the arguments or the data of c's command caused.
func (c *session) noteApplicationError(err *resp.Error, fromScript bool) {
	if f := c.countFailure(c.ctx.Cmd); f != nil {
		f.noScript = !fromScript && err.Prefix() == "NOSCRIPT"
		f.example.Text, f.undefined = signals.DescribeApplicationError(c.ctx.Cmd.Full, err, fromScript)
	}
}

// noteSilentFailure counts a call of cmd that has failed without an error reply.
func (c *session) noteSilentFailure(cmd *command.Command, text string) {
	if f := c.countFailure(cmd); f != nil {
		f.example.Text = text
	}
}

// countFailure counts a failed call. For the first of a period, it returns the entry, whose example needs a text.
func (c *session) countFailure(cmd *command.Command) *failingCommand {
	s := c.srv
	if cmd == nil || c.control || c.conn == nil || c == s.scripts.caller {
		return nil
	}
	f := s.requests.failing[cmd]
	if f == nil {
		if s.requests.failing == nil {
			s.requests.failing = failingCommands{}
		}
		f = &failingCommand{}
		s.requests.failing[cmd] = f
	}
	if f.failed++; f.failed > 1 {
		return nil
	}
	f.example = c.example()
	f.example.Command = cmd.Full
	return f
}

// recordFailingCommands ends a period. A failing command is only a hint, unless it needs something that an operator
// may have removed.
func (s *Server) recordFailingCommands() {
	if len(s.requests.failing) == 0 {
		return
	}
	reloading := s.loadedScripts()
	for cmd, f := range s.requests.failing {
		calls := cmd.Stats.Calls - min(f.callsBefore, cmd.Stats.Calls) // CONFIG RESETSTAT clears them
		switch {
		case !f.judged || calls == 0 || f.noScript && reloading:
		case 2*f.failed <= calls, f.example.Text == info.WatchConflict && 10*f.failed < 9*calls: // retries are normal with WATCH
			delete(s.requests.failing, cmd)
		case f.undefined && s.changeLog.HasRemoval():
			s.signals.Record(info.SignalFailingCommand, info.SignalRefusal, f.example)
		case f.example.Text != "":
			s.signals.Record(info.SignalFailingCommand, info.SignalProbe, f.example)
		}
		f.judged, f.callsBefore, f.failed = true, cmd.Stats.Calls, 0
	}
}

// loadedScripts reports whether a client has sent a script's source since the last call.
func (s *Server) loadedScripts() bool {
	before := s.requests.scriptLoads
	s.requests.scriptLoads = 0
	s.table.Each(func(cmd *command.Command) {
		if cmd.Name == "EVAL" || cmd.Name == "EVAL_RO" || cmd.Name == "SCRIPT LOAD" {
			s.requests.scriptLoads += cmd.Stats.Calls
		}
	})
	return s.requests.scriptLoads != before
}
