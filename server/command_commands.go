package server

import (
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/server/command"
)

// commandCommands returns COMMAND and its subcommands, which are served from the command table.
func (s *Server) commandCommands() (rows []command.Row) {
	for _, a := range frontend.IntrospectionCommands(func() *command.Table { return s.table }) {
		rows = append(rows, command.Row{Name: a.Name, Run: func(ctx *command.Ctx) error { return a.Run(ctx.Out, ctx.Args) }})
	}
	return rows
}
