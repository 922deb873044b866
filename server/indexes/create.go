package indexes

import (
	"cmp"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search"
)

// Commands are those of https://redis.io/docs/latest/commands/?group=search
func (s *Set) Commands() []command.Row {
	return []command.Row{
		{Name: "FT.CREATE", Run: s.cmdFTCreate},
		{Name: "FT.DROPINDEX", Run: s.cmdFTDropIndex},
		{Name: "FT.DROP", Run: s.cmdFTDrop},
		{Name: "FT._LIST", Run: s.cmdFTList},
		{Name: "FT.INFO", Run: s.cmdFTInfo},
		{Name: "FT.SEARCH", Run: s.cmdFTSearch},
		{Name: "FT.AGGREGATE", Run: s.cmdFTAggregate},
		{Name: "FT.HYBRID", Run: s.cmdFTHybrid},
		{Name: "FT.PROFILE", Run: s.cmdFTProfile},
		{Name: "FT.CURSOR", Run: s.cmdFTCursor},
		{Name: "FT.ALTER", Run: s.cmdFTAlter},
		{Name: "FT.ALIASADD", Run: s.cmdFTAliasAdd},
		{Name: "FT.ALIASUPDATE", Run: s.cmdFTAliasAdd},
		{Name: "FT.ALIASDEL", Run: s.cmdFTAliasDel},
		{Name: "FT.TAGVALS", Run: s.cmdFTTagVals},
		{Name: "FT.EXPLAIN", Run: s.cmdFTExplain},
		{Name: "FT.EXPLAINCLI", Run: s.cmdFTExplain},
		{Name: "FT.ALIASLIST", Run: s.cmdFTAliasList},
		{Name: "FT.CONFIG", Run: s.cmdFTConfig},
		{Name: "FT.SUGGET", Run: s.cmdFTSugGet},
		{Name: "FT.SYNUPDATE", Run: s.cmdFTSynUpdate},
		{Name: "FT.SYNDUMP", Run: s.cmdFTSynDump},
		{Name: "FT.DICTADD", Run: s.cmdFTDictAdd},
		{Name: "FT.DICTDEL", Run: s.cmdFTDictDel},
		{Name: "FT.DICTDUMP", Run: s.cmdFTDictDump},
		{Name: "FT.SPELLCHECK", Run: s.cmdFTSpellCheck},
		// What a master of Redis 8 says to its replicas.
		{Name: "FT._CREATEIFNX", Run: unlessDone(s.cmdFTCreate)},
		{Name: "FT._ALTERIFNX", Run: unlessDone(s.cmdFTAlter)},
		{Name: "FT._DROPINDEXIFX", Run: unlessDone(s.cmdFTDropIndex)},
		{Name: "FT._DROPIFX", Run: unlessDone(s.cmdFTDrop)},
		{Name: "FT._ALIASADDIFNX", Run: unlessDone(s.cmdFTAliasAdd)},
		{Name: "FT._ALIASDELIFX", Run: unlessDone(s.cmdFTAliasDel)},
	}
}

// unlessDone makes a command one that may come twice. Other errors remain, so that a replica reports them.
func unlessDone(run func(*command.Ctx) error) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		err := run(ctx)
		if !alreadyDone(err) {
			return err
		}
		ctx.Out.Status("OK")
		return nil
	}
}

func alreadyDone(err error) bool {
	return err == errIsThere || err == errNoIndex || err == errAliasExists || err == errNoAlias ||
		err != nil && strings.HasPrefix(err.Error(), "Duplicate field in schema")
}

// The errors that clients look for: they are those of RediSearch 2, and have no code in front.
var (
	errNoIndex     = resp.NewError("Unknown index name")
	errIndexDB     = resp.NewError("Cannot create index on db != 0")
	errIsThere     = resp.NewError("Index already exists")
	errAliasExists = resp.Errorf("Alias already exists")
	errNoAlias     = resp.Errorf("Alias does not exist")
	errIndexPerm   = resp.NewError("NOPERM User does not have the required permissions to query the index")
)

