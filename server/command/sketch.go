package command

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// readObject looks up the Object of type k at key for reading.
func readObject[T keyspace.Object](c *Ctx, key []byte, k keyspace.Kind) (v T, exists bool, err error) {
	e, exists, err := c.ReadKind(key, k)
	if exists {
		v = e.Object().(T)
	}
	return v, exists, err
}

// mutableObject looks up the Object of type k at key for modification.
func mutableObject[T keyspace.Object](c *Ctx, key []byte, k keyspace.Kind) (v T, exists bool, err error) {
	e, exists, err := c.FindKind(key, k)
	if exists {
		o, _ := e.MutableObject()
		v = o.(T)
	}
	return v, exists, err
}

// createObject stores a new value, and publishes the command's name as the event.
func (c *Ctx) createObject(key []byte, v keyspace.Object) error {
	if err := c.reserve(key, v); err != nil {
		return err
	}
	c.changedObject(key)
	return nil
}

// reserve stores a new sketch, unless the sketch alone would exceed maxmemory.
func (c *Ctx) reserve(key []byte, v keyspace.Object) error {
	if err := c.checkFits(v); err != nil {
		return err
	}
	return c.StoreObject(key, v)
}

// filterError returns the error reply for an item that a Bloom or cuckoo filter rejected.
func filterError(prefix string, err error) error {
	if errors.Is(err, sketch.ErrTooLarge) {
		return errValueExceedsMaxmemory
	}
	return resp.Errorf("%s%v", prefix, err)
}

func (c *Ctx) changedObject(key []byte) { c.Changed(ModuleEvent, c.Cmd.Full, key) }

// infoField is one field of a reply such as BF.INFO. The value nullInfoValue is written as null.
type infoField struct {
	name  string
	value int64
}

const nullInfoValue = -1 << 63

func (c *Ctx) writeInfoFields(all []infoField) {
	c.Out.Map(len(all))
	for _, p := range all {
		c.Out.Status(p.name)
		c.writeInfoValue(p)
	}
}

func (c *Ctx) writeInfoValue(p infoField) {
	if p.value == nullInfoValue {
		c.Out.Null()
	} else {
		c.Out.Int(p.value)
	}
}

// parseIntInRange parses an integer in [low, high], or returns errText as the error.
func parseIntInRange(arg []byte, low, high int64, errText string) (int64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < low || n > high {
		return 0, resp.Errorf("%s", errText)
	}
	return n, nil
}
