package extensions

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/wasm"
)

// A module becomes machine code beside the loop. The client that loads it waits; what our master or
// our files say holds at once, and a command that comes too early waits for the code.

// moduleFileMost is how long a module's file may be, in bytes.
const moduleFileMost = 64 << 20

// MODULE LOAD path [arg [arg ...]]
func (s *Set) cmdModuleLoad(ctx *command.Ctx) error {
	return s.loadModule(ctx, ctx.Args[2], ctx.Args[3:])
}

// MODULE LOADEX path [CONFIG name value [CONFIG name value ...]] [ARGS arg [arg ...]]
func (s *Set) cmdModuleLoadEx(ctx *command.Ctx) error {
	words := ctx.Args[3:]
	switch {
	case len(words) == 0:
	case resp.Is(words[0], "ARGS"):
		words = words[1:]
	case resp.Is(words[0], "CONFIG") && len(words) > 2:
		return resp.Errorf("ERR Error loading the extension: modules have no settings here. Give it arguments: ARGS %s=%s", words[1], words[2])
	default:
		return resp.ErrSyntax
	}
	return s.loadModule(ctx, ctx.Args[2], words)
}

func (s *Set) loadModule(ctx *command.Ctx, path []byte, args [][]byte) error {
	m, own := &module{path: string(path), args: command.CopyArgs(args)}, s.dottedCommands()
	return s.loadFrom(ctx, m, func() ([]byte, error) { return readModule(m.path, own) })
}

// MODULE RESTORE file path [arg [arg ...]]
func (s *Set) cmdModuleRestore(ctx *command.Ctx) error {
	if ctx.Obey {
		if err := s.restoreModule(command.CopyArgs(ctx.Args)); err != nil {
			return err
		}
		ctx.AddDirty(1)
		ctx.Out.Status("OK")
		return nil
	}
	words := command.CopyArgs(ctx.Args[2:])
	return s.loadFrom(ctx, &module{path: string(words[1]), args: words[2:]}, func() ([]byte, error) { return words[0], nil })
}

// dottedCommands are the names of our own commands that modules of Redis have, too.
func (s *Set) dottedCommands() (names []string) {
	for _, c := range s.host.Table().All() {
		if strings.Contains(c.Name, ".") && c.Added == nil {
			names = append(names, c.Name)
		}
	}
	return names
}

// readModule reads a module's file. own is for [wasm.Native].
func readModule(path string, own []string) ([]byte, error) {
	about, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !about.Mode().IsRegular() || about.Size() > moduleFileMost {
		return nil, fmt.Errorf("%s is no file of at most %d MB", path, moduleFileMost>>20)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := io.ReadAll(io.LimitReader(f, moduleFileMost))
	if err != nil {
		return nil, err
	}
	return file, wasm.Native(file, own)
}

// loadFrom makes the client wait until the module that read returns can run, or cannot.
func (s *Set) loadFrom(ctx *command.Ctx, m *module, read func() ([]byte, error)) error {
	c := ctx.Session
	switch {
	case s.host.IsReplica() && s.cfg.ReplicaReadOnly:
		return resp.ErrReadOnly
	case !c.MayWait():
		return resp.Errorf("ERR Error loading the extension: a transaction or a script cannot wait for it")
	}
	waits, cancel := context.WithCancel(s.loop.Context())
	answer := c.Later(cancel)
	db := ctx.DBIndex
	s.compileModule(waits, m, read, func() {
		if waits.Err() != nil { // the client has gone
			s.endModule(m)
			return
		}
		err := m.failed
		if err == nil {
			err = s.putModule(m, false)
		}
		if err != nil {
			s.endModule(m)
			s.log.Warn().Str("path", m.path).Msgf("A module cannot be loaded: %s", strings.TrimPrefix(err.Error(), "ERR "))
			answer(func() error {
				return resp.Errorf("ERR Error loading the extension: %s", strings.TrimPrefix(err.Error(), "ERR "))
			})
			return
		}
		s.logModule(m)
		s.host.Tell(db, m.words())
		c.Wrote()
		answer(func() error {
			ctx.Out.Status("OK")
			return nil
		})
	})
	return nil
}

// compileModule reads a module and makes machine code of it, beside the loop, where done is called.
func (s *Set) compileModule(ctx context.Context, m *module, read func() ([]byte, error), done func()) {
	options := s.moduleOptions(m)
	s.loop.Go(func() {
		file, err := read()
		var p *wasm.Program
		if err == nil {
			p, err = wasm.Compile(ctx, file, options)
		}
		finish := func() {
			m.file, m.program, m.failed = file, p, err
			if p != nil {
				m.Module = p.Module
			}
			done()
		}
		if !s.loop.Post(finish) && p != nil {
			p.Close()
		}
	})
}

func (s *Set) moduleOptions(m *module) wasm.Options {
	log := s.log
	return wasm.Options{Memory: int(s.cfg.ModuleMaxMemory), Interpreted: !wasm.MachineCode(), Args: m.args,
		Log: func(_ int, text string) { log.Info().Msg(text) }}
}

// logModule says that a module runs, and how.
func (s *Set) logModule(m *module) {
	s.log.Info().Msgf("Module '%s' loaded from %s", m.Name, m.path)
	if !wasm.MachineCode() {
		s.log.Warn().Msg("Modules are interpreted, which is slower: the CPU lacks SSE4.1, or this process may not generate machine code. With systemd, remove MemoryDenyWriteExecute=yes")
	}
}

// words are the command that makes the module, wherever it came from.
func (m *module) words() [][]byte {
	return append([][]byte{[]byte("MODULE"), []byte("RESTORE"), m.file, []byte(m.path)}, m.args...)
}

// LoadModules loads those of the configuration, before a client is served. One that is missing
// does not keep the server from starting: its data may have it.
func (s *Set) LoadModules() {
	if len(s.cfg.LoadModules) > 0 && s.host.IsReplica() {
		s.log.Info().Msg("The modules of loadmodule are left out: a replica has those of its master")
		return
	}
	for _, l := range s.cfg.LoadModules {
		m := &module{path: l.Path}
		for _, a := range l.Args {
			m.args = append(m.args, []byte(a))
		}
		if err := s.loadModuleNow(m); err != nil {
			s.log.Error().Str("path", m.path).Msgf("A module cannot be loaded: %s", strings.TrimPrefix(err.Error(), "ERR "))
		}
	}
}

func (s *Set) loadModuleNow(m *module) (err error) {
	if m.file, err = readModule(m.path, s.dottedCommands()); err != nil {
		return err
	}
	if m.Module, err = wasm.Read(m.file); err != nil {
		return err
	}
	if at := s.modules.called(m.Name); at >= 0 {
		switch stored := s.modules.all[at]; {
		case stored.same(m):
			return nil
		case stored.Version > m.Version, stored.Version == m.Version && stored.path != m.path && !bytes.Equal(stored.file, m.file):
			s.log.Warn().Str("path", m.path).Msgf("loadmodule is ignored: it has version %d of module '%s', and the data have version %d from %s. "+
				"Use MODULE LOAD to replace it", m.Version, m.Name, stored.Version, stored.path)
			return nil
		}
	}
	if m.program, err = wasm.Compile(s.loop.Context(), m.file, s.moduleOptions(m)); err != nil {
		return err
	}
	if err := s.putModule(m, false); err != nil {
		s.endModule(m)
		return err
	}
	s.logModule(m)
	s.host.Tell(0, m.words())
	return nil
}
