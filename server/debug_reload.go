package server

import (
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE]
func (s *Server) cmdDebugReload(ctx *command.Ctx) error {
	save, flush := true, true
	// With replicas, what has expired is loaded, too: when it goes they are told.
	o := loader.Source{Path: s.rdbPath(), KeepExpired: s.isReplica() || s.feeding()}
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
	if _, err := s.loadNow(loadOptions{Source: o}); err != nil {
		s.log.Warn().Msg(err.Error())
		return resp.Errorf("ERR Error trying to load the RDB dump, check server logs.")
	}
	s.log.Warn().Msg("DB reloaded by DEBUG RELOAD")
	ctx.Out.Status("OK")
	return nil
}

// present are the files with the data set as it is now; without appendonly those that it or
// BGREWRITEAOF has left.
func (a *appendOnly) present() ([]loader.Part, error) {
	switch {
	case a.tail != nil:
		return a.parts(), a.flushNow()
	case a.srv.cfg.AppendOnly:
		return nil, errors.New("a rewrite has yet to complete it")
	}
	c := a.srv.cfg
	folder, err := aof.Open(a.disk, filepath.Join(c.Dir, c.AppendDirname), c.AppendFilename)
	if err == nil && folder.Empty() {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	return partsOf(a.disk, folder), nil
}

// DEBUG LOADAOF
func (s *Server) cmdDebugLoadAOF(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugUnknown(ctx)
	}
	s.postponeRewrite()
	parts, err := s.aof.present()
	if err != nil {
		s.log.Warn().Msgf("The append-only file cannot be loaded: %v", err)
		return errLoadAOF
	}
	if s.snap.saving() {
		s.snap.job.abort()
	}
	s.dropData()
	if _, err := s.loadNow(loadOptions{Source: loader.Source{AppendOnly: parts, KeepExpired: true}}); err != nil {
		s.log.Warn().Msg(err.Error())
		return errLoadAOF
	}
	s.dirty = 0
	s.log.Warn().Msg("Append Only File loaded by DEBUG LOADAOF")
	ctx.Out.Status("OK")
	return nil
}

var errLoadAOF = resp.Errorf("ERR Error trying to load the AOF files, check server logs.")
