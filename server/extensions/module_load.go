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

// Modules are compiled in the background. A client that loads one blocks until compilation finishes. A
// module from the master or from disk is registered immediately, and calls to it block until it is
// ready.

// maxModuleFileSize is the size limit for a module binary, in bytes.
const maxModuleFileSize = 64 << 20

// MODULE LOAD path [arg [arg ...]]
func (s *Set) cmdModuleLoad(ctx *command.Ctx) error {
	return s.loadModule(ctx, ctx.Args[2], ctx.Args[3:])
}

// MODULE LOADEX path [CONFIG name value [CONFIG name value ...]] [ARGS arg [arg ...]]
func (s *Set) cmdModuleLoadEx(ctx *command.Ctx) error {
	argv := ctx.Args[3:]
	switch {
	case len(argv) == 0:
	case resp.Is(argv[0], "ARGS"):
		argv = argv[1:]
	case resp.Is(argv[0], "CONFIG") && len(argv) > 2:
		return resp.Errorf("ERR Error loading the extension: module CONFIG is not supported. Pass arguments instead: ARGS %s=%s", argv[1], argv[2])
	default:
		return resp.ErrSyntax
	}
	return s.loadModule(ctx, ctx.Args[2], argv)
}

func (s *Set) loadModule(ctx *command.Ctx, path []byte, args [][]byte) error {
	m, builtins := &module{path: string(path), args: command.CopyArgs(args)}, s.dottedCommands()
	return s.loadFrom(ctx, m, func() ([]byte, error) { return readModule(m.path, builtins) })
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
	argv := command.CopyArgs(ctx.Args[2:])
	return s.loadFrom(ctx, &module{path: string(argv[1]), args: argv[2:]}, func() ([]byte, error) { return argv[0], nil })
}

// dottedCommands returns the built-in commands that Redis implements in modules, such as JSON.GET.
func (s *Set) dottedCommands() (names []string) {
	for _, c := range s.host.Table().All() {
		if strings.Contains(c.Name, ".") && c.Added == nil {
			names = append(names, c.Name)
		}
	}
	return names
}

// readModule reads a module binary. builtins lists commands such as JSON.GET, which the error for a
// native Redis module may mention; see [wasm.Native].
func readModule(path string, builtins []string) ([]byte, error) {
	stat, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !stat.Mode().IsRegular() || stat.Size() > maxModuleFileSize {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MB", path, maxModuleFileSize>>20)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := io.ReadAll(io.LimitReader(f, maxModuleFileSize))
	if err != nil {
		return nil, err
	}
	return file, wasm.Native(file, builtins)
}

// loadFrom loads the module binary returned by read, blocking the client until that succeeds or fails.
func (s *Set) loadFrom(ctx *command.Ctx, m *module, read func() ([]byte, error)) error {
	c := ctx.Session
	switch {
	case s.host.IsReplica() && s.cfg.ReplicaReadOnly:
		return resp.ErrReadOnly
	case !c.MayWait():
		return resp.Errorf("ERR Error loading the extension: not allowed in a transaction or script")
	}
	waitCtx, cancel := context.WithCancel(s.loop.Context())
	reply := c.Later(cancel)
	db := ctx.DBIndex
	s.compileModule(waitCtx, m, read, func() {
		if waitCtx.Err() != nil { // the client has disconnected
			s.closeModule(m)
			return
		}
		err := m.compileErr
		if err == nil {
			err = s.registerModule(m, false)
		}
		if err != nil {
			s.closeModule(m)
			s.log.Warn().Str("path", m.path).Msgf("Failed to load module: %s", strings.TrimPrefix(err.Error(), "ERR "))
			reply(func() error {
				return resp.Errorf("ERR Error loading the extension: %s", strings.TrimPrefix(err.Error(), "ERR "))
			})
			return
		}
		s.logModule(m)
		s.host.Tell(db, m.restoreArgs())
		c.Wrote()
		reply(func() error {
			ctx.Out.Status("OK")
			return nil
		})
	})
	return nil
}

// compileModule reads and compiles a module in the background, then calls done on the event loop.
func (s *Set) compileModule(ctx context.Context, m *module, read func() ([]byte, error), done func()) {
	options := s.moduleOptions(m)
	s.loop.Go(func() {
		file, err := read()
		var p *wasm.Program
		if err == nil {
			p, err = wasm.Compile(ctx, file, options)
		}
		finish := func() {
			m.file, m.program, m.compileErr = file, p, err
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

// logModule logs that a module was loaded, with a warning if it is interpreted.
func (s *Set) logModule(m *module) {
	s.log.Info().Msgf("Module '%s' loaded from %s", m.Name, m.path)
	if !wasm.MachineCode() {
		s.log.Warn().Msg("Modules are interpreted, which is slower: the CPU lacks SSE4.1, or this process may not generate machine code. With systemd, remove MemoryDenyWriteExecute=yes")
	}
}

// restoreArgs returns the MODULE RESTORE command that recreates m.
func (m *module) restoreArgs() [][]byte {
	return append([][]byte{[]byte("MODULE"), []byte("RESTORE"), m.file, []byte(m.path)}, m.args...)
}

// LoadModules loads the modules named by loadmodule, before any client is served. A missing file does
// not prevent startup, because the dataset may contain the module.
func (s *Set) LoadModules() {
	if len(s.cfg.LoadModules) > 0 && s.host.IsReplica() {
		s.log.Info().Msg("Ignoring loadmodule: a replica gets its modules from the master")
		return
	}
	for _, l := range s.cfg.LoadModules {
		m := &module{path: l.Path}
		for _, a := range l.Args {
			m.args = append(m.args, []byte(a))
		}
		if err := s.loadModuleNow(m); err != nil {
			s.log.Error().Str("path", m.path).Msgf("Failed to load module: %s", strings.TrimPrefix(err.Error(), "ERR "))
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
	if at := s.modules.indexOf(m.Name); at >= 0 {
		switch stored := s.modules.all[at]; {
		case stored.same(m):
			return nil
		case stored.Version > m.Version, stored.Version == m.Version && stored.path != m.path && !bytes.Equal(stored.file, m.file):
			s.log.Warn().Str("path", m.path).Msgf("loadmodule is ignored: the file has version %d of module '%s', but the dataset has version %d from %s. "+
				"Use MODULE LOAD to replace it", m.Version, m.Name, stored.Version, stored.path)
			return nil
		}
	}
	if m.program, err = wasm.Compile(s.loop.Context(), m.file, s.moduleOptions(m)); err != nil {
		return err
	}
	if err := s.registerModule(m, false); err != nil {
		s.closeModule(m)
		return err
	}
	s.logModule(m)
	s.host.Tell(0, m.restoreArgs())
	return nil
}
