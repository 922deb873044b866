package extensions

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/script"
)

// This file registers Lua functions as top-level commands.

// functionsOwner is the owner name under which all function commands are registered.
const functionsOwner = "functions"

// registerFunctionCommands updates the command table after the libraries have changed.
func (s *Set) registerFunctionCommands() {
	var all []command.Added
	for _, f := range s.Engine.Offered() {
		d := describeFunction(f)
		// Clients cannot load an invalid command, but one can come from the master or from a file saved
		// by an older version.
		if err := s.validateCommand(d); err != nil {
			s.log.Warn().Str("function", f.Name).Msgf("Function is callable only through FCALL: %s", strings.TrimPrefix(err.Error(), "ERR "))
			continue
		}
		all = append(all, command.Added{Doc: d, Run: func(ctx *command.Ctx) error { return s.runFunctionCommand(ctx, f.Name) }})
	}
	if err := s.host.Offer(functionsOwner, all); err != nil {
		s.log.Error().Err(err).Msg("Failed to register function commands")
	}
}

// admitFunction validates the command that a function registers. It checks only client requests: a name
// conflict must not fail a library from the master or from disk.
func (s *Set) admitFunction(f *script.Function) error {
	if !s.host.ByClient() {
		return nil
	}
	return s.validateCommand(describeFunction(f))
}

func (s *Set) validateCommand(d *frontend.Doc) error {
	if err := d.Check(); err != nil {
		return err
	}
	if s.host.Table().Taken(d.Name, functionsOwner) {
		return resp.Errorf("ERR Command '%s' already exists", d.Name)
	}
	return nil
}

// describeFunction returns the metadata of the top-level command that Lua function f registers.
func describeFunction(f *script.Function) *frontend.Doc {
	cmd := f.Command
	d := &frontend.Doc{Name: strings.ToUpper(cmd.Name), Group: "module", Module: f.Library(), Arity: cmd.Arity,
		Flags: []string{"NOSCRIPT", // Lua code cannot call other Lua code
			"SKIP_MONITOR"}} // MONITOR is fed explicitly, before any nested calls
	for _, category := range cmd.Categories {
		d.ACL = append(d.ACL, strings.ToUpper(category))
	}
	if f.Description != nil {
		d.Summary = *f.Description
	}
	access := []string{"RW", "ACCESS", "UPDATE"}
	if f.Flags&script.NoWrites != 0 {
		access = []string{"RO", "ACCESS"}
		d.Flags = append(d.Flags, "READONLY")
	} else {
		d.Flags = append(d.Flags, "WRITE")
		if f.Flags&script.AllowOOM == 0 {
			d.Flags = append(d.Flags, "DENYOOM")
		}
	}
	if f.Flags&script.AllowStale != 0 {
		d.Flags = append(d.Flags, "STALE")
	}
	if cmd.FirstKey != 0 {
		last := cmd.LastKey
		if last >= 0 {
			last -= cmd.FirstKey
		}
		d.KeySpecs = []frontend.KeySpec{frontend.KeysAt(cmd.FirstKey, last, cmd.KeyStep, access...)}
	}
	return d
}

// runFunctionCommand runs a function through its registered command, passing keys and arguments as
// FCALL does.
func (s *Set) runFunctionCommand(ctx *command.Ctx, function string) error {
	f := s.Engine.Function([]byte(function))
	// The function may have been deleted or replaced since the command was queued.
	if f == nil || f.Command == nil || !strings.EqualFold(f.Command.Name, ctx.Cmd.Name) {
		return resp.UnknownCommand(ctx.Args)
	}
	s.host.Monitor(ctx)
	keys, args := ctx.Cmd.Divide(ctx.Args)
	return s.runScript(ctx, target{function: f}, keys, args)
}
