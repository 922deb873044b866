package server

import (
	"cmp"
	"fmt"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// skipped tracks replicated commands that failed on this replica, including unknown commands. After the
// first one, the replica has diverged until the next full sync.
type skipped struct {
	count  uint64
	logged map[string]bool // command names logged since the last full sync
}

// maxSkippedNames bounds the number of distinct names logged, since the master can send arbitrary
// names.
const maxSkippedNames = 128

// skippedCommands returns the INFO field slave_skipped_commands. It is at least 1 on a diverged
// replica, because the divergence survives a restart and the count does not.
func (s *Server) skippedCommands() uint64 {
	if !s.repl.Stream().Dataset().Skipped {
		return 0
	}
	return max(1, s.skipped.count)
}

// recordSkipped records a failed command if it came from the master.
func (c *session) recordSkipped(cmd *command.Command, args [][]byte, err error) {
	if c.class != classMaster {
		return
	}
	s := c.srv
	s.stats.unexpectedErrors++
	s.skipped.count++
	s.noLoss.diverged = true
	s.repl.Skipped(s.loop.Now())
	name := string(args[0][:min(len(args[0]), 128)])
	if cmd != nil {
		name = cmd.Full
	}
	if s.skipped.logged[name] || len(s.skipped.logged) >= maxSkippedNames {
		return
	}
	if s.skipped.logged == nil {
		s.skipped.logged = make(map[string]bool)
	}
	s.skipped.logged[name] = true
	s.log.Error().Msgf("== CRITICAL == This replica is sending an error to its master: '%s' after processing the command '%s'. "+
		"Its data differs from the master's until the next full synchronization", s.forLog(err), name)
}

// haltsStream stops replication and returns true if a replicated command is about to fail and later
// commands depend on it. err is the result of the dispatch checks. It runs before the command is
// queued, so no part of an affected transaction is applied.
func (s *Server) haltsStream(cmd *command.Command, args [][]byte, err error) bool {
	var cause string
	switch name := args[0]; {
	case err != nil && (resp.Is(name, "SELECT") || resp.Is(name, "SWAPDB") || resp.Is(name, "MULTI") || resp.Is(name, "EXEC")):
		cause = fmt.Sprintf("%s failed (%v)", name, err)
	case err != nil:
	case cmd.Name == "SELECT":
		cause = s.missingDatabase(args[1])
		s.noMasterDB = s.noMasterDB && cause != ""
	case cmd.Name == "SWAPDB":
		cause = cmp.Or(s.missingDatabase(args[1]), s.missingDatabase(args[2]))
	case s.noMasterDB && (cmd.Has(command.Write) || cmd.Script):
		cause = "it writes to a database that does not exist on this replica. " + s.databaseAdvice()
	}
	if cause == "" {
		return false
	}
	s.stats.unexpectedErrors++
	s.skipped.count++
	s.noLoss.diverged = true
	s.repl.Halt(cause, s.loop.Now())
	s.applyReplActions()
	return true
}

// missingDatabase returns why a database cannot be used, or "" if it can.
func (s *Server) missingDatabase(index []byte) string {
	if n, ok := resp.ParseInt(index); ok && n >= 0 && n < int64(s.usableDatabases()) {
		return ""
	}
	return fmt.Sprintf("it uses database %.20s. %s", index, s.databaseAdvice())
}

// usableDatabases returns the number of databases that SELECT accepts.
func (s *Server) usableDatabases() int {
	if s.cfg.ClusterEnabled {
		return 1
	}
	return s.space.Databases()
}

func (s *Server) databaseAdvice() string {
	if s.cfg.ClusterEnabled {
		return "A cluster node has only database 0: move the master's keys there, and set its cluster-databases to 1"
	}
	return fmt.Sprintf("This server's database count is %d: increase the databases directive", s.space.Databases())
}
