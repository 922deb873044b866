package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
)

// HashCommands returns the hash commands. See https://redis.io/docs/latest/commands/?group=hash
func HashCommands() []Row {
	rows := []Row{
		{Name: "HSET", Run: func(c *Ctx) error { return cmdHSet(c, func(added int) { c.Out.Int(int64(added)) }) }},
		{Name: "HMSET", Run: func(c *Ctx) error { return cmdHSet(c, func(int) { c.Out.Status("OK") }) }},
		{Name: "HSETNX", Run: cmdHSetNX},
		{Name: "HGET", Run: cmdHGet},
		{Name: "HMGET", Run: cmdHMGet},
		{Name: "HGETALL", Run: cmdHGetAll},
		{Name: "HKEYS", Run: func(c *Ctx) error { return cmdHKeysOrVals(c, true) }},
		{Name: "HVALS", Run: func(c *Ctx) error { return cmdHKeysOrVals(c, false) }},
		{Name: "HLEN", Run: cmdHLen},
		{Name: "HSTRLEN", Run: cmdHStrLen},
		{Name: "HEXISTS", Run: cmdHExists},
		{Name: "HDEL", Run: cmdHDel},
		{Name: "HINCRBY", Run: cmdHIncrBy},
		{Name: "HINCRBYFLOAT", Run: cmdHIncrByFloat},
		{Name: "HRANDFIELD", Run: cmdHRandField},
		{Name: "HSCAN", Run: cmdHScan},
	}
	return append(rows, fieldExpiryCommands()...)
}

// HSET key field value [field value ...] (also HMSET)
func cmdHSet(c *Ctx, reply func(added int)) error {
	key, pairs := c.Args[1], c.Args[2:]
	if len(pairs)%2 != 0 {
		return resp.BadArity(c.Cmd.Full)
	}
	v, _, err := c.findHashEach(key, pairs, 2)
	if err != nil {
		return err
	}
	added, err := c.hashSet(key, v, pairs, false)
	if err != nil {
		return err
	}
	c.changedFields("hset", key, pairs, 2)
	c.AddDirty(len(pairs)/2 - 1)
	reply(added)
	return nil
}

// HSETNX key field value
func cmdHSetNX(c *Ctx) error {
	key := c.Args[1]
	v, _, err := c.findHash(key, c.Args[2])
	if err != nil {
		return err
	}
	if _, exists := v.get(c.Args[2]); exists {
		c.Out.Int(0)
		return nil
	}
	if _, err := c.hashSet(key, v, c.Args[2:], false); err != nil {
		return err
	}
	c.changedFields("hset", key, c.Args[2:], 2)
	c.Out.Int(1)
	return nil
}

// HGET key field
func cmdHGet(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	c.elementOrNull(v.get(c.Args[2]))
	return nil
}

func (c *Ctx) elementOrNull(e listpack.Element, ok bool) {
	if ok {
		c.writeElement(e)
	} else {
		c.Out.Null()
	}
}

// HMGET key field [field ...]
func cmdHMGet(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Array(len(c.Args) - 2)
	for _, field := range c.Args[2:] {
		c.elementOrNull(v.get(field))
	}
	return nil
}

// HGETALL key
func cmdHGetAll(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Map(v.len())
	if v.big == nil {
		c.writeElements(v.lp, v.first(), 2*v.len(), false)
		return nil
	}
	for field, val := range v.live {
		c.Out.Bulk(field)
		c.Out.Bulk(val)
	}
	return nil
}

// HKEYS key (also HVALS)
func cmdHKeysOrVals(c *Ctx, fields bool) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Array(v.len())
	if v.big == nil {
		at := v.first()
		if !fields && at >= 0 {
			at = listpack.Next(v.lp, at)
		}
		c.writeElements(v.lp, at, v.len(), true)
		return nil
	}
	for field, val := range v.live {
		if !fields {
			field = val
		}
		c.Out.Bulk(field)
	}
	return nil
}

// HLEN key
func cmdHLen(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	if v.big != nil {
		c.Out.Int(int64(v.big.Len())) // as in Redis, includes expired fields not yet deleted
		return nil
	}
	c.Out.Int(int64(v.len()))
	return nil
}

// HSTRLEN key field
func cmdHStrLen(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	e, _ := v.get(c.Args[2])
	c.Out.Int(int64(e.Len()))
	return nil
}

// HEXISTS key field
func cmdHExists(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	_, ok := v.get(c.Args[2])
	c.Out.Int(int64(bit.Of(ok)))
	return nil
}

