package server

import (
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/replies"
)

// debugCommands returns the DEBUG subcommands that need server state; package debugging has others.
// They are not in the command table and are not for production use.
func (s *Server) debugCommands() []command.Row {
	return []command.Row{
		{Name: "LOADAOF", Run: s.cmdDebugLoadAOF},
		{Name: "QUICKLIST-PACKED-THRESHOLD", Run: s.cmdDebugPlainThreshold},
		{Name: "RELOAD", Run: s.cmdDebugReload},
		{Name: "CLIENT-EVICTION", Run: s.cmdDebugClientEviction},
		{Name: "REPLYBUFFER", Run: s.cmdDebugReplyBuffer},
		{Name: "CHANGE-REPL-ID", Run: s.cmdDebugChangeReplID},
	}
}

// DEBUG subcommand [argument ...]
func (s *Server) cmdDebug(ctx *command.Ctx) error {
	if s.restores.Running() { // several subcommands replace the dataset or its replication ID
		return admission.ErrRestoring
	}
	for _, r := range slices.Concat(s.debugCommands(), debugging.Commands(s.cfg, &s.log), s.node.DebugCommands(), s.debugSwitches(), s.crashCommands()) {
		if resp.Is(ctx.Args[1], r.Name) {
			return r.Run(ctx)
		}
	}
	return debugging.Unknown(ctx)
}

// DEBUG CHANGE-REPL-ID
func (s *Server) cmdDebugChangeReplID(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugging.Unknown(ctx)
	}
	s.log.Info().Msg("Changing replication IDs after receiving change-repl-id")
	s.repl.Stream().Renew()
	ctx.Out.Status("OK")
	return nil
}

// debugFlags holds the settings changed by DEBUG subcommands.
type debugFlags struct {
	cronPaused        bool
	listLarge         int // QUICKLIST-PACKED-THRESHOLD
	fixedReplyBuffers bool
	replyPeakPeriod   int64 // ms; negative means the peak is never reset
	skipChecksums     bool
	allowNoScript     bool // scripts may call some noscript commands
}

// debugOn parses a DEBUG boolean. Non-numeric input counts as 0.
func debugOn(arg []byte) bool {
	n, ok := resp.ParseInt(arg)
	return ok && n != 0
}

// debugSwitch returns the handler for a subcommand that takes 0 or 1.
func debugSwitch(set func(on bool)) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		if len(ctx.Args) != 3 {
			return debugging.Unknown(ctx)
		}
		set(debugOn(ctx.Args[2]))
		ctx.Out.Status("OK")
		return nil
	}
}

// debugSwitches returns the subcommands that take 0 or 1. DICT-RESIZING is a no-op because hash tables
// grow in place.
func (s *Server) debugSwitches() []command.Row {
	return []command.Row{
		{Name: "SET-ACTIVE-EXPIRE", Run: debugSwitch(func(on bool) { s.expiry.Disabled = !on })},
		{Name: "PAUSE-CRON", Run: debugSwitch(func(on bool) { s.debug.cronPaused = on })},
		{Name: "SET-SKIP-CHECKSUM-VALIDATION", Run: debugSwitch(func(on bool) {
			s.debug.skipChecksums = on
			s.applyConfig()
		})},
		{Name: "SET-DISABLE-DENY-SCRIPTS", Run: debugSwitch(func(on bool) { s.debug.allowNoScript = on })},
		{Name: "DICT-RESIZING", Run: debugSwitch(func(bool) {})},
	}
}

// DEBUG REPLYBUFFER PEAK-RESET-TIME NEVER | RESET | milliseconds
// DEBUG REPLYBUFFER RESIZING 0 | 1
func (s *Server) cmdDebugReplyBuffer(ctx *command.Ctx) error {
	if len(ctx.Args) != 4 {
		return debugging.Unknown(ctx)
	}
	value := ctx.Args[3]
	switch strings.ToUpper(string(ctx.Args[2])) {
	case "PEAK-RESET-TIME":
		switch n, ok := resp.ParseInt(value); {
		case resp.Is(value, "NEVER"):
			s.debug.replyPeakPeriod = -1
		case resp.Is(value, "RESET"):
			s.debug.replyPeakPeriod = replies.PeakPeriod
		case ok:
			s.debug.replyPeakPeriod = n
		default:
			return resp.ErrNotInteger
		}
	case "RESIZING":
		s.debug.fixedReplyBuffers = !debugOn(value)
	default:
		return debugging.Unknown(ctx)
	}
	ctx.Out.Status("OK")
	return nil
}

// plainThresholdMax keeps elements well below the limit of a listpack's 32-bit length field.
const plainThresholdMax = 1<<32 - 1<<20

