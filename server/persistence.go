package server

import (
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist"
)

// persistenceCommands: https://redis.io/docs/latest/commands/?group=server
func (s *Server) persistenceCommands() []command.Row {
	return []command.Row{
		{Name: "SAVE", Run: s.snap.SaveCommand},
		{Name: "BGSAVE", Run: func(ctx *command.Ctx) error { return s.snap.BGSaveCommand(ctx, sessionOf(ctx).inExec) }},
		{Name: "LASTSAVE", Run: s.snap.LastSaveCommand},
		{Name: "BGREWRITEAOF", Run: func(ctx *command.Ctx) error { return s.aof.RewriteCommand(ctx.Out, sessionOf(ctx).inExec) }},
		{Name: "SHUTDOWN", Run: s.cmdShutdown},
	}
}

// snapshotHost adapts the server to snapshot.Host.
type snapshotHost struct{ s *Server }

func (h snapshotHost) Functions() [][]byte { return h.s.code.Engine.Codes() }
func (h snapshotHost) UsedMemory() int64   { return h.s.usedMemory() }
func (h snapshotHost) Alive()              { h.s.onIteration() }
func (h snapshotHost) Partial() bool       { return h.s.hasPartialData() }
func (h snapshotHost) Saved()              { h.s.missing.Saved() }
func (h snapshotHost) ApplyActions()       { h.s.replicator.Apply() }

func (h snapshotHost) DropsSyncFile() bool { return h.s.missing.DropsSyncFile(h.s.gate.Supervised()) }

// Aux returns the RDB aux fields that belong to the dataset: those of indexAux, the import
// marker, and the table of proxy sessions.
func (h snapshotHost) Aux() []persist.Aux {
	s := h.s
	aux := s.indexAux()
	if s.restores.Importing() { // under the key of the sessions, because a restored backup must have neither
		aux = append(aux, persist.Aux{Key: rdb.AuxSessions, Value: string(resp.AppendCommand(nil, pingName, s.restores.MarkerMessage()))})
	}
	for message := range s.proxies.Snapshot() {
		aux = append(aux, persist.Aux{Key: rdb.AuxSessions, Value: string(resp.AppendCommand(nil, pingName, message))})
	}
	return aux
}

// hasPartialData reports whether the keyspace may be incomplete, and so must not be saved.
func (s *Server) hasPartialData() bool {
	return s.loads.Active() || s.restores.Loading() || s.repl.Damaged()
}
