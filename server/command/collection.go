package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Helpers shared by the collection types. A small collection is stored as a blob (a byte slice), which
// is copied to [Ctx.Scratch], edited and stored back. A large collection is a keyspace.Object, modified
// in place through DB.MutableObject.

// ReadKind looks up a key of type k for reading, and counts a keyspace hit or miss. It returns false if
// the key is missing, and a WRONGTYPE error if it has another type.
func (c *Ctx) ReadKind(key []byte, k keyspace.Kind) (keyspace.Entry, bool, error) {
	e, ok := c.Read(key)
	return ofKind(e, ok, k)
}

// FindKind is like ReadKind, but for write commands. It does not count a hit or miss.
func (c *Ctx) FindKind(key []byte, k keyspace.Kind) (keyspace.Entry, bool, error) {
	e, ok := c.Find(key)
	return ofKind(e, ok, k)
}

func ofKind(e keyspace.Entry, ok bool, k keyspace.Kind) (keyspace.Entry, bool, error) {
	if ok && e.Kind() != k {
		return keyspace.Entry{}, false, resp.ErrWrongType
	}
	return e, ok, nil
}

// StoreBlob sets the value of key to blob and preserves the TTL. If it creates the key, it publishes a
// "new" keyspace event.
func (c *Ctx) StoreBlob(key []byte, k keyspace.Kind, enc keyspace.Encoding, blob []byte) error {
	isNew := c.isNew(c.DB, key)
	if err := c.DB.SetBlob(key, k, enc, blob, keyspace.SetOpt{KeepTTL: true}); err != nil {
		return err
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	return nil
}

// StoreObject is like StoreBlob, but stores an Object.
func (c *Ctx) StoreObject(key []byte, o keyspace.Object) error {
	isNew := c.isNew(c.DB, key)
	if err := c.DB.SetObject(key, o, keyspace.SetOpt{KeepTTL: true}); err != nil {
		return err
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	return nil
}

// DropEmpty deletes a collection that has become empty and publishes a "del" event. Call it after
// reporting the change that emptied the collection.
func (c *Ctx) DropEmpty(key []byte) {
	c.DB.Delete(key)
	c.Host.Notify(Generic, "del", key, c.DBIndex)
}

// Replace deletes the destination key of a STORE command, whatever its type and even if it has expired.
// It reports whether the key existed.
func (c *Ctx) Replace(key []byte) bool { return c.DB.Discard(key, c.Opt.LazyServerDel) }

// storeEmptyResult completes a STORE command whose result is empty: it deletes the destination and
// replies with 0.
func (c *Ctx) storeEmptyResult(key []byte) error {
	if c.Replace(key) {
		c.Changed(Generic, "del", key)
	}
	c.Out.Int(0)
	return nil
}
