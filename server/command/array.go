package command

import (
	"math"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/internal/array"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// ArrayCommands returns the array commands. See https://redis.io/docs/latest/commands/?group=array
func ArrayCommands() []Row {
	return []Row{
		{Name: "ARSET", Run: cmdArSet},
		{Name: "ARMSET", Run: cmdArMSet},
		{Name: "ARDEL", Run: func(c *Ctx) error { return cmdArDel(c, 1, "ardel") }},
		{Name: "ARDELRANGE", Run: func(c *Ctx) error { return cmdArDel(c, 2, "ardelrange") }},
		{Name: "ARINSERT", Run: cmdArInsert},
		{Name: "ARRING", Run: cmdArRing},
		{Name: "ARSEEK", Run: cmdArSeek},
		{Name: "ARGET", Run: withArray(cmdArGet)},
		{Name: "ARMGET", Run: withArray(cmdArGet)},
		{Name: "ARGETRANGE", Run: withArray(cmdArGetRange)},
		{Name: "ARLEN", Run: withArray(cmdArLen)},
		{Name: "ARCOUNT", Run: withArray(cmdArCount)},
		{Name: "ARNEXT", Run: withArray(cmdArNext)},
		{Name: "ARLASTITEMS", Run: withArray(cmdArLastItems)},
		{Name: "ARSCAN", Run: withArray(cmdArScan)},
		{Name: "AROP", Run: withArray(cmdArOp)},
		{Name: "ARGREP", Run: withArray(cmdArGrep)},
		{Name: "ARINFO", Run: withArray(cmdArInfo)},
	}
}

var (
	errArrayIndex          = resp.NewError("ERR invalid array index")
	errArrayOverflow       = resp.NewError("ERR array index overflow")
	errInsertIndexOverflow = resp.NewError("ERR insert index overflow")
	errRingSize            = resp.NewError("ERR size must be positive")
)

// parseIndexes parses every step-th element of args as an array index.
func parseIndexes(args [][]byte, step int) ([]uint64, error) {
	indexes := make([]uint64, 0, (len(args)+step-1)/step)
	for i := 0; i < len(args); i += step {
		n, err := strconv.ParseUint(string(args[i]), 10, 64)
		if err != nil || n > array.MaxIndex {
			return nil, errArrayIndex
		}
		indexes = append(indexes, n)
	}
	return indexes, nil
}

// replyIndex replies with an unsigned integer.
func (c *Ctx) replyIndex(i uint64) {
	var text [20]byte
	c.replyNumber(strconv.AppendUint(text[:0], i, 10), false)
}

// editArray returns the array at key for modification, or a new empty array if the key is missing.
func (c *Ctx) editArray(key []byte) (*array.Array, error) {
	e, exists, err := c.FindKind(key, keyspace.Array)
	if !exists {
		return array.New(), err
	}
	o, _ := e.MutableObject()
	return o.(*array.Array), nil
}

// writeArray calls write on the array at Args[1], creating the array if necessary, and replies with the
// number that write returns. write must leave the array unchanged if it fails.
func (c *Ctx) writeArray(event string, write func(*array.Array) (uint64, error)) error {
	key := c.Args[1]
	a, err := c.editArray(key)
	if err != nil {
		return err
	}
	isNew := a.Len() == 0
	n, err := write(a)
	if err == nil && isNew {
		err = c.StoreObject(key, a)
	}
	if err != nil {
		return err
	}
	c.Changed(Array, event, key)
	c.replyIndex(n)
	return nil
}

// setRun stores values at consecutive indexes from start. It returns how many of those indexes were
// empty.
func setRun(a *array.Array, start uint64, values [][]byte) (filled uint64) {
	for i, value := range values {
		if a.Set(start+uint64(i), string(value)) {
			filled++
		}
	}
	return filled
}

// ARSET key index value [value ...]
func cmdArSet(c *Ctx) error {
	start, err := parseIndexes(c.Args[2:3], 1)
	if err != nil {
		return err
	}
	values := c.Args[3:]
	if uint64(len(values)) > math.MaxUint64-start[0] {
		return errArrayOverflow
	}
	return c.writeArray("arset", func(a *array.Array) (uint64, error) { return setRun(a, start[0], values), nil })
}

// ARMSET key index value [index value ...]
func cmdArMSet(c *Ctx) error {
	if len(c.Args)%2 != 0 {
		return resp.BadArity("armset")
	}
	indexes, err := parseIndexes(c.Args[2:], 2)
	if err != nil {
		return err
	}
	return c.writeArray("armset", func(a *array.Array) (filled uint64, _ error) {
		for k, i := range indexes {
			filled += setRun(a, i, c.Args[3+2*k:][:1])
		}
		return filled, nil
	})
}

// ARDEL key index [index ...], and ARDELRANGE key start end [start end ...]. width is the number
// of arguments for one range.
func cmdArDel(c *Ctx, width int, event string) error {
	if (len(c.Args)-2)%width != 0 {
		return resp.BadArity(event)
	}
	indexes, err := parseIndexes(c.Args[2:], 1)
	if err != nil {
		return err
	}
	key := c.Args[1]
	a, err := c.editArray(key)
	if err != nil {
		return err
	}
	before := a.Len()
	for ends := range slices.Chunk(indexes, width) {
		a.DeleteRange(slices.Min(ends), slices.Max(ends))
	}
	if n := before - a.Len(); n > 0 {
		c.Changed(Array, event, key)
		c.AddDirty(n - 1)
		if a.Len() == 0 {
			c.DropEmpty(key)
		}
	}
	c.Out.Int(int64(before - a.Len()))
	return nil
}

// ARINSERT key value [value ...]
func cmdArInsert(c *Ctx) error {
	values := c.Args[2:]
	return c.writeArray("arinsert", func(a *array.Array) (uint64, error) {
		if uint64(len(values)) > math.MaxUint64-a.Next {
			return 0, errInsertIndexOverflow
		}
		setRun(a, a.Next, values)
		a.Next += uint64(len(values))
		return a.Next - 1, nil
	})
}

// ARRING key size value [value ...]
func cmdArRing(c *Ctx) error {
	n, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.Errorf("ERR invalid size")
	} else if n < 1 {
		return errRingSize
	}
	size := uint64(n)
	return c.writeArray("arring", func(a *array.Array) (uint64, error) {
		// Resize if size is smaller than the array, or if the ring previously wrapped around at a
		// smaller size.
		if end := a.End(); end > size || end < size && a.Next > 0 && a.Next < end {
			resizeRing(a, size)
		}
		for _, value := range c.Args[3:] {
			i := a.Next % size
			a.Set(i, string(value))
			a.Next = i + 1
		}
		return a.Next - 1, nil
	})
}

