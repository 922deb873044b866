// Package debugging implements LOLWUT and the DEBUG subcommands that need only the keyspace, the logger
// and the configuration. Subcommands that need server internals are in package server.
package debugging

import (
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// commands holds the handlers' dependencies beyond command.Ctx.
type commands struct {
	cfg *config.Config
	log *zerolog.Logger
}

// Commands returns the command table entries for the DEBUG subcommands.
func Commands(cfg *config.Config, log *zerolog.Logger) []command.Row {
	s := &commands{cfg, log}
	return []command.Row{
		{Name: "DIGEST", Run: s.cmdDigest},
		{Name: "DIGEST-VALUE", Run: s.cmdDigestValue},
		{Name: "ERROR", Run: cmdError},
		{Name: "HTSTATS", Run: s.cmdHTStats},
		{Name: "HTSTATS-KEY", Run: cmdHTStatsKey},
		{Name: "LISTPACK", Run: s.cmdListpack},
		{Name: "LOG", Run: s.cmdLog},
		{Name: "OBJECT", Run: s.cmdObject},
		{Name: "POPULATE", Run: s.cmdPopulate},
		{Name: "PROTOCOL", Run: cmdProtocol},
		{Name: "QUICKLIST", Run: s.cmdQuicklist},
		{Name: "REPLICATE", Run: cmdReplicate},
		{Name: "SLEEP", Run: cmdSleep},
		{Name: "STRINGMATCH-LEN", Run: cmdStringMatch},
		{Name: "CONFIG-REWRITE-FORCE-ALL", Run: s.cmdRewriteAll},
		{Name: "HELP", Run: cmdHelp},
	}
}

// Unknown returns the error for an unknown subcommand or a wrong argument count.
func Unknown(ctx *command.Ctx) error { return resp.BadSubcommand("DEBUG", ctx.Args[1]) }

// DEBUG SLEEP seconds
func cmdSleep(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return Unknown(ctx)
	}
	secs, err := strconv.ParseFloat(string(ctx.Args[2]), 64)
	if err != nil {
		secs = 0
	}
	time.Sleep(time.Duration(secs * float64(time.Second))) // deliberately blocks the event loop
	ctx.Out.Status("OK")
	return nil
}

// DEBUG STRINGMATCH-LEN length pattern
func cmdStringMatch(ctx *command.Ctx) error {
	if len(ctx.Args) != 4 {
		return Unknown(ctx)
	}
	n, ok := resp.ParseInt(ctx.Args[2])
	if !ok || n < 0 || n > ctx.Opt.ProtoMaxBulkLen {
		return resp.ErrNotInteger
	}
	text := strings.Repeat("a", int(n))
	ctx.Out.Int(int64(bit.Of(glob.Match(ctx.Args[3], text))))
	return nil
}

// DEBUG CONFIG-REWRITE-FORCE-ALL
func (s *commands) cmdRewriteAll(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return Unknown(ctx)
	}
	if err := s.cfg.RewriteAll(); err != nil {
		return resp.Errorf("ERR CONFIG-REWRITE-FORCE-ALL failed: %s", err)
	}
	ctx.Out.Status("OK")
	return nil
}
