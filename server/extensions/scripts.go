package extensions

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/script"
)

// scriptCommands returns the EVAL and SCRIPT commands. See
// https://redis.io/docs/latest/commands/?group=scripting
func (s *Set) scriptCommands() []command.Row {
	return []command.Row{
		{Name: "EVAL", Run: s.cmdEval},
		{Name: "EVAL_RO", Run: s.cmdEval},
		{Name: "EVALSHA", Run: s.cmdEvalSHA},
		{Name: "EVALSHA_RO", Run: s.cmdEvalSHA},
		{Name: "SCRIPT LOAD", Run: s.cmdScriptLoad},
		{Name: "SCRIPT SHOW", Run: s.cmdScriptShow},
		{Name: "SCRIPT EXISTS", Run: s.cmdScriptExists},
		{Name: "SCRIPT FLUSH", Run: s.cmdScriptFlush},
		{Name: "SCRIPT KILL", Run: func(ctx *command.Ctx) error { return s.cmdKill(ctx, false) }},
		{Name: "SCRIPT DEBUG", Run: cmdScriptDebug},
		{Name: "SCRIPT HELP", Run: cmdScriptHelp},
	}
}

// keyCount parses and validates the numkeys argument.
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

// EVAL | EVAL_RO script numkeys [key [key ...]] [arg [arg ...]]
func (s *Set) cmdEval(ctx *command.Ctx) error {
	s.host.Monitor(ctx)
	keys, err := keyCount(ctx, resp.ErrNotInteger)
	if err != nil {
		return err
	}
	sc, err := s.Engine.Compile(ctx.Args[1], false)
	if err != nil {
		return err
	}
	err = s.runScript(ctx, target{script: sc}, ctx.Args[3:3+keys], ctx.Args[3+keys:])
	s.adopt(ctx, sc)
	return err
}

func (s *Set) adopt(ctx *command.Ctx, sc *script.Script) {
	if sc.Owner == nil && s.Adopt != nil && s.Engine.FindSHA([]byte(sc.SHA)) == sc {
		s.Adopt(ctx, sc)
	}
}

var errScriptTooLarge = resp.Errorf("OOM command not allowed: the script is too large for the script cache; use EVAL, or raise 'maxmemory'")

// SHALength is the length of a script's SHA-1 digest in hexadecimal.
const SHALength = 40

var errNoScript = resp.Errorf("NOSCRIPT No matching script. Please use EVAL.")

// EVALSHA | EVALSHA_RO sha1 numkeys [key [key ...]] [arg [arg ...]]
func (s *Set) cmdEvalSHA(ctx *command.Ctx) error {
	s.host.Monitor(ctx)
	if len(ctx.Args[1]) != SHALength {
		return errNoScript
	}
	keys, err := keyCount(ctx, resp.ErrNotInteger)
	if err != nil {
		return err
	}
	sc := s.Engine.FindSHA(ctx.Args[1])
	if sc == nil {
		return errNoScript
	}
	s.Engine.Used(sc)
	return s.runScript(ctx, target{script: sc}, ctx.Args[3:3+keys], ctx.Args[3+keys:])
}

// SCRIPT LOAD script
func (s *Set) cmdScriptLoad(ctx *command.Ctx) error {
	sc, err := s.Engine.Compile(ctx.Args[2], true)
	if err != nil {
		return err
	}
	s.adopt(ctx, sc)
	if s.Engine.FindSHA([]byte(sc.SHA)) == nil {
		return errScriptTooLarge
	}
	ctx.Out.BulkString(sc.SHA)
	return nil
}

// SCRIPT EXISTS sha1 [sha1 ...]
func (s *Set) cmdScriptExists(ctx *command.Ctx) error {
	ctx.Out.Array(len(ctx.Args) - 2)
	for _, sha := range ctx.Args[2:] {
		ctx.Out.Int(int64(bit.Of(s.Engine.FindSHA(sha) != nil)))
	}
	return nil
}

