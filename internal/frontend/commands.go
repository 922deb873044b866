package frontend

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend/commanddocs"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
)

// IntrospectionCommand is a command that needs only the command table. Run writes the reply or returns
// an error.
type IntrospectionCommand struct {
	Name string
	Run  func(o *resp.Writer, args [][]byte) error
}

// IntrospectionCommands returns COMMAND and its subcommands. They call get at execution time to obtain
// the table, and read *version then.
//
// Source: https://redis.io/docs/latest/commands/command/
func IntrospectionCommands[Run any](get func() *Table[Run], version *replyversion.Version) []IntrospectionCommand {
	bind := func(handler func(*Table[Run], *resp.Writer, [][]byte) error) func(*resp.Writer, [][]byte) error {
		return func(o *resp.Writer, args [][]byte) error { return handler(get(), o, args) }
	}
	info := func(o *resp.Writer, args [][]byte) error { return get().commandInfo(o, args, *version) }
	return []IntrospectionCommand{
		{"COMMAND", info},
		{"COMMAND COUNT", bind((*Table[Run]).commandCount)},
		{"COMMAND INFO", info},
		{"COMMAND LIST", bind((*Table[Run]).commandList)},
		{"COMMAND DOCS", bind((*Table[Run]).commandDocs)},
		{"COMMAND GETKEYS", bind((*Table[Run]).commandGetKeys)},
		{"COMMAND GETKEYSANDFLAGS", bind((*Table[Run]).commandGetKeys)},
		{"COMMAND HELP", func(o *resp.Writer, _ [][]byte) error {
			Help(o, "COMMAND", strings.Split(commandHelp, "\n")...)
			return nil
		}},
	}
}

// COMMAND, and COMMAND INFO [command-name [command-name ...]]
func (t *Table[Run]) commandInfo(o *resp.Writer, args [][]byte, v replyversion.Version) error {
	if len(args) <= 2 {
		o.Array(len(t.list))
		for _, c := range t.list {
			writeInfo(o, c, v)
		}
		return nil
	}
	o.Array(len(args) - 2)
	for _, name := range args[2:] {
		if c := t.Named(name); c != nil {
			writeInfo(o, c, v)
		} else {
			o.Null()
		}
	}
	return nil
}

func (t *Table[Run]) commandCount(o *resp.Writer, _ [][]byte) error {
	o.Int(int64(len(t.list)))
	return nil
}

func writeInfo[Run any](o *resp.Writer, cmd *Command[Run], v replyversion.Version) {
	o.Array(6 + v.Count(replyversion.Redis60, 1) + v.Count(replyversion.Redis70, 3))
	o.BulkString(cmd.Full)
	o.Int(int64(cmd.Arity))
	WriteStatusSet(o, cmd.FlagWords())
	first, last, step := cmd.LegacyRange()
	o.Int(int64(first))
	o.Int(int64(last))
	o.Int(int64(step))
	if v.Has(replyversion.Redis60) {
		WriteStatusSet(o, cmd.Categories())
	}
	if !v.Has(replyversion.Redis70) {
		return
	}
	o.Set(len(cmd.Doc.Tips))
	for _, t := range cmd.Doc.Tips {
		o.BulkString(strings.ToLower(t))
	}
	o.Set(len(cmd.Doc.KeySpecs))
	for i := range cmd.Doc.KeySpecs {
		writeKeySpec(o, &cmd.Doc.KeySpecs[i])
	}
	if len(cmd.Subs) == 0 {
		o.Set(0)
		return
	}
	o.Array(len(cmd.Subs))
	for _, sub := range cmd.Subs {
		writeInfo(o, sub, v)
	}
}

// WriteStatusSet writes a set of simple strings.
func WriteStatusSet(o *resp.Writer, words []string) {
	o.Set(len(words))
	for _, w := range words {
		o.Status(w)
	}
}

func writeKeySpec(o *resp.Writer, k *KeySpec) {
	if k.Notes == "" {
		o.Map(3)
	} else {
		o.Map(4)
		o.BulkString("notes")
		o.BulkString(k.Notes)
	}
	o.BulkString("flags")
	WriteStatusSet(o, keyFlagNames(k.Flags))
	o.BulkString("begin_search")
	switch b := k.Begin; {
	case b.Index != nil:
		writeSpec(o, "index", "index", b.Index.Pos)
	case b.Keyword != nil:
		writeSpec(o, "keyword", "keyword", b.Keyword.Keyword, "startfrom", b.Keyword.StartFrom)
	default:
		writeSpec(o, "unknown")
	}
	o.BulkString("find_keys")
	switch f := k.Find; {
	case f.Range != nil:
		writeSpec(o, "range", "lastkey", f.Range.LastKey, "keystep", f.Range.Step, "limit", f.Range.Limit)
	case f.KeyNum != nil:
		writeSpec(o, "keynum", "keynumidx", f.KeyNum.KeyNumIdx, "firstkey", f.KeyNum.FirstKey, "keystep", f.KeyNum.Step)
	default:
		writeSpec(o, "unknown")
	}
}

