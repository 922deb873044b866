package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

// readZSet looks up the sorted set at key for reading.
func (c *Ctx) readZSet(key []byte) (v zset.View, exists bool, err error) {
	e, exists, err := c.ReadKind(key, keyspace.ZSet)
	if exists {
		v = zset.ViewOf(e)
	}
	return v, exists, err
}

// sortedSet is a sorted set opened for modification: a listpack in the scratch buffer, or a zset.Set.
type sortedSet struct {
	lp     []byte // nil when the set field is used
	set    *zset.Set
	stored bool // set is the object in the keyspace, modified in place
}

// editZSet looks up the sorted set at key for modification.
func (c *Ctx) editZSet(key []byte) (z sortedSet, exists bool, err error) {
	e, exists, err := c.FindKind(key, keyspace.ZSet)
	if !exists {
		return sortedSet{}, false, err
	}
	if lp := e.Bytes(); lp != nil {
		return sortedSet{lp: append(c.Scratch[:0], lp...)}, true, nil
	}
	o, _ := e.MutableObject()
	return sortedSet{set: o.(*zset.Set), stored: true}, true, nil
}

// maxZSetListpackBytes limits the total member bytes in a listpack, leaving space for the scores.
const maxZSetListpackBytes = listpack.SizeMax / 2

// newZSet returns an empty sorted set whose encoding suits the expected member count, longest member
// and total bytes. A listpack is built in the buffer lp.
func (c *Ctx) newZSet(lp []byte, members, longest, total int) sortedSet {
	if members <= c.Opt.ZSetMaxEntries && longest <= c.Opt.ZSetMaxValue && total <= maxZSetListpackBytes {
		return sortedSet{lp: listpack.AppendEmpty(lp)}
	}
	return sortedSet{set: zset.New()}
}

// append adds a member that sorts after all existing members.
func (z *sortedSet) append(member []byte, score float64) {
	if z.set != nil {
		z.set.Set(member, score)
		return
	}
	z.lp = zset.PackedAppend(z.lp, member, score)
}

// reserve converts z to a zset.Set if n new members alone exceed the listpack entry limit.
func (z *sortedSet) reserve(c *Ctx, n int) {
	if z.set == nil && n > c.Opt.ZSetMaxEntries {
		z.unpack()
	}
}

func (z *sortedSet) unpack() {
	z.set = zset.Unpack(z.lp)
	z.lp = nil
}

func (z *sortedSet) view() zset.View {
	if z.set != nil {
		return zset.ViewSet(z.set)
	}
	return zset.ViewPacked(z.lp)
}

func (z *sortedSet) len() int { return z.view().Len() }

// zsetPosition is the result of a member lookup. It is valid until the set is modified.
type zsetPosition struct {
	found  bool
	score  float64
	offset int        // used for a listpack
	pos    zset.Place // used for a zset.Set
}

func (z *sortedSet) locate(member []byte) (p zsetPosition) {
	if z.set != nil {
		p.pos = z.set.Locate(member)
		p.found, p.score = p.pos.Found, p.pos.Score
		return p
	}
	p.offset, p.score = zset.PackedFind(z.lp, member)
	p.found = p.offset >= 0
	return p
}

// put inserts member or updates its score. p must be the result of locate(member).
func (z *sortedSet) put(c *Ctx, p *zsetPosition, member []byte, score float64) {
	if z.set != nil {
		z.set.SetAt(p.pos, member, score)
		return
	}
	if p.found {
		z.lp = zset.PackedDelete(z.lp, p.offset, 1)
	} else if !c.fitsZSet(z.lp, member) {
		z.unpack()
		z.set.Set(member, score)
		return
	}
	z.lp = zset.PackedInsert(z.lp, member, score)
}

// fitsZSet reports whether adding member keeps lp within the listpack limits.
func (c *Ctx) fitsZSet(lp, member []byte) bool {
	return len(member) <= c.Opt.ZSetMaxValue && listpack.Len(lp)/2 < c.Opt.ZSetMaxEntries &&
		len(lp)+zset.PackedSize(member) <= listpack.SizeMax
}

// remove removes a member and reports whether it was there.
func (z *sortedSet) remove(member []byte) bool {
	if z.set != nil {
		return z.set.Delete(member)
	}
	at, _ := zset.PackedFind(z.lp, member)
	if at >= 0 {
		z.lp = zset.PackedDelete(z.lp, at, 1)
	}
	return at >= 0
}

// removeRange removes the members whose ranks are in [from, to).
func (z *sortedSet) removeRange(from, to int) {
	if z.set != nil {
		z.set.DeleteRange(from, to)
		return
	}
	z.lp = zset.PackedDelete(z.lp, listpack.Seek(z.lp, 2*from), to-from)
}

// store stores the non-empty set z at key and preserves the TTL.
func (z *sortedSet) store(c *Ctx, key []byte) error {
	switch {
	case z.stored:
		return nil
	case z.set != nil:
		return c.StoreObject(key, z.set)
	}
	c.Scratch = z.lp
	return c.StoreBlob(key, keyspace.ZSet, keyspace.Listpack, z.lp)
}

// finishRemoval stores the remaining members, or deletes the key if there are none, and publishes
// event.
func (z *sortedSet) finishRemoval(c *Ctx, key []byte, event string) error {
	if z.len() == 0 {
		c.Changed(ZSet, event, key)
		c.DropEmpty(key)
		return nil
	}
	if err := z.store(c, key); err != nil {
		return err
	}
	c.Changed(ZSet, event, key)
	return nil
}

// replaceZSet stores z at key, overwriting any value, and replies with its cardinality. If z is empty,
// the key is deleted.
func (c *Ctx) replaceZSet(key []byte, z *sortedSet, event string) error {
	n := z.len()
	if n == 0 {
		return c.storeEmptyResult(key)
	}
	isNew, oldKind := c.isNew(c.DB, key), c.kindBefore(c.DB, key)
	var err error
	if z.set != nil {
		err = c.DB.SetObject(key, z.set, keyspace.SetOpt{})
	} else {
		err = c.DB.SetBlob(key, keyspace.ZSet, keyspace.Listpack, z.lp, keyspace.SetOpt{})
	}
	if err != nil {
		return err
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	c.notifyOverwritten(c.DB, key, oldKind)
	c.Changed(ZSet, event, key)
	c.Out.Int(int64(n))
	return nil
}

// zsetReply writes members, optionally with scores. RESP3 nests each member and score in an array.
type zsetReply struct {
	c          *Ctx
	withScores bool
}

// begin writes the array header for n members.
func (r zsetReply) begin(n int) {
	if r.withScores && !r.c.Out.RESP3 {
		n *= 2
	}
	r.c.Out.Array(n)
}

func (r zsetReply) add(e listpack.Element, score float64) {
	if r.withScores && r.c.Out.RESP3 {
		r.c.Out.Array(2)
	}
	r.c.writeElement(e)
	if r.withScores {
		r.c.Out.Double(score)
	}
}

// addAt writes the member at the iterator's position.
func (r zsetReply) addAt(it *zset.Iter) {
	score := 0.0
	if r.withScores {
		score = it.Score()
	}
	r.add(it.Element(), score)
}
