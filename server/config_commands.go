package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// configCommands: https://redis.io/docs/latest/commands/config/
func (s *Server) configCommands() []command.Row {
	return []command.Row{
		{Name: "CONFIG GET", Run: s.cmdConfigGet},
		{Name: "CONFIG SET", Run: s.cmdConfigSet},
		{Name: "CONFIG REWRITE", Run: s.cmdConfigRewrite},
		{Name: "CONFIG RESETSTAT", Run: s.cmdConfigResetStat},
		{Name: "CONFIG HELP", Run: cmdConfigHelp},
	}
}

// CONFIG GET parameter [parameter ...]
func (s *Server) cmdConfigGet(ctx *command.Ctx) error {
	patterns := make([]string, len(ctx.Args)-2)
	for i, a := range ctx.Args[2:] {
		patterns[i] = string(a)
	}
	get := s.cfg.Get
	if isRestricted(ctx) {
		get = s.cfg.GetPublic
	}
	pairs := get(patterns...)
	ctx.Out.Map(len(pairs))
	for _, p := range pairs {
		ctx.Out.BulkString(p.Name)
		ctx.Out.BulkString(p.Value)
	}
	return nil
}

// CONFIG SET parameter value [parameter value ...]
func (s *Server) cmdConfigSet(ctx *command.Ctx) error {
	if len(ctx.Args)%2 != 0 {
		return resp.ErrSyntax
	}
	var pairs []config.Pair
	var names []string
	for i := 2; i < len(ctx.Args); i += 2 {
		names = append(names, string(ctx.Args[i]))
		pairs = append(pairs, config.Pair{Name: names[len(names)-1], Value: string(ctx.Args[i+1])})
	}
	by := config.SetContext{Loading: s.loads.Active() || s.restores.Running(), Local: sessionOf(ctx).isLocal()}
	record := s.changeLog.WatchSettings(sessionOf(ctx), names)
	persisted := s.cfg.Persists()
	if err := s.cfg.Set(pairs, by); err != nil {
		return err
	}
	record()
	if persisted && !s.cfg.Persists() {
		s.log.Warn().Msg("CONFIG SET has ended all persistence: with neither the AOF nor save points, a restart loses the data")
	}
	s.applyConfig()
	if idle := s.cfg.Idle(names...); len(idle) > 0 {
		s.log.Warn().Strs("directives", idle).Msg("CONFIG SET: accepted, but has no effect in Vedette")
	}
	ctx.Out.Status("OK")
	return nil
}

// CONFIG REWRITE
func (s *Server) cmdConfigRewrite(ctx *command.Ctx) error {
	if s.cfg.File() == "" {
		return resp.Errorf("ERR The server is running without a config file")
	}
	if err := s.cfg.Rewrite(); err != nil {
		s.log.Warn().Msgf("CONFIG REWRITE failed: %s. %s is unchanged, so a restart will use the old settings", err, s.cfg.File())
		return resp.Errorf("ERR Rewriting config file: %s (%s)", err, s.cfg.File())
	}
	s.log.Info().Msg("CONFIG REWRITE executed with success.")
	ctx.Out.Status("OK")
	return nil
}

// CONFIG RESETSTAT
func (s *Server) cmdConfigResetStat(ctx *command.Ctx) error {
	s.stats.Reset(s.space.Stats(), s.code.Engine.Memory().Evicted)
	s.evictor.ResetStats()
	s.aof.ResetStats()
	s.snap.ResetStats()
	s.requests.ResetTotals()
	s.repl.ResetStats()
	s.table.Each(func(cmd *command.Command) { cmd.Stats.Reset() })
	ctx.Out.Status("OK")
	return nil
}

// CONFIG HELP
func cmdConfigHelp(ctx *command.Ctx) error {
	ctx.Help(
		"GET <pattern>",
		"    Show the directives whose names match <pattern>, and their values.",
		"SET <directive> <value>",
		"    Change a directive at runtime.",
		"RESETSTAT",
		"    Reset the statistics reported by INFO.",
		"REWRITE",
		"    Write the current configuration to the configuration file.",
	)
	return nil
}
