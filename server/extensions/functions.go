package extensions

import (
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/script"
)

// functionCommands returns the FCALL and FUNCTION commands. See
// https://redis.io/docs/latest/develop/programmability/functions-intro/
func (s *Set) functionCommands() []command.Row {
	return []command.Row{
		{Name: "FCALL", Run: s.cmdFCall},
		{Name: "FCALL_RO", Run: s.cmdFCall},
		{Name: "FUNCTION LOAD", Run: s.cmdFunctionLoad},
		{Name: "FUNCTION DELETE", Run: s.cmdFunctionDelete},
		{Name: "FUNCTION FLUSH", Run: s.cmdFunctionFlush},
		{Name: "FUNCTION LIST", Run: s.cmdFunctionList},
		{Name: "FUNCTION STATS", Run: s.cmdFunctionStats},
		{Name: "FUNCTION KILL", Run: func(ctx *command.Ctx) error { return s.cmdKill(ctx, true) }},
		{Name: "FUNCTION DUMP", Run: s.cmdFunctionDump},
		{Name: "FUNCTION RESTORE", Run: s.cmdFunctionRestore},
		{Name: "FUNCTION HELP", Run: cmdFunctionHelp},
	}
}

// FCALL | FCALL_RO function numkeys [key [key ...]] [arg [arg ...]]
func (s *Set) cmdFCall(ctx *command.Ctx) error {
	s.host.Monitor(ctx)
	f := s.Engine.Function(ctx.Args[1])
	if f == nil {
		return resp.Errorf("ERR Function not found")
	}
	keys, err := keyCount(ctx, resp.Errorf("ERR Bad number of keys provided"))
	if err != nil {
		return err
	}
	return s.runScript(ctx, target{function: f}, ctx.Args[3:3+keys], ctx.Args[3+keys:])
}

// loadDeadline returns the poll function that limits FUNCTION LOAD. A client's library gets a short
// timeout. A library from the master or from disk gets none, because it has already been accepted.
func (s *Set) loadDeadline(ctx *command.Ctx) (poll func() error) {
	if ctx.Obey {
		return s.host.LoadOn
	}
	return script.LoadTime()
}

// FUNCTION LOAD [REPLACE] function-code
func (s *Set) cmdFunctionLoad(ctx *command.Ctx) error {
	argv := ctx.Args[2:]
	replace := false
	for ; len(argv) > 1; argv = argv[1:] {
		if !resp.Is(argv[0], "REPLACE") {
			return resp.Errorf("ERR Unknown option given: %s", argv[0])
		}
		replace = true
	}
	if s.AdmitLibrary != nil {
		if err := s.AdmitLibrary(ctx, argv[0]); err != nil {
			return err
		}
	}
	lib, err := s.Engine.Load(argv[0], replace, s.loadDeadline(ctx))
	if err != nil {
		return err
	}
	s.registerFunctionCommands()
	ctx.AddDirty(1)
	ctx.Out.BulkString(lib.Name)
	return nil
}

