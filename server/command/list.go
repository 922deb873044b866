package command

import (
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/list"
)

// ListCommands returns the list commands. See https://redis.io/docs/latest/commands/?group=list
func ListCommands() []Row {
	return slices.Concat(listPopCommands(), []Row{
		{Name: "LPUSH", Run: func(c *Ctx) error { return cmdPush(c, true, false) }},
		{Name: "RPUSH", Run: func(c *Ctx) error { return cmdPush(c, false, false) }},
		{Name: "LPUSHX", Run: func(c *Ctx) error { return cmdPush(c, true, true) }},
		{Name: "RPUSHX", Run: func(c *Ctx) error { return cmdPush(c, false, true) }},
		{Name: "LLEN", Run: cmdLLen},
		{Name: "LINDEX", Run: cmdLIndex},
		{Name: "LRANGE", Run: cmdLRange},
		{Name: "LPOS", Run: cmdLPos},
		{Name: "LSET", Run: cmdLSet},
		{Name: "LINSERT", Run: cmdLInsert},
		{Name: "LREM", Run: cmdLRem},
		{Name: "LTRIM", Run: cmdLTrim},
	})
}

// maxListBlobBytes is the maximum size of a list stored as a blob. A larger list is stored as an
// Object, which grows without being copied.
const maxListBlobBytes = 2048

// openList is a list opened for modification: either the stored Object itself, or a copy of the stored
// blob.
type openList struct {
	*list.List
	key         []byte
	inScratch   bool // the list is backed by Ctx.Scratch
	oldEncoding keyspace.Encoding
}

// viewList returns the list in e for reading.
func viewList(e keyspace.Entry) *list.List {
	if o := e.Object(); o != nil {
		return o.(*list.List)
	}
	return list.Of(e.Bytes())
}

// openList returns the list in e for modification.
func (c *Ctx) openList(key []byte, e keyspace.Entry) openList {
	l := openList{key: key, oldEncoding: e.Encoding()}
	if o, isObject := e.MutableObject(); isObject {
		l.List = o.(*list.List)
	} else {
		l.inScratch = true
		c.Scratch = append(c.Scratch[:0], e.Bytes()...)
		l.List = list.Of(c.Scratch)
	}
	c.configureList(l.List)
	return l
}

// newList returns an empty list for a key that does not exist yet.
func (c *Ctx) newList(key []byte) openList {
	l := openList{List: list.Of(listpack.New()), key: key, oldEncoding: keyspace.Raw}
	c.configureList(l.List)
	return l
}

func (c *Ctx) configureList(l *list.List) {
	l.Compressor = c.LZF
	if c.Opt.ListLarge > 0 {
		l.Large = c.Opt.ListLarge
	}
}

// growList converts the list to a quicklist if adding the given bytes and elements would exceed the
// listpack limit.
func (c *Ctx) growList(l *openList, bytes, elements int) {
	if l.Packed() {
		l.Depth = c.Opt.ListCompressDepth
	}
	if l.Grow(c.Opt.ListMaxSize, bytes, elements) && l.inScratch {
		l.Detach()
		l.inScratch = false
	}
}

// storeList stores a list that was edited and is not empty.
func (c *Ctx) storeList(l *openList) error {
	limit := maxListBlobBytes
	if !l.inScratch && l.oldEncoding != keyspace.Raw {
		// Return to the blob form only at half the limit, so that a list near the limit is not
		// converted back and forth.
		limit /= 2
	}
	switch {
	case l.Packed() && l.Bytes() <= limit:
		lp := l.Listpack()
		if l.inScratch {
			c.Scratch = lp
		}
		return c.StoreBlob(l.key, keyspace.List, keyspace.Listpack, lp)
	case l.inScratch:
		l.Detach()
		return c.StoreObject(l.key, l.List)
	case l.oldEncoding != l.Encoding():
		return c.StoreObject(l.key, l.List)
	}
	return nil
}

// storeOrDeleteList stores a list after elements were removed, or deletes the key if the list is empty.
func (c *Ctx) storeOrDeleteList(l *openList) error {
	if l.Len() == 0 {
		c.DropEmpty(l.key)
		return nil
	}
	l.Shrink(c.Opt.ListMaxSize, false)
	return c.storeList(l)
}

// maxListElementLen is the maximum length of a list element, in bytes.
const maxListElementLen = 1<<32 - 1024

var errElementTooLarge = resp.Errorf("ERR Element too large")

