package indexes

import (
	"bytes"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// FT.ALTER index [SKIPINITIALSCAN] SCHEMA ADD field [AS name] type ...
func (s *Set) cmdFTAlter(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	args := ctx.Args[2:]
	if resp.Is(args[0], "SKIPINITIALSCAN") {
		args = args[1:]
	}
	if len(args) < 4 || !resp.Is(args[0], "SCHEMA") || !resp.Is(args[1], "ADD") {
		return resp.Errorf("ALTER must be followed by SCHEMA ADD and fields")
	}
	createArgs := append(command.CopyArgs(ix.createArgs), command.CopyArgs(args[2:])...)
	changed, err := newIndex(createArgs)
	if err != nil {
		return err
	}
	if err := s.checkTemporaryACL(ctx, ix); err != nil {
		return err
	}
	scan := keyScan{completeFields: len(ix.Fields), recovering: ix.recovering}
	if ix.scanning {
		scan.completeFields = ix.completeFields
	}
	ix.createArgs, ix.paths = changed.createArgs, changed.paths
	if reads := ix.FilterReads(changed.Fields[len(ix.Fields):]); !ix.Extend(changed.Definition) || reads {
		scan.completeFields = 0
	}
	s.beginScan(ix, scan)
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// FT.ALIASADD | FT.ALIASUPDATE alias index
func (s *Set) cmdFTAliasAdd(ctx *command.Ctx) error {
	alias := string(ctx.Args[1])
	ix := s.byName[string(ctx.Args[2])]
	if ix == nil {
		return resp.Errorf("Unknown index name (or name is an alias itself)")
	}
	if err := s.checkACL(ctx, ix, false); err != nil {
		return err
	}
	if old := s.aliases[alias]; old != nil && s.checkACL(ctx, old, false) != nil {
		return errIndexPerm
	}
	if s.aliases[alias] != nil && ctx.Cmd.Name == "FT.ALIASADD" || s.byName[alias] != nil {
		return errAliasExists
	}
	s.aliases[alias] = ix
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// FT.ALIASDEL alias
func (s *Set) cmdFTAliasDel(ctx *command.Ctx) error {
	ix := s.aliases[string(ctx.Args[1])]
	if ix == nil {
		return errNoAlias
	}
	if err := s.checkACL(ctx, ix, false); err != nil {
		return err
	}
	delete(s.aliases, string(ctx.Args[1]))
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// FT.ALIASLIST index
func (s *Set) cmdFTAliasList(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	var names []string
	for name, target := range s.aliases {
		if target == ix {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	ctx.Out.Set(len(names))
	for _, name := range names {
		ctx.Out.BulkString(name)
	}
	return nil
}

// FT.TAGVALS index field
func (s *Set) cmdFTTagVals(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	i := ix.Field(string(ctx.Args[2]))
	if i < 0 {
		return resp.Errorf("No such field")
	}
	if ix.Fields[i].Type != search.Tag {
		return resp.Errorf("Not a tag field")
	}
	var (
		tags Pieces
		from []byte // tag at which the next time slice resumes
		n    int
	)
	q := s.newQuery(ctx, ix, search.DefaultTimeout)
	defer q.finally()
	q.run(func(more func() bool) bool {
		done, first := true, n
		ix.Tags(i, from, func(tag []byte) bool {
			if n > first && n%64 == 0 && !more() {
				from, done = bytes.Clone(tag), false
				return false
			}
			s.host.Extend(&tags)
			tags.Bulk(tag)
			n++
			return true
		})
		return done
	}, func() error {
		ctx.Out.Set(n)
		s.host.Send(ctx, &tags)
		return nil
	})
	return nil
}

// FT.EXPLAIN | FT.EXPLAINCLI index query [DIALECT n]
func (s *Set) cmdFTExplain(ctx *command.Ctx) error {
	ix, err := s.queriedIndex(ctx)
	if err != nil {
		return err
	}
	r, err := search.ParseRequest(ctx.Args[2:], s.searchSettings(ctx.Out.RESP3))
	if err != nil {
		return resp.NewError(err.Error())
	}
	plan, err := r.Explain(ix.Index)
	if err != nil {
		return resp.NewError(err.Error())
	}
	if ctx.Cmd.Name == "FT.EXPLAIN" {
		ctx.Out.BulkString(plan)
		return nil
	}
	lines := strings.Split(plan, "\n")
	ctx.Out.Array(len(lines))
	for _, line := range lines {
		ctx.Out.BulkString(line)
	}
	return nil
}
