package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/suggest"
)

// SuggestionCommands returns the autocomplete commands, except FT.SUGGET, which can be slow and is
// implemented by the server. See https://redis.io/docs/latest/commands/?group=suggestion
func SuggestionCommands() []Row {
	return []Row{
		{Name: "FT.SUGADD", Run: cmdSugAdd},
		{Name: "FT.SUGDEL", Run: cmdSugDel},
		{Name: "FT.SUGLEN", Run: cmdSugLen},
	}
}

// FT.SUGADD key text score [INCR] [PAYLOAD payload]
func cmdSugAdd(c *Ctx) error {
	key, e := c.Args[1], suggest.Entry{Text: string(c.Args[2])}
	var ok bool
	if e.Score, ok = resp.ParseFloat(c.Args[3]); !ok || math.IsInf(e.Score, 0) {
		return resp.Errorf("ERR invalid score")
	}
	if e.Text == "" {
		return resp.Errorf("ERR a suggestion must not be empty")
	}
	add := false
	for rest := c.Args[4:]; len(rest) > 0; {
		switch {
		case resp.Is(rest[0], "INCR"):
			add, rest = true, rest[1:]
		case resp.Is(rest[0], "PAYLOAD") && len(rest) > 1:
			e.Payload, rest = string(rest[1]), rest[2:]
		default:
			return resp.ErrSyntax
		}
	}
	s, exists, err := mutableObject[*suggest.Set](c, key, keyspace.Suggestions)
	if err != nil {
		return err
	}
	if !exists {
		s = new(suggest.Set)
	}
	s.Put(e, add)
	if !exists {
		if err := c.StoreObject(key, s); err != nil {
			return err
		}
	}
	c.changedObject(key)
	c.Out.Int(int64(s.Len()))
	return nil
}

// FT.SUGDEL key text
func cmdSugDel(c *Ctx) error {
	key, text := c.Args[1], string(c.Args[2])
	e, exists, err := c.FindKind(key, keyspace.Suggestions)
	if err != nil {
		return err
	}
	if exists = exists && e.Object().(*suggest.Set).Has(text); exists {
		o, _ := e.MutableObject()
		s := o.(*suggest.Set)
		s.Delete(text)
		c.changedObject(key)
		if s.Len() == 0 {
			c.DropEmpty(key)
		}
	}
	c.Out.Bool(exists)
	return nil
}

// FT.SUGLEN key
func cmdSugLen(c *Ctx) error {
	s, exists, err := readObject[*suggest.Set](c, c.Args[1], keyspace.Suggestions)
	if err != nil {
		return err
	}
	n := 0
	if exists {
		n = s.Len()
	}
	c.Out.Int(int64(n))
	return nil
}
