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
	if m.gone { // since the command was queued, or began to wait
		if m, number = s.successor(m, m.Commands[number].Name); number < 0 {
			return resp.UnknownCommand(ctx.Args)
		}
	}
	switch {
	case m.failed != nil:
		return resp.Errorf("ERR module %s cannot run here: %s", m.Name, m.failed)
	case m.program == nil, m.program.Renewing() && ctx.Session.MayWait():
		return s.awaitModule(ctx, m)
	}
	s.host.Monitor(ctx)
	keys, _ := ctx.Cmd.Divide(ctx.Args)
	if err := s.host.Begin(ctx, Code{Name: ctx.Cmd.Name, IsFunction: true, IsModule: true, Flags: moduleFlags(ctx.Cmd), Keys: keys}); err != nil {
		return err
	}
	var failed *script.Failure
	wait, ended := m.program.Run(number, ctx.Args, s.host, ctx.Out)
	switch {
	case ended != nil:
		failed = &script.Failure{Text: ended.Error()}
	case wait != wasm.Replied: // it will begin anew
		failed = &script.Failure{}
	}
	err := s.host.End(ctx, failed)
	s.modules.count(m)
	if ended != nil {
		s.afterCrash(ctx, m, ended)
	}
	if wait == wasm.Replied || ended != nil || s.loop.Stopped {
		return err
	}
	w := command.Wait{Kind: keyspace.Own, Keys: keys, Timeout: time.Duration(wait) * time.Millisecond, OrGone: true}
	if len(keys) == 0 || !ctx.Block(w) {
		ctx.Out.NullArray()
	}
	return nil
}

// successor finds a command in what has replaced its module. The number is -1 if it is gone.
func (s *Set) successor(m *module, name string) (now *module, number int) {
	at := s.modules.called(m.Name)
	if at < 0 {
		return nil, -1
	}
	now = s.modules.all[at]
	return now, slices.IndexFunc(now.Commands, func(d *frontend.Doc) bool { return strings.EqualFold(d.Name, name) })
}

// moduleFlags are what the description of a command says, as functions say it.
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

// afterCrash has the next instance made beside the loop, if that is what the end of a call was.
func (s *Set) afterCrash(ctx *command.Ctx, m *module, ended error) {
	if crash := (*wasm.Crash)(nil); errors.As(ended, &crash) {
		s.log.Error().Str("module", m.Name).Str("command", ctx.Cmd.Name).Msgf("A call has failed: %s\n%s", crash.Cause, crash.Trace)
	}
	if m.program.Crashed() {
		work := m.program.Renewal(s.loop.Context())
		s.loop.Go(func() {
			work()
			s.loop.Post(func() { s.wakeForModule(m) })
		})
	}
}

// awaitModule has a command wait for the machine code of its module, or for its next instance.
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
		if m.program == nil && m.failed == nil && ctx.Session.MayWait() {
			ctx.Begin(cmd, args)
			m.waiting = append(m.waiting, s.host.Postpone(ctx))
			return true
		}
	}
	return false
}

// wakeForModule runs the commands that wait for a module, once no other runs: it is ready, or will
// never be.
func (s *Set) wakeForModule(m *module) {
	if waiting := m.waiting; len(waiting) > 0 {
		m.waiting = nil
		s.loop.After(0, func() {
			for _, again := range waiting {
				again()
			}
		})
	}
}