// newest returns the index of the k-th most recently inserted position (0 is just before the insert
// cursor) in a ring that wraps around at end. k must be less than end.
func newest(a *array.Array, end, k uint64) uint64 {
	cursor := a.Next
	if cursor == 0 {
		cursor = end
	}
	if k < cursor {
		return cursor - 1 - k
	}
	return end - 1 - (k - cursor)
}

// resizeRing keeps the newest elements up to the first hole, at most size, and lays them out from
// index 0, oldest first.
func resizeRing(a *array.Array, size uint64) {
	end := a.End()
	if a.Next > end {
		a.Next = (a.Next-1)%end + 1
	}
	var kept []string
	for k := range min(size, end) {
		value, exists := a.Get(newest(a, end, k))
		if !exists {
			break
		}
		kept = append(kept, value)
	}
	a.DeleteRange(0, array.MaxIndex)
	for k, value := range kept {
		a.Set(uint64(len(kept)-1-k), value)
	}
	a.Next = uint64(len(kept))
}

// ARSEEK key index
//
// The index may be array.MaxIndex+1, which is the insert cursor of an array that has run out of
// indexes.
func cmdArSeek(c *Ctx) error {
	next, err := strconv.ParseUint(string(c.Args[2]), 10, 64)
	if err != nil {
		return errArrayIndex
	}
	a, err := c.editArray(c.Args[1])
	if err != nil {
		return err
	}
	if a.Len() == 0 {
		c.Out.Int(0)
		return nil
	}
	a.Next = next
	c.Changed(Array, "arseek", c.Args[1])
	c.Out.Int(1)
	return nil
}