// FUNCTION DELETE library-name
func (s *Set) cmdFunctionDelete(ctx *command.Ctx) error {
	if err := s.Engine.Delete(ctx.Args[2]); err != nil {
		return err
	}
	s.registerFunctionCommands()
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// FUNCTION FLUSH [ASYNC | SYNC]
func (s *Set) cmdFunctionFlush(ctx *command.Ctx) error {
	switch {
	case len(ctx.Args) > 3:
		return resp.BadSubcommand("FUNCTION", ctx.Args[1])
	case len(ctx.Args) == 3 && !syncOrAsync(ctx.Args[2]):
		return resp.Errorf("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	s.Engine.DeleteAll()
	s.registerFunctionCommands()
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
func (s *Set) cmdFunctionList(ctx *command.Ctx) error {
	var pattern []byte
	named, code := false, false
	for args := ctx.Args[2:]; len(args) > 0; args = args[1:] {
		switch {
		case !code && resp.Is(args[0], "WITHCODE"):
			code = true
		case !named && resp.Is(args[0], "LIBRARYNAME"):
			if args = args[1:]; len(args) == 0 {
				return resp.Errorf("ERR library name argument was not given")
			}
			named, pattern = true, args[0]
		default:
			return resp.Errorf("ERR Unknown argument %s", args[0][:min(len(args[0]), 128)])
		}
	}
	var found []*script.Library
	for _, lib := range s.Engine.Libraries() {
		if !named || glob.MatchFold(pattern, lib.Name) {
			found = append(found, lib)
		}
	}
	ctx.Out.Array(len(found))
	for _, lib := range found {
		writeLibrary(ctx.Out, lib, code)
	}
	return nil
}

func writeLibrary(o *resp.Writer, lib *script.Library, code bool) {
	o.Map(3 + bit.Of(code))
	o.BulkString("library_name")
	o.BulkString(lib.Name)
	o.BulkString("engine")
	o.BulkString("LUA")
	o.BulkString("functions")
	o.Array(len(lib.Functions))
	for _, f := range lib.Functions {
		o.Map(3)
		o.BulkString("name")
		o.BulkString(f.Name)
		o.BulkString("description")
		if f.Description != nil {
			o.BulkString(*f.Description)
		} else {
			o.Null()
		}
		o.BulkString("flags")
		frontend.WriteStatusSet(o, f.Flags.Words())
	}
	if code {
		o.BulkString("library_code")
		o.BulkString(lib.Code)
	}
}

// FUNCTION STATS
func (s *Set) cmdFunctionStats(ctx *command.Ctx) error {
	run, err := s.host.Running()
	if err != nil {
		return err
	}
	ctx.Out.Map(2)
	ctx.Out.BulkString("running_script")
	if run == nil {
		ctx.Out.Null()
	} else {
		ctx.Out.Map(3)
		ctx.Out.BulkString("name")
		ctx.Out.BulkString(run.Name)
		ctx.Out.BulkString("command")
		ctx.Out.Array(len(run.Args))
		for _, a := range run.Args {
			ctx.Out.Bulk(a)
		}
		ctx.Out.BulkString("duration_ms")
		ctx.Out.Int(run.Took.Milliseconds())
	}
	m := s.Engine.Memory()
	ctx.Out.BulkString("engines")
	ctx.Out.Map(1)
	ctx.Out.BulkString("LUA")
	ctx.Out.Map(2)
	ctx.Out.BulkString("libraries_count")
	ctx.Out.Int(int64(m.Libraries))
	ctx.Out.BulkString("functions_count")
	ctx.Out.Int(int64(m.Functions))
	return nil
}

// FUNCTION DUMP
func (s *Set) cmdFunctionDump(ctx *command.Ctx) error {
	a := rdb.Appender{Compress: s.cfg.RDBCompression}
	ctx.Out.Bulk(a.AppendFunctionDump(nil, s.Engine.Codes(), command.DumpVersion))
	return nil
}

// FUNCTION RESTORE serialized-value [FLUSH | APPEND | REPLACE]
func (s *Set) cmdFunctionRestore(ctx *command.Ctx) error {
	if len(ctx.Args) > 4 {
		return resp.BadSubcommand("FUNCTION", ctx.Args[1])
	}
	policy := script.Append
	if len(ctx.Args) == 4 {
		switch word := ctx.Args[3]; {
		case resp.Is(word, "APPEND"):
		case resp.Is(word, "REPLACE"):
			policy = script.Replace
		case resp.Is(word, "FLUSH"):
			policy = script.Clear
		default:
			return resp.Errorf("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
		}
	}
	codes, err := rdb.ParseFunctionDump(ctx.Args[2], !ctx.Opt.SkipChecksums)
	switch {
	case errors.Is(err, rdb.ErrDumpTrailer):
		return resp.Errorf("ERR DUMP payload version or checksum are wrong")
	case errors.As(err, new(*rdb.Fault)):
		return err // returned as is so that it gets logged
	case err != nil:
		return resp.Errorf("ERR given type is not a function")
	}
	if err := s.restoreFunctions(ctx, codes, policy); err != nil {
		return err
	}
	s.registerFunctionCommands()
	ctx.AddDirty(1)
	// A replica may reject a newer RDB version, so propagate the payload re-encoded in DumpVersion.
	if rdb.DumpVersion(ctx.Args[2]) > command.DumpVersion {
		args := slices.Clone(ctx.Args)
		args[2] = new(rdb.Appender).AppendFunctionDump(nil, codes, command.DumpVersion)
		ctx.Effect(args...)
	}
	ctx.Out.Status("OK")
	return nil
}

// restoreFunctions loads dumped libraries without a timeout. The load is treated like a running
// function: other clients get BUSY, and FUNCTION KILL aborts it.
func (s *Set) restoreFunctions(ctx *command.Ctx, codes [][]byte, policy script.Policy) error {
	if ctx.Obey {
		return s.Engine.Restore(codes, policy, s.host.LoadOn)
	}
	return s.host.AsFunction(ctx, func() error { return s.Engine.Restore(codes, policy, s.host.Poll) })
}

// RestoreFunctions loads libraries read from an RDB file.
func (s *Set) RestoreFunctions(codes [][]byte, policy script.Policy) error {
	defer s.registerFunctionCommands()
	return s.Engine.Restore(codes, policy, s.host.LoadOn)
}

// FUNCTION HELP
func cmdFunctionHelp(ctx *command.Ctx) error {
	ctx.Help(
		"LOAD [REPLACE] <FUNCTION CODE>",
		"    Load a library. The first line must be: #!lua name=<library>.",
		"DELETE <LIBRARY NAME>",
		"    Delete a library and its functions.",
		"LIST [LIBRARYNAME PATTERN] [WITHCODE]",
		"    List libraries and their functions, optionally with source code.",
		"STATS",
		"    Show the running function and the number of loaded functions.",
		"KILL",
		"    Kill the running function, unless it has performed a write.",
		"FLUSH [ASYNC|SYNC]",
		"    Remove all libraries.",
		"DUMP",
		"    Return all libraries as a serialized payload for RESTORE.",
		"RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]",
		"    Restore libraries from a DUMP. FLUSH deletes existing libraries first. On a",
		"    name conflict, APPEND (the default) fails and REPLACE overwrites.",
	)
	return nil
}