// DEBUG QUICKLIST-PACKED-THRESHOLD size
func (s *Server) cmdDebugPlainThreshold(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return debugging.Unknown(ctx)
	}
	n, err := conf.ParseMemory(string(ctx.Args[2]))
	if err != nil || n > plainThresholdMax {
		return resp.Errorf("ERR argument must be a memory value bigger than 1 and smaller than 4gb")
	}
	s.debug.listLarge = int(n)
	s.opt.ListLarge = s.debug.listLarge
	ctx.Out.Status("OK")
	return nil
}

// DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE]
func (s *Server) cmdDebugReload(ctx *command.Ctx) error {
	save, flush := true, true
	// With replication, load expired keys too, so that their deletion is propagated later.
	o := loader.Source{Path: s.cfg.RDBPath(), KeepExpired: s.isReplica() || s.propagating()}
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
	s.snap.Abort()
	if save && s.snap.SaveNow() != nil {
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
	s.snap.PostponeRewrite()
	parts, err := s.aof.Present()
	if err != nil {
		s.log.Warn().Msgf("Failed to load the AOF: %v", err)
		return errLoadAOF
	}
	s.snap.Abort()
	s.dropData()
	if err := s.loadNow(loader.Source{AppendOnly: parts, KeepExpired: true}); err != nil {
		s.log.Warn().Msg(err.Error())
		return errLoadAOF
	}
	s.snap.Changes = 0
	s.log.Warn().Msg("Append Only File loaded by DEBUG LOADAOF")
	ctx.Out.Status("OK")
	return nil
}

var errLoadAOF = resp.Errorf("ERR Error trying to load the AOF files, check server logs.")

// crashCommands returns the DEBUG subcommands that crash or restart the process, for failure testing.
func (s *Server) crashCommands() []command.Row {
	crash := func(sig syscall.Signal, reason string) func(*command.Ctx) error {
		return func(ctx *command.Ctx) error {
			if len(ctx.Args) != 2 {
				return debugging.Unknown(ctx)
			}
			s.log.Error().Msg(reason)
			return raise(sig)
		}
	}
	return []command.Row{
		{Name: "SEGFAULT", Run: crash(syscall.SIGSEGV, "Redis "+Version+" crashed by signal: 11, requested by DEBUG SEGFAULT")},
		{Name: "ASSERT", Run: crash(syscall.SIGABRT, "=== ASSERTION FAILED === requested by DEBUG ASSERT")},
		{Name: "PANIC", Run: crash(syscall.SIGABRT, "Guru Meditation: called by Unit Test, requested by DEBUG PANIC")},
		{Name: "OOM", Run: crash(syscall.SIGABRT, "Out Of Memory allocating, requested by DEBUG OOM")},
		{Name: "RESTART", Run: s.cmdDebugRestart},
		{Name: "CRASH-AND-RECOVER", Run: s.cmdDebugRestart},
	}
}

// raise sends sig to this process. The Go runtime dumps all goroutine stacks and exits.
func raise(sig syscall.Signal) error {
	if err := syscall.Kill(os.Getpid(), sig); err != nil {
		return err
	}
	select {} // wait for the signal
}

// DEBUG RESTART | CRASH-AND-RECOVER [milliseconds]
//
// Both re-execute the binary. RESTART shuts down gracefully first; CRASH-AND-RECOVER saves nothing.
func (s *Server) cmdDebugRestart(ctx *command.Ctx) error {
	delay := int64(0)
	if len(ctx.Args) >= 3 {
		ms, ok := resp.ParseInt(ctx.Args[2])
		if !ok {
			return resp.ErrNotInteger
		}
		delay = max(ms, 0)
	}
	exe, err := os.Executable()
	if err != nil {
		return resp.Errorf("ERR failed to restart the server. Check server logs.")
	}
	if resp.Is(ctx.Args[1], "RESTART") {
		if s.cfg.File() != "" && s.cfg.Rewrite() != nil || !s.shutdown.Finish(0) {
			return resp.Errorf("ERR failed to restart the server. Check server logs.")
		}
	}
	time.Sleep(time.Duration(delay) * time.Millisecond) // blocks the event loop
	err = syscall.Exec(exe, os.Args, os.Environ())
	s.log.Error().Err(err).Msg("Failed to restart the server")
	return raise(syscall.SIGABRT)
}

// DEBUG CLIENT-EVICTION
func (s *Server) cmdDebugClientEviction(ctx *command.Ctx) error {
	if len(ctx.Args) != 2 {
		return debugging.Unknown(ctx)
	}
	if s.cfg.MaxMemoryClients == 0 {
		return resp.Errorf("ERR maxmemory-clients is disabled.")
	}
	ctx.Out.Verbatim("txt", s.buffers.Report())
	return nil
}
