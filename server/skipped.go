package server

import (
	"github.com/vedette-ha/vedette/server/command"
)

// skipped are the commands of our master's stream that failed here, unknown ones among
// them. From the first on our data differ from the master's; a full synchronization mends
// that.
type skipped struct {
	count uint64
	told  map[string]bool // by name, since the last full synchronization
}

// skippedNamesMax bounds how many names of commands are told: the master could send any.
const skippedNamesMax = 128

// skippedCommands is slave_skipped_commands. The count does not survive a restart, but the divergence does.
func (s *Server) skippedCommands() uint64 {
	if !s.repl.Stream().Dataset().Skipped {
		return 0
	}
	return max(1, s.skipped.count)
}

// noteSkipped takes note of an error that a command of our master's stream ended with.
func (c *session) noteSkipped(cmd *command.Command, args [][]byte, err error) {
	if c.class != classMaster {
		return
	}
	s := c.srv
	s.stats.unexpectedErrors++
	s.skipped.count++
	s.noLoss.spoiled = true
	s.repl.Skipped(s.loop.Now())
	name := string(args[0][:min(len(args[0]), 128)])
	if cmd != nil {
		name = cmd.Full
	}
	if s.skipped.told[name] || len(s.skipped.told) >= skippedNamesMax {
		return
	}
	if s.skipped.told == nil {
		s.skipped.told = make(map[string]bool)
	}
	s.skipped.told[name] = true
	s.log.Error().Msgf("== CRITICAL == This replica is sending an error to its master: '%s' after processing the command '%s'. "+
		"Its data differ from the master's until the next full synchronization", s.forLog(err), name)
}