// LPUSH key element [element ...] (also RPUSH, LPUSHX, RPUSHX)
func cmdPush(c *Ctx, front, onlyExisting bool) error {
	key, elems := c.Args[1], c.Args[2:]
	bytes := 0
	for _, s := range elems {
		if len(s) > maxListElementLen {
			return errElementTooLarge
		}
		bytes += len(s)
	}
	e, exists, err := c.FindKind(key, keyspace.List)
	if err != nil {
		return err
	}
	if !exists && onlyExisting {
		c.Out.Int(0)
		return nil
	}
	n, err := c.push(key, e, exists, front, elems, bytes)
	if err != nil {
		return err
	}
	c.AddDirty(len(elems) - 1)
	c.Changed(List, pushEvent(front), key)
	c.Out.Int(int64(n))
	return nil
}

func pushEvent(front bool) string {
	if front {
		return "lpush"
	}
	return "rpush"
}

// push adds elems, whose total size is bytes, and returns the new list length.
func (c *Ctx) push(key []byte, e keyspace.Entry, exists, front bool, elems [][]byte, bytes int) (int, error) {
	if !exists || e.Object() == nil {
		if n, done, err := c.pushSmall(key, e, exists, front, elems, bytes); done {
			return n, err
		}
	}
	var l openList
	if exists {
		l = c.openList(key, e)
	} else {
		l = c.newList(key)
	}
	c.growList(&l, bytes, len(elems))
	for _, s := range elems {
		l.Push(s, front)
	}
	return l.Len(), c.storeList(&l)
}

// pushSmall is the fast path of push, for a list that still fits in a blob afterwards. Otherwise it
// does nothing and done is false.
func (c *Ctx) pushSmall(key []byte, e keyspace.Entry, exists, front bool, elems [][]byte, bytes int) (n int, done bool, err error) {
	const maxOverhead = 8 // listpack bytes per element, excluding its data
	size, count := listpack.Empty, 0
	if exists {
		size, count = len(e.Bytes()), listpack.Len(e.Bytes())
	}
	if size+bytes+maxOverhead*len(elems) > maxListBlobBytes || !list.Fits(c.Opt.ListMaxSize, size+bytes, count+len(elems)) {
		return 0, false, nil
	}
	lp := c.Scratch[:0]
	if exists {
		lp = append(lp, e.Bytes()...)
	} else {
		lp = listpack.AppendEmpty(lp)
	}
	for _, s := range elems {
		if front {
			lp = listpack.Prepend(lp, s)
		} else {
			lp = listpack.Append(lp, s)
		}
	}
	c.Scratch = lp
	return count + len(elems), true, c.StoreBlob(key, keyspace.List, keyspace.Listpack, lp)
}

// LLEN key
func cmdLLen(c *Ctx) error {
	e, exists, err := c.ReadKind(c.Args[1], keyspace.List)
	switch {
	case err != nil:
		return err
	case !exists:
		c.Out.Int(0)
	default:
		c.Out.Int(int64(listLen(e)))
	}
	return nil
}

func listLen(e keyspace.Entry) int {
	if o := e.Object(); o != nil {
		return o.Len()
	}
	return listpack.Len(e.Bytes())
}

// LINDEX key index
func cmdLIndex(c *Ctx) error {
	e, exists, err := c.ReadKind(c.Args[1], keyspace.List)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Null()
		return nil
	}
	i, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if i < 0 {
		i += int64(listLen(e))
	}
	if i < 0 || i >= int64(listLen(e)) {
		c.Out.Null()
		return nil
	}
	if lp := e.Bytes(); lp != nil {
		c.writeElement(listpack.Get(lp, listpack.Seek(lp, int(i))))
	} else {
		c.writeElement(viewList(e).At(int(i)))
	}
	return nil
}

// parseIndexRange parses the start and stop indexes of a range.
func (c *Ctx) parseIndexRange(from, to []byte) (start, end int64, err error) {
	start, ok1 := resp.ParseInt(from)
	end, ok2 := resp.ParseInt(to)
	if !ok1 || !ok2 {
		return 0, 0, resp.ErrNotInteger
	}
	return start, end, nil
}

// LRANGE key start stop
func cmdLRange(c *Ctx) error {
	start, end, err := c.parseIndexRange(c.Args[2], c.Args[3])
	if err != nil {
		return err
	}
	e, exists, err := c.ReadKind(c.Args[1], keyspace.List)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Array(0)
		return nil
	}
	first, stop := clampRange(start, end, listLen(e))
	c.writeRange(e, first, stop-first, false)
	return nil
}

// writeRange replies with the n elements starting at index first, in reverse order if backwards is set.
func (c *Ctx) writeRange(e keyspace.Entry, first, n int, backwards bool) {
	c.Out.Array(n)
	if n == 0 {
		return
	}
	if lp := e.Bytes(); lp != nil && !backwards {
		c.writeElements(lp, listpack.Seek(lp, first), n, false)
		return
	}
	l := viewList(e)
	if !backwards {
		c.writeListRange(l, first, n)
		return
	}
	it := l.Iter(first+n-1, true)
	for range n {
		elem, _ := it.Next()
		c.writeElement(elem)
	}
}

