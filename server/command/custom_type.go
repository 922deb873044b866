package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
)

// OwnCommands returns MODULE APPLY, which updates values of custom (user-defined) types. User code
// computes the changes; replicas and the AOF receive only the resulting field updates.
func OwnCommands() []Row {
	return []Row{{Name: "MODULE APPLY", Run: cmdModuleApply}}
}

// MODULE APPLY key type version n [field data ...] m [field ...]
//
// The command sets n fields and deletes m fields.
func cmdModuleApply(c *Ctx) error {
	key := c.Args[2]
	version, isInt := resp.ParseInt(c.Args[4])
	if t := c.lastCustomType; !isInt || t.Version != int(version) || t.Name != string(c.Args[3]) {
		if t = (own.Type{Name: string(c.Args[3]), Version: int(version)}); !isInt || !t.Valid() {
			return resp.Errorf("ERR invalid type name or type version")
		}
		c.lastCustomType = t
	}
	t := c.lastCustomType
	puts, rest := takeCounted(c.Args[5:], 2)
	deletes, rest := takeCounted(rest, 1)
	if rest == nil || len(rest) > 0 {
		return resp.ErrSyntax
	}
	e, exists, err := c.FindKind(key, keyspace.Own)
	if err != nil || exists && !own.ViewOf(e.Value()).Is(t.Name) {
		return resp.ErrWrongType
	}
	if !exists && len(puts) == 0 {
		c.Out.Status("OK")
		return nil
	}
	isObject := exists && e.Object() != nil
	edit := own.Change(mutableCustomView(e, exists), t, c.Scratch)
	for ; len(puts) > 0; puts = puts[2:] {
		edit.Put(puts[0], puts[1])
	}
	for _, field := range deletes {
		edit.Delete(field)
	}
	v := edit.Value()
	if small := edit.Scratch(); small != nil {
		c.Scratch = small
	}
	if !edit.Empty() && !isObject { // an Object was already modified in place
		if err := c.storeCustom(key, v); err != nil {
			return err
		}
	}
	if exists || !edit.Empty() {
		c.Changed(ModuleEvent, t.Name, key)
	}
	if exists && edit.Empty() {
		c.DropEmpty(key)
	}
	c.Out.Status("OK")
	return nil
}

// takeCounted parses a count n from args and splits off the next n*argsPerItem arguments. rest is nil
// if the count is invalid or there are too few arguments.
func takeCounted(args [][]byte, argsPerItem int) (counted, rest [][]byte) {
	if len(args) == 0 {
		return nil, nil
	}
	n, ok := resp.ParseInt(args[0])
	if args = args[1:]; !ok || n < 0 || n > int64(len(args)/argsPerItem) {
		return nil, nil
	}
	return args[:int(n)*argsPerItem], args[int(n)*argsPerItem:]
}

// mutableCustomView returns a view of the custom-type value in e for modification.
func mutableCustomView(e keyspace.Entry, exists bool) own.View {
	if !exists {
		return own.View{}
	}
	if o, isObject := e.MutableObject(); isObject {
		return own.ViewOf(keyspace.Value{Object: o})
	}
	return own.ViewOf(e.Value())
}

// storeCustom stores a custom-type value as an Object or a blob, as appropriate.
func (c *Ctx) storeCustom(key []byte, v keyspace.Value) error {
	if v.Object != nil {
		return c.StoreObject(key, v.Object)
	}
	return c.StoreBlob(key, v.Kind, v.Encoding, v.Bytes)
}
