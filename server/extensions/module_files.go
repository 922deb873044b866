package extensions

import (
	"iter"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/wasm"
)

// Definitions returns the RDB aux fields that persist the modules. As with search indexes, each field
// holds the command that recreates one.
func (s *Set) Definitions() (all []persist.Aux) {
	for _, m := range s.modules.all {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Later: m.command()})
	}
	return all
}

// command returns m's MODULE RESTORE command. It is encoded lazily because it contains the whole
// binary.
func (m *module) command() iter.Seq[string] {
	argv := m.restoreArgs()
	return func(yield func(string) bool) { yield(string(resp.AppendCommand(nil, argv...))) }
}

// DefineModules restores the modules defined by a snapshot's commands and returns the remaining
// commands. Modules missing from the snapshot are unloaded unless merge is set.
func (s *Set) DefineModules(commands [][]byte, merge bool) (others [][]byte) {
	var found []string
	limits := resp.DefaultLimits()
	limits.BulkMax = s.cfg.ProtoMaxBulkLen
	for _, d := range commands {
		args, _, err := new(resp.Parser).Next(d, &limits)
		if err != nil || len(args) < 4 || !resp.Is(args[0], "MODULE") {
			others = append(others, d)
			continue
		}
		if m, err := wasm.Read(args[2]); err == nil {
			found = append(found, m.Name)
		}
		_ = s.restoreModule(args) // errors are already logged
	}
	for at := len(s.modules.all) - 1; at >= 0 && !merge; at-- {
		if !slices.Contains(found, s.modules.all[at].Name) {
			s.dropModule(at)
		}
	}
	return others
}

// HasModule reports whether the module that the MODULE RESTORE command argv defines is already loaded,
// with the same binary and arguments.
func (s *Set) HasModule(argv [][]byte) bool {
	return len(argv) >= 4 && slices.ContainsFunc(s.modules.all, (&module{file: argv[2], args: argv[4:]}).same)
}

// restoreModule applies a MODULE RESTORE from the master or from disk, and retains argv. The module's
// commands are registered immediately and block until it is compiled. Errors are logged rather than
// fatal, because the data is useful without the module.
func (s *Set) restoreModule(argv [][]byte) error {
	m := &module{file: argv[2], path: string(argv[3]), args: argv[4:]}
	var err error
	if m.Module, err = wasm.Read(m.file); err == nil {
		if at := s.modules.indexOf(m.Name); at >= 0 && s.modules.all[at].same(m) {
			return nil
		}
		err = s.registerModule(m, true)
	}
	if err != nil {
		s.log.Warn().Str("path", m.path).Err(err).Msg("Failed to restore module; skipping it")
		return resp.Errorf("ERR Error loading the extension: %s", err)
	}
	ready := &module{args: m.args}
	s.compileModule(s.loop.Context(), ready, func() ([]byte, error) { return m.file, nil }, func() {
		if at := s.modules.indexOf(m.Name); at < 0 || s.modules.all[at] != m { // unloaded or replaced in the meantime
			s.closeModule(ready)
			return
		}
		if m.program, m.compileErr = ready.program, ready.compileErr; m.compileErr != nil {
			s.log.Error().Str("module", m.Name).Err(m.compileErr).Msg("Module cannot run on this server")
		} else {
			s.logModule(m)
		}
		s.modules.updateMemory(m)
		s.wakeForModule(m)
	})
	return nil
}
