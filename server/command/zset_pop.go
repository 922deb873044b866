package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

var (
	errNotPositive = resp.Errorf("ERR value is out of range, must be positive")
	errNumKeys     = resp.Errorf("ERR numkeys should be greater than 0")
	errCountZero   = resp.Errorf("ERR count should be greater than 0")
)

// zpopOptions holds the arguments and reply format of a sorted set pop command.
type zpopOptions struct {
	max     bool
	count   int64
	withKey bool // the key is part of the reply
	nested  bool // write each member and score as a nested array
}

// zpop implements ZPOPMIN and ZPOPMAX key [count]
func (c *Ctx) zpop(isMax bool) error {
	if len(c.Args) > 3 {
		return resp.ErrSyntax
	}
	f := zpopOptions{max: isMax, count: 1}
	if len(c.Args) == 3 {
		n, ok := resp.ParseInt(c.Args[2])
		if !ok || n < 0 {
			return errNotPositive
		}
		f.count, f.nested = n, c.Out.RESP3
	}
	exists, err := c.zpopFirst(c.Args[1:2], &f)
	if err == nil && !exists {
		c.Out.Array(0)
	}
	return err
}

// zpopFirst pops from the first key that exists, and replies. If none exists, it returns false without
// replying.
func (c *Ctx) zpopFirst(keys [][]byte, f *zpopOptions) (exists bool, err error) {
	for _, key := range keys {
		z, exists, err := c.editZSet(key)
		if err != nil {
			return false, err
		}
		if exists {
			return true, c.zpopFrom(key, &z, f)
		}
	}
	return false, nil
}

// zpopFrom pops from a sorted set and replies.
func (c *Ctx) zpopFrom(key []byte, z *sortedSet, f *zpopOptions) error {
	size := z.len()
	n := int(min(f.count, int64(size)))
	if n == 0 {
		c.Out.Array(0)
		return nil
	}
	mark := len(c.Out.Buf)
	f.reply(c, key, z.view(), n)
	from, event := 0, "zpopmin"
	if f.max {
		from, event = size-n, "zpopmax"
	}
	z.removeRange(from, from+n)
	if err := z.finishRemoval(c, key, event); err != nil {
		c.Out.Buf = c.Out.Buf[:mark]
		return err
	}
	c.AddDirty(n - 1)
	c.zpopEffect(key, n, f)
	return nil
}

// reply writes the n members about to be popped, with their scores.
func (f *zpopOptions) reply(c *Ctx, key []byte, v zset.View, n int) {
	f.writeHeader(c, key, n)
	at := 0
	if f.max {
		at = v.Len() - 1
	}
	it, _ := v.From(at)
	for ; n > 0; n-- {
		if f.nested {
			c.Out.Array(2)
		}
		c.writeElement(it.Element())
		c.Out.Double(it.Score())
		switch {
		case n == 1:
		case f.max:
			it.Prev()
		default:
			it.Next()
		}
	}
}

// writeHeader writes the array headers and, if requested, the key.
func (f *zpopOptions) writeHeader(c *Ctx, key []byte, n int) {
	switch {
	case f.withKey && f.nested:
		c.Out.Array(2)
		c.Out.Bulk(key)
		c.Out.Array(n)
	case f.withKey:
		c.Out.Array(2*n + 1)
		c.Out.Bulk(key)
	case f.nested:
		c.Out.Array(n)
	default:
		c.Out.Array(2 * n)
	}
}

var (
	wordZPOPMIN = []byte("ZPOPMIN")
	wordZPOPMAX = []byte("ZPOPMAX")
)

// zpopEffect propagates a pop from one of several keys as a command that names only that key.
func (c *Ctx) zpopEffect(key []byte, n int, f *zpopOptions) {
	if !f.withKey {
		return
	}
	word := wordZPOPMIN
	if f.max {
		word = wordZPOPMAX
	}
	if !f.nested {
		c.Effect(word, key)
		return
	}
	c.Effect(word, key, strconv.AppendInt(nil, int64(n), 10))
}

// parseZMPop parses "numkeys key [key ...] MIN | MAX [COUNT count]".
func parseZMPop(args [][]byte) (keys [][]byte, f zpopOptions, err error) {
	f = zpopOptions{count: 1, withKey: true, nested: true}
	n, ok := resp.ParseInt(args[0])
	if !ok || n < 1 {
		return nil, f, errNumKeys
	}
	args = args[1:]
	if n >= int64(len(args)) {
		return nil, f, resp.ErrSyntax
	}
	keys, args = args[:n], args[n:]
	switch {
	case resp.Is(args[0], "MAX"):
		f.max = true
	case !resp.Is(args[0], "MIN"):
		return nil, f, resp.ErrSyntax
	}
	switch {
	case len(args) == 1:
		return keys, f, nil
	case len(args) == 2 || !resp.Is(args[1], "COUNT"):
		return nil, f, resp.ErrSyntax
	}
	if f.count, ok = resp.ParseInt(args[2]); !ok || f.count < 1 {
		return nil, f, errCountZero
	}
	if len(args) > 3 {
		return nil, f, resp.ErrSyntax
	}
	return keys, f, nil
}

// ZMPOP numkeys key [key ...] MIN | MAX [COUNT count]
func cmdZMPop(c *Ctx) error {
	keys, f, err := parseZMPop(c.Args[1:])
	if err != nil {
		return err
	}
	exists, err := c.zpopFirst(keys, &f)
	if err == nil && !exists {
		c.Out.NullArray()
	}
	return err
}

// bzpop implements BZPOPMIN and BZPOPMAX key [key ...] timeout
func (c *Ctx) bzpop(isMax bool) error {
	last := len(c.Args) - 1
	return c.zpopOrWait(c.Args[1:last], c.Args[last], &zpopOptions{max: isMax, count: 1, withKey: true})
}

// BZMPOP timeout numkeys key [key ...] MIN | MAX [COUNT count]
func cmdBZMPop(c *Ctx) error {
	keys, f, err := parseZMPop(c.Args[2:])
	if err != nil {
		return err
	}
	return c.zpopOrWait(keys, c.Args[1], &f)
}

func (c *Ctx) zpopOrWait(keys [][]byte, timeout []byte, f *zpopOptions) error {
	wait, err := c.TimeoutSeconds(timeout)
	if err != nil {
		return err
	}
	exists, err := c.zpopFirst(keys, f)
	if err != nil || exists {
		return err
	}
	if !c.Block(Wait{Kind: keyspace.ZSet, Keys: keys, Timeout: wait}) {
		c.Out.NullArray()
	}
	return nil
}
