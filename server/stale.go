package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// checkNotStale returns an error reply if this server may be stale for one of paths.
func (s *Server) checkNotStale(paths replication.Path) error {
	if reason := s.repl.Stale(paths, s.loop.Now()); reason != replication.NotStale {
		return resp.Errorf("MASTERDOWN Refused because %s", reason)
	}
	return nil
}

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
				if err := s.checkNotStale(replication.Reads); err != nil {
					return err
				}
				return row.Run(ctx)
			}
		}
	}
	return families
}