// writeSpec writes {type: …, spec: {name: value, …}}.
func writeSpec(o *resp.Writer, typ string, pairs ...any) {
	o.Map(2)
	o.BulkString("type")
	o.BulkString(typ)
	o.BulkString("spec")
	o.Map(len(pairs) / 2)
	for i, p := range pairs {
		switch v := p.(type) {
		case string:
			o.BulkString(v)
		case int:
			o.Int(int64(v))
		default:
			panic(fmt.Sprintf("frontend: spec field %d is %T", i, p))
		}
	}
}

// keyFlagNames returns key flags in the order and letter case that COMMAND INFO uses.
func keyFlagNames(flags []string) []string {
	words := make([]string, 0, len(flags))
	for _, f := range []string{"RO", "RW", "OW", "RM", "access", "update", "insert", "delete",
		"not_key", "incomplete", "variable_flags"} {
		if slices.Contains(flags, strings.ToUpper(f)) {
			words = append(words, f)
		}
	}
	return words
}

// COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]
func (t *Table[Run]) commandList(o *resp.Writer, args [][]byte) error {
	keep := func(*Command[Run]) bool { return true }
	switch args := args[2:]; {
	case len(args) == 0:
	case len(args) == 3 && resp.Is(args[0], "FILTERBY") && resp.Is(args[1], "MODULE"):
		keep = func(c *Command[Run]) bool { return c.Doc.Module != "" && c.Doc.Module == string(args[2]) }
	case len(args) == 3 && resp.Is(args[0], "FILTERBY") && resp.Is(args[1], "ACLCAT"):
		word := "@" + strings.ToLower(string(args[2]))
		keep = func(c *Command[Run]) bool { return slices.Contains(c.Categories(), word) }
	case len(args) == 3 && resp.Is(args[0], "FILTERBY") && resp.Is(args[1], "PATTERN"):
		keep = func(c *Command[Run]) bool { return glob.MatchFold(args[2], c.Full) }
	default:
		return resp.ErrSyntax
	}
	var names []string
	t.Each(func(c *Command[Run]) {
		if keep(c) {
			names = append(names, c.Full)
		}
	})
	o.Array(len(names))
	for _, n := range names {
		o.BulkString(n)
	}
	return nil
}

// Each calls fn for every command, and for the subcommands after their container.
func (t *Table[Run]) Each(fn func(*Command[Run])) {
	for _, c := range t.list {
		fn(c)
		for _, sub := range c.Subs {
			fn(sub)
		}
	}
}

// COMMAND GETKEYS | GETKEYSANDFLAGS command [arg ...]
func (t *Table[Run]) commandGetKeys(o *resp.Writer, args [][]byte) error {
	withFlags := resp.Is(args[1], "GETKEYSANDFLAGS")
	args = args[2:]
	c := t.Lookup(args[0])
	if c != nil && c.IsContainer() && len(args) > 1 {
		c = c.Sub(args[1])
	}
	if c == nil {
		return resp.Errorf("ERR Invalid command specified")
	}
	if !c.HasKeys() {
		return resp.Errorf("ERR The command has no key arguments")
	}
	if !c.ArityOK(len(args)) {
		return resp.Errorf("ERR Invalid number of arguments specified for command")
	}
	refs, ok := c.Keys(args)
	if (!ok || len(refs) == 0) && !c.Has(NoMandatoryKeys) {
		return resp.Errorf("ERR Invalid arguments specified for command")
	}
	o.Array(len(refs))
	for _, r := range refs {
		if !withFlags {
			o.Bulk(args[r.Pos])
			continue
		}
		o.Array(2)
		o.Bulk(args[r.Pos])
		WriteStatusSet(o, keyFlagNames(r.Flags))
	}
	return nil
}

// COMMAND DOCS [command-name [command-name ...]]: unknown names are left out
func (t *Table[Run]) commandDocs(o *resp.Writer, args [][]byte) error {
	cmds := t.list
	if len(args) > 2 {
		cmds = nil
		for _, name := range args[2:] {
			if c := t.Named(name); c != nil {
				cmds = append(cmds, c)
			}
		}
	}
	commanddocs.Write(o, docsOf(cmds))
	return nil
}

func docsOf[Run any](cmds []*Command[Run]) []commanddocs.Doc {
	docs := make([]commanddocs.Doc, len(cmds))
	for i, cmd := range cmds {
		d := cmd.Doc
		docs[i] = commanddocs.Doc{
			Name: cmd.Full, Summary: d.Summary, Since: d.Since, Group: d.Group, Complexity: d.Complexity,
			DeprecatedSince: d.DeprecatedSince, ReplacedBy: d.ReplacedBy, History: d.History,
			Module: d.Module, Arguments: d.Arguments, Subs: docsOf(cmd.Subs),
		}
	}
	return docs
}

// Help writes a container command's HELP reply, with the header and footer lines that Redis has.
func Help(o *resp.Writer, container string, lines ...string) {
	o.Array(len(lines) + 3)
	o.Status(container + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, l := range lines {
		o.Status(l)
	}
	o.Status("HELP")
	o.Status("    Show this text.")
}

const commandHelp = `(no subcommand)
    Describe all commands.
COUNT
    Return the number of commands.
LIST
    List command names, optionally filtered.
INFO [<command-name> ...]
    Show the arity, flags, keys and categories of commands (default: all).
DOCS [<command-name> ...]
    Show the summary and arguments of commands (default: all).
GETKEYS <full-command>
    Extract the keys from a full command.
GETKEYSANDFLAGS <full-command>
    Extract the keys and their access flags from a full command.`
