package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// scriptCommands: https://redis.io/docs/latest/commands/?group=scripting
func (s *Server) scriptCommands() []command.Row {
	return []command.Row{
		{Name: "EVAL", Run: s.cmdEval},
		{Name: "EVAL_RO", Run: s.cmdEval},
		{Name: "EVALSHA", Run: s.cmdEvalSHA},
		{Name: "EVALSHA_RO", Run: s.cmdEvalSHA},
		{Name: "SCRIPT LOAD", Run: s.cmdScriptLoad},
		{Name: "SCRIPT EXISTS", Run: s.cmdScriptExists},
		{Name: "SCRIPT FLUSH", Run: s.cmdScriptFlush},
		{Name: "SCRIPT KILL", Run: func(ctx *command.Ctx) error { return s.cmdKill(ctx, false) }},
		{Name: "SCRIPT DEBUG", Run: cmdScriptDebug},
		{Name: "SCRIPT HELP", Run: cmdScriptHelp},
	}
}

// keyCount is how many of the words behind numkeys are keys.
func keyCount(ctx *command.Ctx, notInteger error) (int, error) {
	n, ok := resp.ParseInt(ctx.Args[2])
	switch {
	case !ok:
		return 0, notInteger
	case n > int64(len(ctx.Args)-3):
		return 0, resp.Errorf("ERR Number of keys can't be greater than number of args")
	case n < 0:
		return 0, resp.Errorf("ERR Number of keys can't be negative")
	}
	return int(n), nil
}

// EVAL script numkeys [key [key ...]] [arg [arg ...]], and EVAL_RO alike
func (s *Server) cmdEval(ctx *command.Ctx) error {
	s.monitorScript(ctx)
	keys, err := keyCount(ctx, resp.ErrNotInteger)
	if err != nil {
		return err
	}
	sc, err := s.scripts.engine.Compile(ctx.Args[1], false)
	if err != nil {
		return err
	}
	return s.runScript(ctx, target{script: sc}, ctx.Args[3:3+keys], ctx.Args[3+keys:])
}

// shaLength is how long the name of a script is, a SHA-1 in hexadecimal digits.
const shaLength = 40

var errNoScript = resp.Errorf("NOSCRIPT No matching script. Please use EVAL.")

// EVALSHA sha1 numkeys [key [key ...]] [arg [arg ...]], and EVALSHA_RO alike
func (s *Server) cmdEvalSHA(ctx *command.Ctx) error {
	s.monitorScript(ctx)
	if len(ctx.Args[1]) != shaLength {
		return errNoScript
	}
	keys, err := keyCount(ctx, resp.ErrNotInteger)
	if err != nil {
		return err
	}
	sc := s.scripts.engine.FindSHA(ctx.Args[1])
	if sc == nil {
		return errNoScript
	}
	s.scripts.engine.Used(sc)
	return s.runScript(ctx, target{script: sc}, ctx.Args[3:3+keys], ctx.Args[3+keys:])
}

// monitorScript shows a call of a script before the commands of the script.
func (s *Server) monitorScript(ctx *command.Ctx) {
	if len(s.monitors) > 0 && s.loading == nil {
		s.showMonitors(sessionOf(ctx), ctx.Cmd, ctx.Args)
	}
}

// SCRIPT LOAD script
func (s *Server) cmdScriptLoad(ctx *command.Ctx) error {
	sc, err := s.scripts.engine.Compile(ctx.Args[2], true)
	if err != nil {
		return err
	}
	ctx.Out.BulkString(sc.SHA)
	return nil
}

// SCRIPT EXISTS sha1 [sha1 ...]
func (s *Server) cmdScriptExists(ctx *command.Ctx) error {
	ctx.Out.Array(len(ctx.Args) - 2)
	for _, sha := range ctx.Args[2:] {
		ctx.Out.Int(int64(b2i(s.scripts.engine.FindSHA(sha) != nil)))
	}
	return nil
}

// SCRIPT FLUSH [ASYNC | SYNC]
func (s *Server) cmdScriptFlush(ctx *command.Ctx) error {
	if len(ctx.Args) > 3 || len(ctx.Args) == 3 && !syncOrAsync(ctx.Args[2]) {
		return resp.Errorf("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	s.scripts.engine.Flush()
	ctx.Out.Status("OK")
	return nil
}

func syncOrAsync(arg []byte) bool { return resp.Is(arg, "SYNC") || resp.Is(arg, "ASYNC") }

// SCRIPT KILL and FUNCTION KILL
func (s *Server) cmdKill(ctx *command.Ctx, function bool) error {
	if err := s.killScript(function); err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// SCRIPT DEBUG YES | SYNC | NO
func cmdScriptDebug(ctx *command.Ctx) error {
	switch {
	case resp.Is(ctx.Args[2], "NO"):
		ctx.Out.Status("OK")
		return nil
	case resp.Is(ctx.Args[2], "YES"), resp.Is(ctx.Args[2], "SYNC"):
		return resp.Errorf("ERR SCRIPT DEBUG: this server has no debugger for Lua scripts; use redis.log to follow one")
	}
	return resp.Errorf("ERR Use SCRIPT DEBUG YES/SYNC/NO")
}

// SCRIPT HELP
func cmdScriptHelp(ctx *command.Ctx) error {
	ctx.Help(
		"DEBUG (YES|SYNC|NO)",
		"    There is no debugger: only NO is accepted.",
		"EXISTS <sha1> [<sha1> ...]",
		"    Say of each script whether EVALSHA knows it.",
		"FLUSH [ASYNC|SYNC]",
		"    Forget all scripts.",
		"KILL",
		"    End the script that runs, if it has not written.",
		"LOAD <script>",
		"    Keep a script for EVALSHA without running it.",
	)
	return nil
}