func (c *Ctx) writeListRange(l *list.List, first, n int) {
	it := l.Iter(first, false)
	for n > 0 {
		data, at, plain, _ := it.Rest()
		if plain {
			c.Out.Bulk(data)
			n--
		} else {
			n = c.writeElements(data, at, n, false)
		}
	}
}

// LSET key index element
func cmdLSet(c *Ctx) error {
	key, s := c.Args[1], c.Args[3]
	e, exists, err := c.FindKind(key, keyspace.List)
	if err != nil {
		return err
	}
	if !exists {
		return resp.ErrNoSuchKey
	}
	i, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if len(s) > maxListElementLen {
		return errElementTooLarge
	}
	l := c.openList(key, e)
	c.growList(&l, len(s), 1)
	if i < 0 {
		i += int64(l.Len())
	}
	if i < 0 || i >= int64(l.Len()) {
		if err := c.storeList(&l); err != nil {
			return err
		}
		return resp.ErrIndexOutOfRange
	}
	l.Replace(int(i), s)
	l.Shrink(c.Opt.ListMaxSize, false)
	if err := c.storeList(&l); err != nil {
		return err
	}
	c.Changed(List, "lset", key)
	c.Out.Status("OK")
	return nil
}

// LINSERT key BEFORE | AFTER pivot element
func cmdLInsert(c *Ctx) error {
	key, pivot, s := c.Args[1], c.Args[3], c.Args[4]
	after := resp.Is(c.Args[2], "AFTER")
	if !after && !resp.Is(c.Args[2], "BEFORE") {
		return resp.ErrSyntax
	}
	if len(s) > maxListElementLen {
		return errElementTooLarge
	}
	e, exists, err := c.FindKind(key, keyspace.List)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Int(0)
		return nil
	}
	l := c.openList(key, e)
	c.growList(&l, len(s), 1)
	i := indexOf(l.List, pivot)
	if i >= 0 {
		l.Insert(i, s, after)
	}
	if err := c.storeList(&l); err != nil {
		return err
	}
	if i < 0 {
		c.Out.Int(-1)
		return nil
	}
	c.Changed(List, "linsert", key)
	c.Out.Int(int64(l.Len()))
	return nil
}

// indexOf returns the index of the first element equal to s, or -1.
func indexOf(l *list.List, s []byte) int {
	it := l.Iter(0, false)
	for i := 0; ; i++ {
		e, ok := it.Next()
		if !ok {
			return -1
		}
		if e.Equal(s) {
			return i
		}
	}
}

// LREM key count element
func cmdLRem(c *Ctx) error {
	key, s := c.Args[1], c.Args[3]
	count, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	e, exists, err := c.FindKind(key, keyspace.List)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Int(0)
		return nil
	}
	l := c.openList(key, e)
	removed := removeFrom(&l, s, count)
	if removed > 0 {
		c.AddDirty(removed - 1)
		c.Changed(List, "lrem", key)
		if err := c.storeOrDeleteList(&l); err != nil {
			return err
		}
	}
	c.Out.Int(int64(removed))
	return nil
}

// removeFrom removes elements equal to s: the first count if count > 0, the last -count if count < 0,
// and all if count is 0.
func removeFrom(l *openList, s []byte, count int64) int {
	switch {
	case count == 0:
		return l.Remove(s, -1, false)
	case count < 0:
		if count = -count; count < 0 {
			return l.Remove(s, -1, true) // MinInt64 cannot be negated
		}
		return l.Remove(s, int(count), true)
	}
	return l.Remove(s, int(count), false)
}

// LTRIM key start stop
func cmdLTrim(c *Ctx) error {
	start, end, err := c.parseIndexRange(c.Args[2], c.Args[3])
	if err != nil {
		return err
	}
	key := c.Args[1]
	e, exists, err := c.FindKind(key, keyspace.List)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Status("OK")
		return nil
	}
	l := c.openList(key, e)
	oldLen := l.Len()
	first, stop := clampRange(start, end, oldLen)
	l.Delete(stop, oldLen-stop)
	l.Delete(0, first)
	c.AddDirty(oldLen - l.Len()) // zero if nothing was removed; the event is published anyway
	c.Host.Touch(c.DBIndex, key)
	c.Host.Notify(List, "ltrim", key, c.DBIndex)
	if err := c.storeOrDeleteList(&l); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

func decimal(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }
