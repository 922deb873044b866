package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
	"github.com/vedette-ha/vedette/server/memory"
)

// families returns the command table entries, grouped by family.
func (s *Server) families() [][]command.Row {
	return [][]command.Row{
		command.StringCommands(),
		command.BitmapCommands(),
		command.HashCommands(),
		command.StreamCommands(),
		command.HyperLogLogCommands(),
		command.GenericCommands(),
		command.SortCommands(),
		command.SetCommands(),
		command.ZSetCommands(),
		command.ListCommands(),
		command.GeoCommands(),
		command.ArrayCommands(),
		command.JSONCommands(),
		command.BloomCommands(),
		command.CuckooCommands(),
		command.CountsCommands(),
		command.TopCommands(),
		command.DigestCommands(),
		command.SeriesCommands(),
		command.VectorCommands(),
		command.SuggestionCommands(),
		command.OwnCommands(),
		s.connectionCommands(),
		s.clientCommands(),
		s.transactionCommands(),
		s.code.Commands(),
		s.pubsubCommands(),
		s.adminCommands(),
		s.aclCommands(),
		s.hotkeys.Commands(),
		{{Name: "CLUSTER FANOUT", Run: s.cmdClusterFanout}},
		s.persistenceCommands(),
		s.restores.Commands(),
		s.migrate.Commands(),
		s.replicationCommands(),
		s.acks.Commands(),
		s.node.Commands(),
		s.indexes.Commands(),
	}
}

// adminCommands: https://redis.io/docs/latest/commands/?group=server
func (s *Server) adminCommands() []command.Row {
	return slices.Concat(s.slowlog.Commands(), s.configCommands(), s.commandCommands(), s.latency.Commands(), memory.Commands(s.cfg, &s.loop, s.measureMemory), s.dataCommands(), []command.Row{
		{Name: "INFO", Run: s.cmdInfo},
		{Name: "DEBUG", Run: s.cmdDebug},
		{Name: "LOLWUT", Run: debugging.Lolwut},
		{Name: "MONITOR", Run: s.cmdMonitor},
	})
}

// commandCommands returns COMMAND and its subcommands, which are served from the command table.
func (s *Server) commandCommands() (rows []command.Row) {
	for _, a := range frontend.IntrospectionCommands(func() *command.Table { return s.table }, &s.cfg.ReplyVersion) {
		rows = append(rows, command.Row{Name: a.Name, Run: func(ctx *command.Ctx) error { return a.Run(ctx.Out, ctx.Args) }})
	}
	return rows
}