// HDEL key field [field ...]
func cmdHDel(c *Ctx) error {
	key := c.Args[1]
	v, _, err := c.findHash(key, c.Args[2:]...)
	if err != nil {
		return err
	}
	deleted := c.existingFields(&v, c.Args[2:])
	n, err := c.hashDelete(key, v, c.Args[2:])
	if err != nil {
		return err
	}
	if n > 0 {
		c.hashDeleted(key, n, deleted)
	}
	c.Out.Int(int64(n))
	return nil
}

// hashView is a read-only view of a hash in either representation, listpack or Object. The zero value
// is an empty hash.
type hashView struct {
	lp  []byte
	big *hash.Hash
	now int64 // fields that expired before this time are hidden

	entry keyspace.Entry // the keyspace entry that holds the hash
}

// mutable returns the hash Object for modification, like [keyspace.DB.MutableObject]. The keyspace must
// not have changed since the lookup.
func (v *hashView) mutable() *hash.Hash {
	v.entry.MutableObject()
	return v.big
}

// readHash looks up the hash at key for reading.
func (c *Ctx) readHash(key []byte) (v hashView, exists bool, err error) {
	e, exists, err := c.ReadKind(key, keyspace.Hash)
	if err != nil || !exists {
		return hashView{}, false, err
	}
	return c.viewHash(key, e)
}

// findHash looks up the hash at key for writing. On a master, it first deletes any of the given fields
// that have expired.
func (c *Ctx) findHash(key []byte, fields ...[]byte) (v hashView, exists bool, err error) {
	return c.findHashEach(key, fields, 1)
}

// findHashEach is like findHash, but only every step-th element of fields is a field name.
func (c *Ctx) findHashEach(key []byte, fields [][]byte, step int) (v hashView, exists bool, err error) {
	e, exists, err := c.FindKind(key, keyspace.Hash)
	if err != nil || !exists {
		return hashView{}, false, err
	}
	v, exists, err = c.viewHash(key, e)
	if v.big == nil || !v.big.Due(v.now) || !c.isMaster() {
		return v, exists, err
	}
	var expired [][]byte
	for i := 0; i < len(fields); i += step {
		if v.big.Expired(fields[i], v.now) {
			expired = append(expired, fields[i])
		}
	}
	if len(expired) > 0 && !c.expireFields(key, expired) {
		return hashView{}, false, nil
	}
	return v, exists, err
}

func (c *Ctx) viewHash(key []byte, e keyspace.Entry) (v hashView, exists bool, err error) {
	obj := e.Object()
	if obj == nil {
		return hashView{lp: e.Bytes()}, true, nil
	}
	v = hashView{big: obj.(*hash.Hash), now: c.expiryCutoff(), entry: e}
	if v.big.Due(v.now) && c.isMaster() && v.big.Expiring() <= maxInlineReapFields && !c.reapHash(key, maxInlineReapFields) {
		return hashView{}, false, nil
	}
	return v, true, nil
}

// expiryCutoff returns the time against which field TTLs are checked, or 0 if expired fields must stay
// visible.
func (c *Ctx) expiryCutoff() int64 {
	if c.Space.ExpirePolicy() == keyspace.ExpireKeep {
		return 0
	}
	return c.Now
}

// len returns the number of unexpired fields.
func (v *hashView) len() int {
	if v.big != nil {
		return v.big.Live(v.now)
	}
	if v.lp == nil {
		return 0
	}
	return listpack.Len(v.lp) / 2
}

// first returns the listpack offset of the first field, or -1 if v has no listpack.
func (v *hashView) first() int {
	if v.lp == nil {
		return -1
	}
	return listpack.First(v.lp)
}

// get returns the value of a field.
func (v *hashView) get(field []byte) (val listpack.Element, ok bool) {
	if v.big != nil {
		s, ok := v.big.Get(field)
		return listpack.Element{Str: s}, ok && !v.big.Expired(field, v.now)
	}
	at := v.find(field)
	if at < 0 {
		return listpack.Element{}, false
	}
	return listpack.Get(v.lp, listpack.Next(v.lp, at)), true
}

// find returns the listpack offset of field, or -1.
func (v *hashView) find(field []byte) int {
	return listpack.Find(v.lp, v.first(), field, 1)
}

// live iterates over the unexpired fields of a hash Object.
func (v *hashView) live(yield func(field, val []byte) bool) {
	due := v.big.Due(v.now)
	for field, val := range v.big.All() {
		if due && v.big.Expired(field, v.now) {
			continue
		}
		if !yield(field, val) {
			return
		}
	}
}
