package frontend

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Added is a command that comes while the table is used: code that clients brought runs it.
type Added[Run any] struct {
	Doc *Doc
	Run Run
}

// Offer makes these the commands of an owner, in the place of those it had; none takes them away.
// Statistics stay with the name. After an error, which is meant for a client, nothing has changed.
func (t *Table[Run]) Offer(owner string, all []Added[Run]) error {
	fresh := make(map[string]*Command[Run], len(all))
	for _, a := range all {
		if err := a.Doc.Check(); err != nil {
			return err
		}
		key := strings.ToUpper(a.Doc.Name)
		if fresh[key] != nil || t.taken(key, owner) {
			return resp.Errorf("ERR Command '%s' already exists", a.Doc.Name)
		}
		fresh[key] = &Command[Run]{Spec: specOfAdded(a.Doc), Run: a.Run, runs: true, owner: owner}
	}
	t.list = slices.DeleteFunc(slices.Clone(t.list), func(c *Command[Run]) bool { return c.owner != "" && c.owner == owner })
	for key, c := range t.byName {
		if c.owner == "" || c.owner != owner {
			continue
		}
		c.Gone = true
		if now := fresh[key]; now != nil {
			now.Stats = c.Stats
		}
		delete(t.byName, key)
	}
	maps.Copy(t.byName, fresh)
	t.list = slices.AppendSeq(t.list, maps.Values(fresh))
	slices.SortStableFunc(t.list, func(a, b *Command[Run]) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// Taken reports whether an owner may not offer a command of that name, in any case.
func (t *Table[Run]) Taken(name, owner string) bool { return t.taken(strings.ToUpper(name), owner) }

func (t *Table[Run]) taken(key, owner string) bool {
	c := t.byName[key]
	return c != nil && c.owner != owner || t.first[key] != nil || t.absent[key]
}

// AddedACL describes the commands that were added to package acl.
func (t *Table[Run]) AddedACL() (list []*acl.Command) {
	for _, c := range t.list {
		if c.Added != nil {
			list = append(list, c.Added)
		}
	}
	return list
}

func specOfAdded(d *Doc) Spec {
	s := specOf(-1, d)
	s.Flags |= Module
	s.Script = false // whatever its name begins with
	s.Added = &acl.Command{Name: s.Full}
	for _, word := range s.Categories() {
		s.Added.Categories = append(s.Added.Categories, strings.TrimPrefix(word, "@"))
	}
	return s
}

// ReadDoc reads the description of a command that is to be added: a line in the form of
// commands.jsonl, where a summary may stand, too.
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

// addable are the flags that a command may have that is added.
const addable = Write | ReadOnly | DenyOOM | Admin | NoScript | Blocking | Stale | SkipMonitor | SkipSlowlog | Fast |
	NoMandatoryKeys | TouchesArbitraryKeys

// mostWords is more than a command has words.
const mostWords = 1 << 20

// Check finds what would make the description of an added command harmful: the server trusts its own.
func (d *Doc) Check() error {
	wrong := func(what string) error { return resp.Errorf("ERR Command '%.128s': %s", d.Name, what) }
	if family, rest, ok := strings.Cut(d.Name, "."); !ok || family == "" || rest == "" || len(d.Name) > maxName ||
		strings.Trim(strings.ToLower(d.Name), "abcdefghijklmnopqrstuvwxyz0123456789_-.") != "" {
		return wrong("its name must be like family.command, of at most 32 letters, digits, '_', '-' and '.'")
	}
	if d.Arity == 0 {
		return wrong("its arity is missing")
	}
	for _, word := range d.Flags {
		if i := slices.IndexFunc(flagNames[:], func(n flagName) bool { return n.data == word }); i < 0 || addable&(1<<i) == 0 {
			return wrong("unknown flag " + word)
		}
	}
	for _, word := range d.ACL {
		if !slices.Contains(acl.Categories(), strings.ToLower(word)) {
			return wrong("unknown category " + word)
		}
	}
	for i := range d.KeySpecs {
		if !d.KeySpecs[i].sound() {
			return wrong("a specification of keys is not valid")
		}
	}
	return nil
}

// sound reports whether a specification says one thing only, about words that there may be.
func (k *KeySpec) sound() bool {
	within := func(from int, all ...int) bool {
		return !slices.ContainsFunc(all, func(n int) bool { return n < from || n > mostWords })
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
		return within(1, find.Range.Step) && within(0, find.Range.Limit) && within(-mostWords, find.Range.LastKey)
	case find.Range == nil && find.KeyNum != nil && find.Unknown == nil:
		return within(1, find.KeyNum.Step) && within(0, find.KeyNum.KeyNumIdx, find.KeyNum.FirstKey)
	}
	return false
}
