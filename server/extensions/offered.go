package extensions

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/script"
)

// Commands that code brings which clients loaded: functions in Lua, and modules.

// functionsOwner is the owner of the commands of all functions.
const functionsOwner = "functions"

// offerFunctions follows a change of the libraries.
func (s *Set) offerFunctions() {
	var all []command.Added
	for _, f := range s.Engine.Offered() {
		d := describeFunction(f)
		if err := s.refusalOfName(d); err != nil { // of our master, or of a file of an older version
			s.log.Warn().Str("function", f.Name).Msgf("A function can be called by FCALL only: %s", strings.TrimPrefix(err.Error(), "ERR "))
			continue
		}
		all = append(all, command.Added{Doc: d, Run: func(ctx *command.Ctx) error { return s.runOffered(ctx, f.Name) }})
	}
	if err := s.host.Offer(functionsOwner, all); err != nil {
		s.log.Error().Err(err).Msg("The commands of functions cannot be offered")
	}
}

// admitFunction is why a client may not load a function with its command. Our master and our files
// may: what they have must not fail for a name.
func (s *Set) admitFunction(f *script.Function) error {
	if !s.host.ByClient() {
		return nil
	}
	return s.refusalOfName(describeFunction(f))
}

func (s *Set) refusalOfName(d *frontend.Doc) error {
	if err := d.Check(); err != nil {
		return err
	}
	if s.host.Table().Taken(d.Name, functionsOwner) {
		return resp.Errorf("ERR Command '%s' already exists", d.Name)
	}
	return nil
}

// describeFunction describes the command of a function.
func describeFunction(f *script.Function) *frontend.Doc {
	cmd := f.Command
	d := &frontend.Doc{Name: strings.ToUpper(cmd.Name), Group: "module", Module: f.Library(), Arity: cmd.Arity,
		Flags: []string{"NOSCRIPT", // Lua runs no other Lua
			"SKIP_MONITOR"}} // it is shown before what it calls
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

// runOffered runs a function by its command. It gets the keys and the other words as by FCALL.
func (s *Set) runOffered(ctx *command.Ctx, function string) error {
	f := s.Engine.Function([]byte(function))
	if f == nil || f.Command == nil || !strings.EqualFold(f.Command.Name, ctx.Cmd.Name) { // queued before a change
		return resp.UnknownCommand(ctx.Args)
	}
	s.host.Monitor(ctx)
	keys, args := ctx.Cmd.Divide(ctx.Args)
	return s.runScript(ctx, target{function: f}, keys, args)
}
