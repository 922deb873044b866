package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// SetCommands returns the set commands. See https://redis.io/docs/latest/commands/?group=set
func SetCommands() []Row {
	return []Row{
		{Name: "SADD", Run: cmdSAdd},
		{Name: "SREM", Run: cmdSRem},
		{Name: "SCARD", Run: cmdSCard},
		{Name: "SISMEMBER", Run: cmdSIsMember},
		{Name: "SMISMEMBER", Run: cmdSMIsMember},
		{Name: "SMEMBERS", Run: cmdSMembers},
		{Name: "SMOVE", Run: cmdSMove},
		{Name: "SPOP", Run: cmdSPop},
		{Name: "SRANDMEMBER", Run: cmdSRandMember},
		{Name: "SSCAN", Run: cmdSScan},
		{Name: "SINTER", Run: cmdSInter},
		{Name: "SINTERCARD", Run: cmdSInterCard},
		{Name: "SINTERSTORE", Run: cmdSInterStore},
		{Name: "SUNION", Run: cmdSUnion},
		{Name: "SUNIONSTORE", Run: cmdSUnionStore},
		{Name: "SDIFF", Run: cmdSDiff},
		{Name: "SDIFFSTORE", Run: cmdSDiffStore},
	}
}

// SADD key member [member ...]
func cmdSAdd(c *Ctx) error {
	key, members := c.Args[1], c.Args[2:]
	e, exists, err := c.FindKind(key, keyspace.Set)
	if err != nil {
		return err
	}
	var v setValue
	if exists {
		v = setOf(e, exists)
		outgrown := v.needsHashtable(c.Opt, len(members))
		if members = v.skipMembers(members); len(members) == 0 && !outgrown {
			c.Out.Int(0)
			return nil
		}
		c.makeMutable(e, &v)
		if outgrown {
			v.convertToHashtable()
		}
	} else {
		v = c.newSet(members[0], len(members))
	}
	added := 0
	for _, m := range members {
		if v.add(c.Opt, member{Str: m}) {
			added++
		}
	}
	if err := c.storeSet(key, &v); err != nil {
		return err
	}
	if added > 0 {
		c.Changed(Set, "sadd", key)
		c.AddDirty(added - 1)
	}
	c.Out.Int(int64(added))
	return nil
}

// SREM key member [member ...]
func cmdSRem(c *Ctx) error {
	key, members := c.Args[1], c.Args[2:]
	e, exists, err := c.FindKind(key, keyspace.Set)
	if err != nil {
		return err
	}
	v := setOf(e, exists)
	if v.big == nil {
		members = v.skipNonMembers(members)
	}
	if !exists || len(members) == 0 {
		c.Out.Int(0)
		return nil
	}
	c.makeMutable(e, &v)
	removed := 0
	for _, m := range members {
		if v.remove(member{Str: m}) {
			removed++
		}
	}
	if err := c.finishSetRemoval(key, &v, "srem", removed); err != nil {
		return err
	}
	c.Out.Int(int64(removed))
	return nil
}

// finishSetRemoval stores a set after members were removed, publishes event, and deletes the key if the
// set is empty.
func (c *Ctx) finishSetRemoval(key []byte, v *setValue, event string, removed int) error {
	if removed == 0 {
		return nil
	}
	left := v.len()
	if left > 0 {
		if err := c.storeSet(key, v); err != nil {
			return err
		}
	}
	c.Changed(Set, event, key)
	c.AddDirty(removed - 1)
	if left == 0 {
		c.DropEmpty(key)
	}
	return nil
}

// SCARD key
func cmdSCard(c *Ctx) error {
	v, _, err := c.readSet(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Int(int64(v.len()))
	return nil
}

// SISMEMBER key member
func cmdSIsMember(c *Ctx) error {
	v, _, err := c.readSet(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Int(int64(bit.Of(v.has(member{Str: c.Args[2]}))))
	return nil
}

// SMISMEMBER key member [member ...]
func cmdSMIsMember(c *Ctx) error {
	v, _, err := c.readSet(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Array(len(c.Args) - 2)
	for _, m := range c.Args[2:] {
		c.Out.Int(int64(bit.Of(v.has(member{Str: m}))))
	}
	return nil
}

// SMEMBERS key
func cmdSMembers(c *Ctx) error {
	v, _, err := c.readSet(c.Args[1])
	if err != nil {
		return err
	}
	c.writeSet(&v)
	return nil
}

// SMOVE source destination member
func cmdSMove(c *Ctx) error {
	from, to, m := c.Args[1], c.Args[2], member{Str: c.Args[3]}
	_, exists, err := c.FindKind(from, keyspace.Set)
	dst, taken := c.Find(to)
	switch {
	case err != nil:
		return err
	case !exists:
		c.Out.Int(0)
		return nil
	case taken && dst.Kind() != keyspace.Set:
		return resp.ErrWrongType
	}
	src, _ := c.DB.Peek(from) // the destination lookup may have invalidated the entry
	v := setOf(src, exists)
	if string(from) == string(to) || !v.has(m) {
		c.Out.Int(int64(bit.Of(v.has(m))))
		return nil
	}
	c.makeMutable(src, &v)
	v.remove(m)
	if err := c.finishSetRemoval(from, &v, "srem", 1); err != nil {
		return err
	}
	if err := c.addMovedMember(to, m); err != nil {
		return err
	}
	c.Out.Int(1)
	return nil
}

// addMovedMember adds m to the destination set of SMOVE.
func (c *Ctx) addMovedMember(key []byte, m member) error {
	e, exists, err := c.FindKind(key, keyspace.Set)
	if err != nil {
		return err
	}
	v := setOf(e, exists)
	switch {
	case !exists:
		v = c.newSet(m.Str, 1)
	case v.has(m):
		return nil
	default:
		c.makeMutable(e, &v)
	}
	v.add(c.Opt, m)
	if err := c.storeSet(key, &v); err != nil {
		return err
	}
	c.Changed(Set, "sadd", key)
	return nil
}

// SSCAN key cursor [MATCH pattern] [COUNT count]
func cmdSScan(c *Ctx) error {
	cursor, ok := parseCursor(c.Args[2])
	if !ok {
		return resp.Errorf("ERR invalid cursor")
	}
	v, exists, err := c.readSet(c.Args[1])
	if err != nil {
		return err
	}
	var o scanOptions
	if exists { // Redis does not validate the options if the key is missing
		if o, err = parseScanOptions(c.Args[3:], false); err != nil {
			return err
		}
	}
	var found [][]byte
	add := func(m []byte) {
		if o.match == nil || glob.Match(o.match, m) {
			found = append(found, m)
		}
	}
	if v.big != nil {
		cursor = v.big.Scan(cursor, o.count, add)
	} else {
		cursor = 0 // a small set is returned in a single call
		v.each(func(m member) bool {
			add(m.Bytes(nil))
			return true
		})
	}
	c.Out.Array(2)
	c.Out.BulkString(strconv.FormatUint(cursor, 10))
	c.Out.Array(len(found))
	for _, m := range found {
		c.Out.Bulk(m)
	}
	return nil
}
