package server

import (
	"slices"

	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
	"github.com/vedette-ha/vedette/server/memory"
)

// adminCommands: https://redis.io/docs/latest/commands/?group=server
func (s *Server) adminCommands() []command.Row {
	return slices.Concat(s.slowlog.Commands(), s.configCommands(), s.commandCommands(), s.latency.Commands(), memory.Commands(s.cfg, &s.loop, s.measureMemory), s.dataCommands(), []command.Row{
		{Name: "INFO", Run: s.cmdInfo},
		{Name: "DEBUG", Run: s.cmdDebug},
		{Name: "LOLWUT", Run: debugging.Lolwut},
		{Name: "MONITOR", Run: s.cmdMonitor},
	})
}
