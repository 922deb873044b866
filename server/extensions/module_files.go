package extensions

import (
	"iter"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/wasm"
)

// Definitions is what a snapshot has of modules: the commands that make them, like those of indexes.
func (s *Set) Definitions() (all []persist.Aux) {
	for _, m := range s.modules.all {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Later: m.command()})
	}
	return all
}

// command is written when its turn comes: it has the whole file.
func (m *module) command() iter.Seq[string] {
	words := m.words()
	return func(yield func(string) bool) { yield(string(resp.AppendCommand(nil, words...))) }
}

// DefineModules makes the modules that a snapshot has, and returns the commands about other things. With
// merge those that are there stay.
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
		_ = s.restoreModule(args) // the log has it
	}
	for at := len(s.modules.all) - 1; at >= 0 && !merge; at-- {
		if !slices.Contains(found, s.modules.all[at].Name) {
			s.dropModule(at)
		}
	}
	return others
}

// restoreModule takes a module that our master or our files have: the words of MODULE RESTORE, which it
// keeps. Its commands are there at once, and run when there is machine code. An error is logged: the data
// are of use without the code.
func (s *Set) restoreModule(words [][]byte) error {
	m := &module{file: words[2], path: string(words[3]), args: words[4:]}
	var err error
	if m.Module, err = wasm.Read(m.file); err == nil {
		if at := s.modules.called(m.Name); at >= 0 && s.modules.all[at].same(m) {
			return nil
		}
		err = s.putModule(m, true)
	}
	if err != nil {
		s.log.Warn().Str("path", m.path).Err(err).Msg("A module cannot be taken over, and is left out")
		return resp.Errorf("ERR Error loading the extension: %s", err)
	}
	ready := &module{args: m.args}
	s.compileModule(s.loop.Context(), ready, func() ([]byte, error) { return m.file, nil }, func() {
		if at := s.modules.called(m.Name); at < 0 || s.modules.all[at] != m { // gone, or replaced
			s.endModule(ready)
			return
		}
		if m.program, m.failed = ready.program, ready.failed; m.failed != nil {
			s.log.Error().Str("module", m.Name).Err(m.failed).Msg("A module cannot run here")
		} else {
			s.logModule(m)
		}
		s.modules.count(m)
		s.wakeForModule(m)
	})
	return nil
}
