package debugging

import (
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/list"
)

// DEBUG LISTPACK key
func (s *commands) cmdListpack(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return Unknown(ctx)
	}
	e, ok := ctx.DB.Peek(ctx.Args[2])
	if !ok {
		return resp.ErrNoSuchKey
	}
	lp := e.Bytes()
	if l, isList := e.Object().(*list.List); isList && l.Packed() {
		lp = l.Listpack()
	}
	if e.Encoding() != keyspace.Listpack || lp == nil {
		return resp.Errorf("ERR Not a listpack encoded object.")
	}
	s.logListpack(lp, true)
	ctx.Out.Status("Listpack structure printed on stdout")
	return nil
}

// DEBUG QUICKLIST key [0 | 1]
func (s *commands) cmdQuicklist(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 && len(ctx.Args) != 4 {
		return Unknown(ctx)
	}
	e, ok := ctx.DB.Peek(ctx.Args[2])
	if !ok {
		return resp.ErrNoSuchKey
	}
	l, isList := e.Object().(*list.List)
	if !isList || l.Packed() {
		return resp.Errorf("ERR Not a quicklist encoded object.")
	}
	full := len(ctx.Args) == 4 && string(ctx.Args[3]) != "0"
	s.log.Warn().Int("nodes", l.Nodes()).Int("elements", l.Len()).Msg("Quicklist")
	l.EachNode(func(data []byte, plain bool) {
		if plain {
			s.log.Warn().Int("bytes", len(data)).Msg("Plain node")
			return
		}
		s.logListpack(data, full)
	})
	ctx.Out.Status("Quicklist structure printed on stdout")
	return nil
}

// logListpack logs a listpack's size and, optionally, its elements.
func (s *commands) logListpack(lp []byte, elements bool) {
	s.log.Warn().Int("bytes", len(lp)).Int("elements", listpack.Len(lp)).Msg("Listpack")
	if !elements || s.cfg.HideUserDataFromLog {
		return
	}
	for at := listpack.First(lp); at >= 0; at = listpack.Next(lp, at) {
		e := listpack.Get(lp, at)
		s.log.Warn().Int("offset", at).Bool("integer", e.IsInt).Bytes("element", e.Append(nil)).Msg("Listpack element")
	}
}
