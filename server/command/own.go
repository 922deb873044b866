package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
)

// OwnCommands are about values of types that clients brought. Their code reads and changes them;
// replicas and files are told what has changed.
func OwnCommands() []Row {
	return []Row{{Name: "MODULE APPLY", Run: cmdModuleApply}}
}

// MODULE APPLY key type version n [field data ...] m [field ...]: n fields get data, m fields go
func cmdModuleApply(c *Ctx) error {
	key := c.Args[2]
	version, isInt := resp.ParseInt(c.Args[4])
	if t := c.ownType; !isInt || t.Version != int(version) || t.Name != string(c.Args[3]) {
		if t = (own.Type{Name: string(c.Args[3]), Version: int(version)}); !isInt || !t.Valid() {
			return resp.Errorf("ERR invalid type, or version of a type")
		}
		c.ownType = t
	}
	t := c.ownType
	puts, rest := takeCounted(c.Args[5:], 2)
	goes, rest := takeCounted(rest, 1)
	if rest == nil || len(rest) > 0 {
		return resp.ErrSyntax
	}
	e, there, err := c.FindKind(key, keyspace.Own)
	if err != nil || there && !own.ViewOf(e.Value()).Is(t.Name) {
		return resp.ErrWrongType
	}
	if !there && len(puts) == 0 {
		c.Out.Status("OK")
		return nil
	}
	large := there && e.Object() != nil
	edit := own.Change(changing(e, there), t, c.Scratch)
	for ; len(puts) > 0; puts = puts[2:] {
		edit.Put(puts[0], puts[1])
	}
	for _, field := range goes {
		edit.Delete(field)
	}
	v := edit.Value()
	if small := edit.Scratch(); small != nil {
		c.Scratch = small
	}
	if !edit.Empty() && !large { // a large one has changed in its place
		if err := c.storeOwn(key, v); err != nil {
			return err
		}
	}
	if there || !edit.Empty() {
		c.Changed(ModuleEvent, t.Name, key)
	}
	if there && edit.Empty() {
		c.DropEmpty(key)
	}
	c.Out.Status("OK")
	return nil
}

// takeCounted takes a number off words, and that many times per words. rest is nil if they are
// too few.
func takeCounted(words [][]byte, per int) (counted, rest [][]byte) {
	if len(words) == 0 {
		return nil, nil
	}
	n, ok := resp.ParseInt(words[0])
	if words = words[1:]; !ok || n < 0 || n > int64(len(words)/per) {
		return nil, nil
	}
	return words[:int(n)*per], words[int(n)*per:]
}

// changing is the view of a value that is about to change.
func changing(e keyspace.Entry, there bool) own.View {
	if !there {
		return own.View{}
	}
	if o, large := e.MutableObject(); large {
		return own.ViewOf(keyspace.Value{Object: o})
	}
	return own.ViewOf(e.Value())
}

// storeOwn is StoreObject or StoreBlob.
func (c *Ctx) storeOwn(key []byte, v keyspace.Value) error {
	if v.Object != nil {
		return c.StoreObject(key, v.Object)
	}
	return c.StoreBlob(key, v.Kind, v.Encoding, v.Bytes)
}
