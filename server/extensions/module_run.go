package extensions

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/script"
	"github.com/vedette-ha/vedette/server/wasm"
)

// runModule runs a command of a module.
func (s *Set) runModule(ctx *command.Ctx, m *module, number int) error {
	if m.unloaded { // m was unloaded while the command was queued or blocked
		if m, number = s.findReplacement(m, m.Commands[number].Name); number < 0 {
			return resp.UnknownCommand(ctx.Args)
		}
	}
	switch {
	case m.compileErr != nil:
		return resp.Errorf("ERR module %s cannot run here: %s", m.Name, m.compileErr)
	case m.program == nil, m.program.Renewing() && ctx.Session.MayWait():
		return s.awaitModule(ctx, m)
	}
	s.host.Monitor(ctx)
	keys, _ := ctx.Cmd.Divide(ctx.Args)
	if err := s.host.Begin(ctx, Code{Name: ctx.Cmd.Name, IsFunction: true, IsModule: true, Flags: moduleFlags(ctx.Cmd), Keys: keys}); err != nil {
		return err
	}
	var failed *script.Failure
	wait, runErr := m.program.Run(number, ctx.Args, s.host, ctx.Out)
	switch {
	case runErr != nil:
		failed = &script.Failure{Text: runErr.Error()}
	case wait != wasm.Replied: // the command blocks and will be re-executed
		failed = &script.Failure{}
	}
	err := s.host.End(ctx, failed)
	s.modules.updateMemory(m)
	if runErr != nil {
		s.afterCrash(ctx, m, runErr)
	}
	if wait == wasm.Replied || runErr != nil || s.loop.Stopped {
		return err
	}
	w := command.Wait{Kind: keyspace.Own, Keys: keys, Timeout: time.Duration(wait) * time.Millisecond, OrGone: true}
	if len(keys) == 0 || !ctx.Block(w) {
		ctx.Out.NullArray()
	}
	return nil
}

// findReplacement looks up a command in the module that replaced m. number is -1 if the command no
// longer exists.
func (s *Set) findReplacement(m *module, name string) (now *module, number int) {
	at := s.modules.indexOf(m.Name)
	if at < 0 {
		return nil, -1
	}
	now = s.modules.all[at]
	return now, slices.IndexFunc(now.Commands, func(d *frontend.Doc) bool { return strings.EqualFold(d.Name, name) })
}

// moduleFlags converts a command's flags to the equivalent script flags.
func moduleFlags(cmd *command.Command) (flags script.Flags) {
	if !cmd.Has(command.Write) {
		flags |= script.NoWrites
	}
	if !cmd.Has(command.DenyOOM) {
		flags |= script.AllowOOM
	}
	if cmd.Has(command.Stale) {
		flags |= script.AllowStale
	}
	return flags
}

// afterCrash logs a failed call and, if the instance crashed, creates a new one in the background.
func (s *Set) afterCrash(ctx *command.Ctx, m *module, runErr error) {
	if crash := (*wasm.Crash)(nil); errors.As(runErr, &crash) {
		s.log.Error().Str("module", m.Name).Str("command", ctx.Cmd.Name).Msgf("Module call failed: %s\n%s", crash.Cause, crash.Trace)
	}
	if m.program.Crashed() {
		work := m.program.Renewal(s.loop.Context())
		s.loop.Go(func() {
			work()
			s.loop.Post(func() { s.wakeForModule(m) })
		})
	}
}

// awaitModule blocks a command until its module is compiled or has a new instance.
func (s *Set) awaitModule(ctx *command.Ctx, m *module) error {
	if !ctx.Session.MayWait() {
		return resp.Errorf("LOADING module %s is being compiled", m.Name)
	}
	m.waiting = append(m.waiting, s.host.Postpone(ctx))
	return nil
}

// AwaitModules postpones a command that may call any module, such as EXEC or a script, while one is
// being compiled, and reports whether it did. Otherwise the command could fail halfway.
func (s *Set) AwaitModules(ctx *command.Ctx, cmd *command.Command, args [][]byte) bool {
	for _, m := range s.modules.all {
		if m.program == nil && m.compileErr == nil && ctx.Session.MayWait() {
			ctx.Begin(cmd, args)
			m.waiting = append(m.waiting, s.host.Postpone(ctx))
			return true
		}
	}
	return false
}

// wakeForModule retries the commands blocked on m after the current command finishes. It is called when
// m becomes ready, fails to compile or is unloaded.
func (s *Set) wakeForModule(m *module) {
	if waiting := m.waiting; len(waiting) > 0 {
		m.waiting = nil
		s.loop.After(0, func() {
			for _, retry := range waiting {
				retry()
			}
		})
	}
}
