package frontend

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// ModuleCommand is a command registered at run time and implemented by user-supplied code.
type ModuleCommand[Run any] struct {
	Doc *Doc
	Run Run
}

// Offer replaces the commands registered by owner; an empty list unregisters them. A replaced command
// keeps its statistics. On failure the table is unchanged, and the error is suitable as a reply.
func (t *Table[Run]) Offer(owner string, all []ModuleCommand[Run]) error {
	fresh := make(map[string]*Command[Run], len(all))
	for _, a := range all {
		if err := a.Doc.Check(); err != nil {
			return err
		}
		key := strings.ToUpper(a.Doc.Name)
		if fresh[key] != nil || t.taken(key, owner) {
			return resp.Errorf("ERR Command '%s' already exists", a.Doc.Name)
		}
		fresh[key] = &Command[Run]{Spec: moduleSpec(a.Doc), Run: a.Run, hasHandler: true, owner: owner}
	}
	t.list = slices.DeleteFunc(slices.Clone(t.list), func(c *Command[Run]) bool { return c.owner != "" && c.owner == owner })
	for key, c := range t.byName {
		if c.owner == "" || c.owner != owner {
			continue
		}
		c.Gone = true
		if replacement := fresh[key]; replacement != nil {
			replacement.Stats = c.Stats
		}
		delete(t.byName, key)
	}
	maps.Copy(t.byName, fresh)
	t.list = slices.AppendSeq(t.list, maps.Values(fresh))
	slices.SortStableFunc(t.list, func(a, b *Command[Run]) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// Taken reports whether name (case-insensitive) belongs to a built-in command or to a different owner.
func (t *Table[Run]) Taken(name, owner string) bool { return t.taken(strings.ToUpper(name), owner) }

func (t *Table[Run]) taken(key, owner string) bool {
	c := t.byName[key]
	return c != nil && c.owner != owner || t.byOriginalName[key] != nil || t.unimplemented[key]
}

// AddedACL returns the ACL metadata of all module commands.
func (t *Table[Run]) AddedACL() (list []*acl.Command) {
	for _, c := range t.list {
		if c.Added != nil {
			list = append(list, c.Added)
		}
	}
	return list
}

func moduleSpec(d *Doc) Spec {
	s := specOf(-1, d)
	s.Flags |= Module
	s.Script = false // a module command is not a script, even if its name starts with EVAL or FCALL
	s.Added = &acl.Command{Name: s.Full}
	for _, word := range s.Categories() {
		s.Added.Categories = append(s.Added.Categories, strings.TrimPrefix(word, "@"))
	}
	return s
}

// ReadDoc parses and validates the metadata of a module command: one line in the format of
// commands.jsonl, with an optional "summary" field.
func ReadDoc(line []byte) (*Doc, error) {
	d := struct {
		Doc
		Summary string `json:"summary"`
	}{}
	if err := json.Unmarshal(line, &d); err != nil {
		return nil, resp.Errorf("ERR The description of a command is not valid: %v", err)
	}
	d.Doc.Summary = d.Summary
	return &d.Doc, d.Check()
}

// allowedModuleFlags are the flags that a module command may declare.
const allowedModuleFlags = Write | ReadOnly | DenyOOM | Admin | NoScript | Blocking | Stale | SkipMonitor | SkipSlowlog | Fast |
	NoMandatoryKeys | TouchesArbitraryKeys

// maxArgs bounds the argument positions in a key specification.
const maxArgs = 1 << 20

// Check validates the metadata of a module command. Built-in metadata is trusted and not checked.
func (d *Doc) Check() error {
	invalid := func(what string) error { return resp.Errorf("ERR Command '%.128s': %s", d.Name, what) }
	if family, rest, ok := strings.Cut(d.Name, "."); !ok || family == "" || rest == "" || len(d.Name) > maxName ||
		strings.Trim(strings.ToLower(d.Name), "abcdefghijklmnopqrstuvwxyz0123456789_-.") != "" {
		return invalid("its name must be like family.command, of at most 32 letters, digits, '_', '-' and '.'")
	}
	if d.Arity == 0 {
		return invalid("its arity is missing")
	}
	for _, word := range d.Flags {
		if i := slices.IndexFunc(flagNames[:], func(n flagName) bool { return n.data == word }); i < 0 || allowedModuleFlags&(1<<i) == 0 {
			return invalid("unknown flag " + word)
		}
	}
	for _, word := range d.ACL {
		if !slices.Contains(acl.Categories(), strings.ToLower(word)) {
			return invalid("unknown category " + word)
		}
	}
	for i := range d.KeySpecs {
		if !d.KeySpecs[i].valid() {
			return invalid("invalid key specification")
		}
	}
	return nil
}

// valid reports whether k has exactly one begin_search and one find_keys method, with positions in
// range.
func (k *KeySpec) valid() bool {
	within := func(from int, all ...int) bool {
		return !slices.ContainsFunc(all, func(n int) bool { return n < from || n > maxArgs })
	}
	begin, find := k.Begin, k.Find
	switch {
	case begin.Index != nil && begin.Keyword == nil && begin.Unknown == nil:
		if !within(1, begin.Index.Pos) {
			return false
		}
	case begin.Index == nil && begin.Keyword != nil && begin.Unknown == nil:
		if from := begin.Keyword.StartFrom; from == 0 || !within(1, max(from, -from)) {
			return false
		}
	default:
		return false
	}
	switch {
	case find.Range != nil && find.KeyNum == nil && find.Unknown == nil:
		return within(1, find.Range.Step) && within(0, find.Range.Limit) && within(-maxArgs, find.Range.LastKey)
	case find.Range == nil && find.KeyNum != nil && find.Unknown == nil:
		return within(1, find.KeyNum.Step) && within(0, find.KeyNum.KeyNumIdx, find.KeyNum.FirstKey)
	}
	return false
}
