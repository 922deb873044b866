package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
	"github.com/vedette-ha/vedette/server/loader"
)

// DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE]
func (s *Server) cmdDebugReload(ctx *command.Ctx) error {
	save, flush := true, true
	// With replication, load expired keys too, so that their deletion is propagated later.
	o := loader.Source{Path: s.rdbPath(), KeepExpired: s.isReplica() || s.propagating()}
	for _, a := range ctx.Args[2:] {
		switch {
		case resp.Is(a, "MERGE"):
			o.Merge = true
		case resp.Is(a, "NOFLUSH"):
			flush = false
		case resp.Is(a, "NOSAVE"):
			save = false
		default:
			return resp.Errorf("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.")
		}
	}
	s.postponeRewrite()
	if s.snap.saving() {
		s.snap.job.abort()
	}
	if save && s.saveNow() != nil {
		return resp.Errorf("ERR")
	}
	if flush {
		s.dropData()
	}
	if err := s.loadNow(o); err != nil {
		s.log.Warn().Msg(err.Error())
		return resp.Errorf("ERR Error trying to load the RDB dump, check server logs.")
	}
	s.log.Warn().Msg("DB reloaded by DEBUG RELOAD")
	ctx.Out.Status("OK")
	return nil
}

// DEBUG LOADAOF
func (s *Server) cmdDebugLoadAOF(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugging.Unknown(ctx)
	}
	s.postponeRewrite()
	parts, err := s.aof.Present()
	if err != nil {
		s.log.Warn().Msgf("Failed to load the AOF: %v", err)
		return errLoadAOF
	}
	if s.snap.saving() {
		s.snap.job.abort()
	}
	s.dropData()
	if err := s.loadNow(loader.Source{AppendOnly: parts, KeepExpired: true}); err != nil {
		s.log.Warn().Msg(err.Error())
		return errLoadAOF
	}
	s.dirty = 0
	s.log.Warn().Msg("Append Only File loaded by DEBUG LOADAOF")
	ctx.Out.Status("OK")
	return nil
}

var errLoadAOF = resp.Errorf("ERR Error trying to load the AOF files, check server logs.")
