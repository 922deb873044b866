package indexes

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/search"
)

// FT.SYNUPDATE index group [SKIPINITIALSCAN] word [word ...]
func (s *Set) cmdFTSynUpdate(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	group, words := string(ctx.Args[2]), ctx.Args[3:]
	if resp.Is(words[0], "SKIPINITIALSCAN") { // synonyms are expanded at query time, so no scan is needed
		words = words[1:]
	}
	if len(words) == 0 {
		return resp.BadArity(strings.ToLower(ctx.Cmd.Name))
	}
	if err := ix.Synonyms.Fits(group, len(words)); err != nil && !ctx.Obey {
		return resp.NewError(err.Error())
	}
	ix.Synonyms.Add(group, words)
	ctx.AddDirty(1)
	ctx.Out.Status("OK")
	return nil
}

// FT.SYNDUMP index
func (s *Set) cmdFTSynDump(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	ctx.Out.Map(ix.Synonyms.Len())
	ix.Synonyms.Each(func(word string, groups []*search.SynonymGroup) {
		ctx.Out.BulkString(word)
		ctx.Out.Array(len(groups))
		for _, g := range groups {
			ctx.Out.BulkString(g.Name)
		}
	})
	return nil
}

// dictionaryBatch is the number of words added or deleted between yield checks.
const dictionaryBatch = 256

// FT.DICTADD dictionary word [word ...]
func (s *Set) cmdFTDictAdd(ctx *command.Ctx) error {
	return s.changeDictionary(ctx, (*search.Dictionary).Add)
}

// FT.DICTDEL dictionary word [word ...]
func (s *Set) cmdFTDictDel(ctx *command.Ctx) error {
	return s.changeDictionary(ctx, (*search.Dictionary).Delete)
}

// changeDictionary adds or deletes words incrementally. Each batch is propagated as a separate command.
func (s *Set) changeDictionary(ctx *command.Ctx, change func(*search.Dictionary, [][]byte) int) error {
	args, db, sum := command.CopyArgs(ctx.Args), ctx.DBIndex, 0
	words := args[2:]
	ctx.NoEffect()
	s.host.InSlices(ctx, func(more func() bool) bool {
		for len(words) > 0 {
			batch := words[:min(len(words), dictionaryBatch)]
			words = words[len(batch):]
			if n := s.changeWords(string(args[1]), batch, change); n > 0 {
				sum += n
				s.host.Changed(n, db, append([][]byte{args[0], args[1]}, batch...)...)
			}
			if !more() {
				break
			}
		}
		return len(words) == 0
	}, func() error {
		ctx.Out.Int(int64(sum))
		return nil
	})
	return nil
}

// changeWords applies change to a dictionary, creating it on demand and deleting it when empty.
func (s *Set) changeWords(name string, words [][]byte, change func(*search.Dictionary, [][]byte) int) int {
	d := s.dictionaries[name]
	if d == nil {
		d = new(search.Dictionary)
	}
	before := d.Memory()
	n := change(d, words)
	s.dictionaryBytes += d.Memory() - before
	if d.Len() == 0 {
		delete(s.dictionaries, name)
		return n
	}
	if s.dictionaries == nil {
		s.dictionaries = make(map[string]*search.Dictionary)
	}
	s.dictionaries[name] = d
	return n
}

// dictionary returns the named dictionary, or an empty one if it does not exist.
func (s *Set) dictionary(name string) *search.Dictionary {
	if d := s.dictionaries[name]; d != nil {
		return d
	}
	return new(search.Dictionary)
}

// FT.DICTDUMP dictionary
func (s *Set) cmdFTDictDump(ctx *command.Ctx) error {
	d := s.dictionary(string(ctx.Args[1]))
	parts, n := d.Parts(), d.Len()
	var words []byte
	s.host.InSlices(ctx, func(more func() bool) bool {
		for len(parts) > 0 {
			for w := range parts[0].Words() {
				words = resp.AppendBulk(words, w)
			}
			if parts = parts[1:]; !more() {
				break
			}
		}
		return len(parts) == 0
	}, func() error {
		ctx.Out.Set(n)
		ctx.Out.Raw(words)
		return nil
	})
	return nil
}

// FT.SPELLCHECK index query [DISTANCE n] [TERMS INCLUDE | EXCLUDE dictionary ...] [DIALECT n]
func (s *Set) cmdFTSpellCheck(ctx *command.Ctx) error {
	ix, err := s.findIndex(ctx, ctx.Args[1])
	if err != nil {
		return err
	}
	sp, err := search.ParseSpelling(command.CopyArgs(ctx.Args[2:]), s.cfg.Search.Dialect)
	if err != nil {
		return resp.NewError(err.Error())
	}
	named := func(names []string) (all []*search.Dictionary) {
		for _, name := range names {
			all = append(all, s.dictionary(name))
		}
		return all
	}
	check, err := sp.Check(ix.Index, ctx.Now, named(sp.Include), named(sp.Exclude))
	if err != nil {
		return resp.NewError(err.Error())
	}
	q := s.newQuery(ctx, ix, search.DefaultTimeout)
	defer q.finally()
	q.run(func(more func() bool) bool {
		done := check.Step(q.withDeadline(more))
		if !done && !q.beforeDeadline() {
			q.canWarn = false
			q.handleTimeout()
		}
		return done
	}, func() error {
		writeMisspellings(ctx.Out, check.Unknown)
		return nil
	})
	return nil
}

func writeMisspellings(o *resp.Writer, all []search.Unknown) {
	if o.RESP3 {
		o.Map(1)
		o.BulkString("results")
		o.Map(len(all))
	} else {
		o.Array(len(all))
	}
	for _, u := range all {
		if !o.RESP3 {
			o.Array(3)
			o.BulkString("TERM")
		}
		o.BulkString(u.Word)
		o.Array(len(u.Suggestions))
		for _, g := range u.Suggestions {
			if o.RESP3 {
				o.Map(1)
				o.BulkString(g.Word)
				o.Double(g.Score)
				continue
			}
			o.Array(2)
			o.Double(g.Score)
			o.BulkString(g.Word)
		}
	}
}
