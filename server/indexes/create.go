package indexes

import (
	"cmp"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search"
)

// Commands returns the command table entries for https://redis.io/docs/latest/commands/?group=search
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
		// Internal commands that a Redis 8 master propagates to its replicas.
		{Name: "FT._CREATEIFNX", Run: idempotent(s.cmdFTCreate)},
		{Name: "FT._ALTERIFNX", Run: idempotent(s.cmdFTAlter)},
		{Name: "FT._DROPINDEXIFX", Run: idempotent(s.cmdFTDropIndex)},
		{Name: "FT._DROPIFX", Run: idempotent(s.cmdFTDrop)},
		{Name: "FT._ALIASADDIFNX", Run: idempotent(s.cmdFTAliasAdd)},
		{Name: "FT._ALIASDELIFX", Run: idempotent(s.cmdFTAliasDel)},
	}
}

// idempotent wraps a command so that it replies OK if its change is already applied. Other errors pass
// through, so that a replica reports them.
func idempotent(run func(*command.Ctx) error) func(*command.Ctx) error {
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
	return err == errIndexExists || err == errNoIndex || err == errAliasExists || err == errNoAlias ||
		err != nil && strings.HasPrefix(err.Error(), "Duplicate field in schema")
}

// Clients match on these texts. They follow RediSearch 2, which omits the ERR prefix.
var (
	errNoIndex     = resp.NewError("Unknown index name")
	errIndexDB     = resp.NewError("Cannot create index on db != 0")
	errIndexExists = resp.NewError("Index already exists")
	errAliasExists = resp.Errorf("Alias already exists")
	errNoAlias     = resp.Errorf("Alias does not exist")
	errIndexPerm   = resp.NewError("NOPERM User does not have the required permissions to query the index")
)

// findIndex looks up an index by name or alias and checks that the user may read all its keys.
func (s *Set) findIndex(ctx *command.Ctx, name []byte) (*index, error) {
	ix := s.byName[string(name)]
	if ix == nil {
		ix = s.aliases[string(name)]
	}
	if ix == nil {
		return nil, errNoIndex
	}
	return ix, s.checkACL(ctx, ix, false)
}

// checkACL returns an error unless the user may read (or, if writes is set, write) every key under the
// index's prefixes.
func (s *Set) checkACL(ctx *command.Ctx, ix *index, writes bool) error {
	for _, p := range ix.Prefixes {
		if !s.host.MayUse(ctx, p, writes) {
			return errIndexPerm
		}
	}
	return nil
}

// checkTemporaryACL requires read and write access for a TEMPORARY index, because its expiry deletes
// the keys.
func (s *Set) checkTemporaryACL(ctx *command.Ctx, ix *index) error {
	if ix.Temporary == 0 {
		return nil
	}
	return cmp.Or(s.checkACL(ctx, ix, false), s.checkACL(ctx, ix, true))
}

// FT.CREATE index [ON HASH | JSON] [PREFIX n prefix ...] ... SCHEMA field [AS name] type ...
func (s *Set) cmdFTCreate(ctx *command.Ctx) error {
	if ctx.DBIndex != DB {
		return errIndexDB
	}
	if s.byName[string(ctx.Args[1])] != nil {
		return errIndexExists
	}
	ix, err := newIndex(ctx.Args)
	if err != nil {
		return err
	}
	if err := s.checkTemporaryACL(ctx, ix); err != nil {
		return err
	}
	if shadowed := s.aliases[ix.name]; shadowed != nil && s.checkACL(ctx, shadowed, false) != nil {
		return errIndexPerm
	}
	if s.addIndex(ix); !ix.SkipScan {
		s.beginScan(ix, keyScan{})
	}
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// newIndex creates an index from a full FT.CREATE command.
func newIndex(args [][]byte) (*index, error) {
	def, err := search.ParseDefinition(args[2:])
	if err != nil {
		return nil, resp.NewError(err.Error())
	}
	ix := &index{name: string(args[1]), createArgs: command.CopyArgs(args)}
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

func (s *Set) dropIndex(ctx *command.Ctx, deleteDocs bool) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	if !deleteDocs {
		s.removeIndex(ix)
		ctx.AddDirty(1)
		ctx.Out.Status("OK")
		return nil
	}
	if err := s.checkACL(ctx, ix, true); err != nil {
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
