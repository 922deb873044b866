package server

import (
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// readsWithoutFlag reports whether a command reveals the dataset although Redis does not flag it as a read.
func readsWithoutFlag(name string) bool {
	switch name {
	case "CLUSTER COUNTKEYSINSLOT", "CLUSTER GETKEYSINSLOT", "CLUSTER SLOT-STATS", "CLUSTER DEFINITIONS", "FUNCTION DUMP", "FUNCTION LIST":
		return true
	}
	return false
}

// refuseStaleReads makes the commands of readsWithoutFlag fail whenever reads do. It wraps their handlers,
// so that it also applies in transactions and scripts.
func (s *Server) refuseStaleReads(families [][]command.Row) [][]command.Row {
	for _, rows := range families {
		for i, row := range rows {
			if !readsWithoutFlag(row.Name) {
				continue
			}
			rows[i].Run = func(ctx *command.Ctx) error {
				if err := s.repl.Stale(replication.Reads, s.loop.Now()).Err(); err != nil {
					return err
				}
				return row.Run(ctx)
			}
		}
	}
	return families
}