// SCRIPT SHOW sha1
func (s *Set) cmdScriptShow(ctx *command.Ctx) error {
	sc := s.Engine.FindSHA(ctx.Args[2])
	if sc == nil {
		return resp.Errorf("NOSCRIPT No matching script.")
	}
	ctx.Out.BulkString(sc.Source())
	return nil
}

// SCRIPT FLUSH [ASYNC | SYNC]
func (s *Set) cmdScriptFlush(ctx *command.Ctx) error {
	if len(ctx.Args) > 3 || len(ctx.Args) == 3 && !syncOrAsync(ctx.Args[2]) {
		return resp.Errorf("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	s.Engine.Flush()
	ctx.Out.Status("OK")
	return nil
}

func syncOrAsync(arg []byte) bool { return resp.Is(arg, "SYNC") || resp.Is(arg, "ASYNC") }

// SCRIPT KILL and FUNCTION KILL
func (s *Set) cmdKill(ctx *command.Ctx, function bool) error {
	if err := s.host.Kill(function); err != nil {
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
		return resp.Errorf("ERR SCRIPT DEBUG: this server has no debugger for Lua scripts; use redis.log for tracing")
	}
	return resp.Errorf("ERR Use SCRIPT DEBUG YES/SYNC/NO")
}

// SCRIPT HELP
func cmdScriptHelp(ctx *command.Ctx) error {
	ctx.Help(
		"DEBUG (YES|SYNC|NO)",
		"    There is no debugger: only NO is accepted.",
		"EXISTS <sha1> [<sha1> ...]",
		"    Report whether each script is in the script cache.",
		"FLUSH [ASYNC|SYNC]",
		"    Empty the script cache.",
		"KILL",
		"    Kill the running script, unless it has performed a write.",
		"SHOW <sha1>",
		"    Return the source of a cached script.",
		"LOAD <script>",
		"    Cache a script for EVALSHA without running it.",
	)
	return nil
}

// target is the script or function to run. Exactly one field is set.
type target struct {
	script   *script.Script
	function *script.Function
}

func (t target) name() string {
	if t.function != nil {
		return t.function.Name
	}
	return t.script.SHA
}

func (t target) flags() script.Flags {
	if t.function != nil {
		return t.function.Flags
	}
	return t.script.Flags
}

// runScript runs a script or function within the command ctx.
func (s *Set) runScript(ctx *command.Ctx, t target, keys, args [][]byte) error {
	if err := s.host.Begin(ctx, Code{Name: t.name(), IsFunction: t.function != nil, Flags: t.flags(), Keys: keys}); err != nil {
		return err
	}
	if t.function != nil {
		return s.host.End(ctx, s.Engine.Call(t.function, keys, args, ctx.Out))
	}
	return s.host.End(ctx, s.Engine.Eval(t.script, keys, args, ctx.Out))
}

// Flags returns the effective command flags for a script or function call: the command's own flags,
// adjusted by any flags the script declares with "#!lua".
func (s *Set) Flags(cmd *command.Command, args [][]byte) command.Flags {
	flags := script.Undeclared
	switch cmd.Name {
	case "EVAL", "EVAL_RO":
		if sc := s.Engine.Find(args[1]); sc != nil {
			flags = sc.Flags
		} else if f, _, err := script.ParseHeader(string(args[1])); err == nil {
			flags = f
		}
	case "EVALSHA", "EVALSHA_RO":
		if sc := s.Engine.FindSHA(args[1]); sc != nil {
			flags = sc.Flags
		}
	default:
		if f := s.Engine.Function(args[1]); f != nil {
			flags = f.Flags
		}
	}
	if flags&script.Undeclared != 0 {
		return cmd.Flags
	}
	out := cmd.Flags &^ (command.Stale | command.MayReplicate)
	if flags&script.NoWrites == 0 {
		out |= command.Write | command.MayReplicate
	}
	if flags&(script.NoWrites|script.AllowOOM) == 0 {
		out |= command.DenyOOM
	}
	if flags&script.AllowStale != 0 {
		out |= command.Stale
	}
	return out
}