// findIndex finds an index by its name or an alias, for a user who may read all of its keys.
func (s *Set) findIndex(ctx *command.Ctx, name []byte) (*index, error) {
	ix := s.byName[string(name)]
	if ix == nil {
		ix = s.aliases[string(name)]
	}
	if ix == nil {
		return nil, errNoIndex
	}
	return ix, s.permit(ctx, ix, false)
}

// permit returns an error unless the user may read all keys of the index, or with writes change
// them.
func (s *Set) permit(ctx *command.Ctx, ix *index, writes bool) error {
	for _, p := range ix.Prefixes {
		if !s.host.MayUse(ctx, p, writes) {
			return errIndexPerm
		}
	}
	return nil
}

// permitDefining returns an error if the index deletes keys when it expires, and the user may not.
func (s *Set) permitDefining(ctx *command.Ctx, ix *index) error {
	if ix.Temporary == 0 {
		return nil
	}
	return cmp.Or(s.permit(ctx, ix, false), s.permit(ctx, ix, true))
}

// FT.CREATE index [ON HASH | JSON] [PREFIX n prefix ...] ... SCHEMA field [AS name] type ...
func (s *Set) cmdFTCreate(ctx *command.Ctx) error {
	if ctx.DBIndex != DB {
		return errIndexDB
	}
	if s.byName[string(ctx.Args[1])] != nil {
		return errIsThere
	}
	ix, err := newIndex(ctx.Args)
	if err != nil {
		return err
	}
	if err := s.permitDefining(ctx, ix); err != nil {
		return err
	}
	if shadowed := s.aliases[ix.name]; shadowed != nil && s.permit(ctx, shadowed, false) != nil {
		return errIndexPerm
	}
	if s.addIndex(ix); !ix.SkipScan {
		s.beginScan(ix, keyScan{})
	}
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// newIndex makes an index of the words of FT.CREATE.
func newIndex(words [][]byte) (*index, error) {
	def, err := search.ParseDefinition(words[2:])
	if err != nil {
		return nil, resp.NewError(err.Error())
	}
	ix := &index{name: string(words[1]), words: command.CopyArgs(words)}
	for i := range def.Fields {
		if !def.JSON {
			break
		}
		p, err := json.ParsePath([]byte(def.Fields[i].Path))
		if err != nil {
			return nil, resp.Errorf("Invalid JSONPath '%s' in attribute '%s' in index '%s'", def.Fields[i].Path, def.Fields[i].Name, ix.name)
		}
		ix.paths = append(ix.paths, p)
	}
	ix.Index = search.NewIndex(def)
	return ix, nil
}

// FT.DROPINDEX index [DD]
func (s *Set) cmdFTDropIndex(ctx *command.Ctx) error {
	if len(ctx.Args) > 2 && !resp.Is(ctx.Args[2], "DD") && !resp.Is(ctx.Args[2], "_FORCEKEEPDOCS") {
		return resp.Errorf("Unknown argument")
	}
	return s.dropIndex(ctx, len(ctx.Args) > 2 && resp.Is(ctx.Args[2], "DD"))
}

// FT.DROP index [KEEPDOCS]
func (s *Set) cmdFTDrop(ctx *command.Ctx) error {
	return s.dropIndex(ctx, len(ctx.Args) < 3 || !resp.Is(ctx.Args[2], "KEEPDOCS") && !resp.Is(ctx.Args[2], "_FORCEKEEPDOCS"))
}

func (s *Set) dropIndex(ctx *command.Ctx, documents bool) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	if !documents {
		s.removeIndex(ix)
		ctx.AddDirty(1)
		ctx.Out.Status("OK")
		return nil
	}
	if err := s.permit(ctx, ix, true); err != nil {
		return err
	}
	s.dropWithDocuments(ctx, ix)
	return nil
}

// FT._LIST
func (s *Set) cmdFTList(ctx *command.Ctx) error {
	ctx.Out.Set(len(s.all))
	for _, ix := range s.all {
		ctx.Out.BulkString(ix.name)
	}
	return nil
}
