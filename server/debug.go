package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
	"github.com/vedette-ha/vedette/server/internal/restore"
)

// debugCommands returns the DEBUG subcommands that need server state; package debugging has others.
// They are not in the command table and are not for production use.
func (s *Server) debugCommands() []command.Row {
	return []command.Row{
		{Name: "LOADAOF", Run: s.cmdDebugLoadAOF},
		{Name: "QUICKLIST-PACKED-THRESHOLD", Run: s.cmdDebugPlainThreshold},
		{Name: "RELOAD", Run: s.cmdDebugReload},
		{Name: "CLIENT-EVICTION", Run: s.cmdDebugClientEviction},
		{Name: "REPLYBUFFER", Run: s.cmdDebugReplyBuffer},
		{Name: "CHANGE-REPL-ID", Run: s.cmdDebugChangeReplID},
	}
}

// DEBUG subcommand [argument ...]
func (s *Server) cmdDebug(ctx *command.Ctx) error {
	if s.restores.Running() { // several subcommands replace the dataset or its replication ID
		return restore.ErrRestoring
	}
	for _, r := range slices.Concat(s.debugCommands(), debugging.Commands(s.cfg, &s.log), s.node.DebugCommands(), s.debugSwitches(), s.crashCommands()) {
		if resp.Is(ctx.Args[1], r.Name) {
			return r.Run(ctx)
		}
	}
	return debugging.Unknown(ctx)
}

// DEBUG CHANGE-REPL-ID
func (s *Server) cmdDebugChangeReplID(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugging.Unknown(ctx)
	}
	s.log.Info().Msg("Changing replication IDs after receiving change-repl-id")
	s.repl.Stream().Renew()
	ctx.Out.Status("OK")
	return nil
}
