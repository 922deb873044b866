package command

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// readObject finds the value of one type at key for a command that reads it.
func readObject[T keyspace.Object](c *Ctx, key []byte, k keyspace.Kind) (v T, there bool, err error) {
	e, there, err := c.ReadKind(key, k)
	if there {
		v = e.Object().(T)
	}
	return v, there, err
}

// changeObject finds the value of one type at key for a command that changes it.
func changeObject[T keyspace.Object](c *Ctx, key []byte, k keyspace.Kind) (v T, there bool, err error) {
	e, there, err := c.FindKind(key, k)
	if there {
		o, _ := e.MutableObject()
		v = o.(T)
	}
	return v, there, err
}

// createObject stores a new value, and publishes the command's name as the event.
func (c *Ctx) createObject(key []byte, v keyspace.Object) error {
	if err := c.reserve(key, v); err != nil {
		return err
	}
	c.changedObject(key)
	return nil
}

// reserve stores a new sketch, unless it can never fit below maxmemory.
func (c *Ctx) reserve(key []byte, v keyspace.Object) error {
	if err := c.checkFits(v); err != nil {
		return err
	}
	return c.StoreObject(key, v)
}

// filterError is the reply for an item that a filter refused.
func filterError(prefix string, err error) error {
	if errors.Is(err, sketch.ErrTooLarge) {
		return errNeverFits
	}
	return resp.Errorf("%s%v", prefix, err)
}

func (c *Ctx) changedObject(key []byte) { c.Changed(ModuleEvent, c.Cmd.Full, key) }

// pair is a line of an INFO reply; nothing stands for nil.
type pair struct {
	name  string
	value int64
}

const nothing = -1 << 63

func (c *Ctx) pairs(all []pair) {
	c.Out.Map(len(all))
	for _, p := range all {
		c.Out.Status(p.name)
		c.pairValue(p)
	}
}

func (c *Ctx) pairValue(p pair) {
	if p.value == nothing {
		c.Out.Null()
	} else {
		c.Out.Int(p.value)
	}
}

// number reads an integer from low to high, or returns an error with the text.
func number(arg []byte, low, high int64, text string) (int64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < low || n > high {
		return 0, resp.Errorf("%s", text)
	}
	return n, nil
}
