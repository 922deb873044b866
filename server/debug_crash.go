package server

import (
	"os"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/debugging"
)

// crashCommands returns the DEBUG subcommands that crash or restart the process, for failure testing.
func (s *Server) crashCommands() []command.Row {
	crash := func(sig syscall.Signal, reason string) func(*command.Ctx) error {
		return func(ctx *command.Ctx) error {
			if len(ctx.Args) != 2 {
				return debugging.Unknown(ctx)
			}
			s.log.Error().Msg(reason)
			return s.crash(sig)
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

// crash sends sig to this process. The Go runtime dumps all goroutine stacks and exits.
func (s *Server) crash(sig syscall.Signal) error {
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
		if s.cfg.File() != "" && s.cfg.Rewrite() != nil || !s.finishShutdown(0) {
			return resp.Errorf("ERR failed to restart the server. Check server logs.")
		}
	}
	time.Sleep(time.Duration(delay) * time.Millisecond) // blocks the event loop
	err = syscall.Exec(exe, os.Args, os.Environ())
	s.log.Error().Err(err).Msg("Failed to restart the server")
	return s.crash(syscall.SIGABRT)
}
