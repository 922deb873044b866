package indexes

import (
	"iter"
	"maps"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/search"
)

// Definitions returns the snapshot aux fields with the commands that recreate all indexes, aliases and
// dictionaries. Large commands are encoded lazily, as the snapshot is written.
func (s *Set) Definitions() (all []persist.Aux) {
	for _, ix := range s.all {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Value: string(resp.AppendCommand(nil, ix.createArgs...))})
		if ix.Synonyms.Len() > 0 {
			all = append(all, persist.Aux{Key: rdb.AuxIndex, Later: synonymCommands(ix.name, ix.Synonyms.Groups())})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.aliases)) {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Value: string(resp.AppendCommandString(nil, "FT.ALIASADD", name, s.aliases[name].name))})
	}
	for _, name := range slices.Sorted(maps.Keys(s.dictionaries)) {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Later: dictionaryCommands(name, s.dictionaries[name].Parts())})
	}
	return all
}

func synonymCommands(index string, groups []search.SynonymGroup) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, g := range groups {
			// Always pass SKIPINITIALSCAN, so that the first synonym cannot be mistaken for that
			// option.
			args := append([]string{"FT.SYNUPDATE", index, g.Name, "SKIPINITIALSCAN"}, g.Words...)
			if !yield(string(resp.AppendCommandString(nil, args...))) {
				return
			}
		}
	}
}

func dictionaryCommands(name string, parts []search.Part) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, p := range parts {
			args := slices.AppendSeq([]string{"FT.DICTADD", name}, p.Words())
			if !yield(string(resp.AppendCommandString(nil, args...))) {
				return
			}
		}
	}
}

// Define executes a command produced by [Set.Definitions].
func (s *Set) Define(args [][]byte) error {
	name := string(args[1])
	switch {
	case resp.Is(args[0], "FT.ALIASADD"):
		if ix := s.byName[string(args[2])]; ix != nil {
			s.aliases[name] = ix
		}
	case resp.Is(args[0], "FT.SYNUPDATE"):
		if ix := s.byName[name]; ix != nil && len(args) > 4 {
			ix.Synonyms.Add(string(args[2]), args[4:])
		}
	case resp.Is(args[0], graphCommand):
		s.loadGraph(args)
	case resp.Is(args[0], "FT.DICTADD"):
		s.changeWords(name, args[2:], (*search.Dictionary).Add)
	case s.byName[name] == nil:
		ix, err := newIndex(args)
		if err != nil {
			return err
		}
		s.addIndex(ix)
		s.beginScan(ix, keyScan{recovering: true})
	}
	return nil
}
