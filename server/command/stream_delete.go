package command

import (
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// Deletion that takes consumer groups into account: XDELEX, XACKDEL, and the modes of XADD and
// XTRIM. It is propagated as XACK, XDEL and XTRIM, which Redis 7.0 understands.

// refMode specifies how deleting an entry treats consumer group references to it.
type refMode uint8

const (
	noRefMode  refMode = iota // not specified; behaves like keepRefs
	keepRefs                  // KEEPREF: leave the ID in pending entries lists
	deleteRefs                // DELREF: remove the ID from all pending entries lists
	onlyAcked                 // ACKED: delete only if every group has read and acknowledged it
)

func parseRefMode(arg []byte) refMode {
	switch {
	case resp.Is(arg, "KEEPREF"):
		return keepRefs
	case resp.Is(arg, "DELREF"):
		return deleteRefs
	case resp.Is(arg, "ACKED"):
		return onlyAcked
	}
	return noRefMode
}

// Per-ID reply codes of XDELEX and XACKDEL.
const (
	entryMissing    = -1
	entryDeleted    = 1
	entryReferenced = 2
)

var (
	errIDCount    = resp.NewError("ERR Number of IDs must be a positive integer")
	errTooFewIDs  = resp.NewError("ERR The `numids` parameter must match the number of arguments")
	errMissingIDs = resp.NewError("ERR IDS option is required")
)

// parseDeletion parses [mode] IDS numids id [id ...], in either order.
func (c *Ctx) parseDeletion(args [][]byte) (mode refMode, ids []stream.ID, err error) {
	var idArgs [][]byte
	for len(args) > 0 {
		if m := parseRefMode(args[0]); m != noRefMode && mode == noRefMode {
			mode, args = m, args[1:]
			continue
		}
		if len(args) < 2 || !resp.Is(args[0], "IDS") || idArgs != nil {
			return 0, nil, resp.ErrSyntax
		}
		n, ok := resp.ParseInt(args[1])
		if !ok || n < 1 {
			return 0, nil, errIDCount
		}
		if n > int64(len(args)-2) {
			return 0, nil, errTooFewIDs
		}
		idArgs, args = args[2:2+n], args[2+n:]
	}
	if idArgs == nil {
		return 0, nil, errMissingIDs
	}
	ids, err = c.parseIDs(idArgs)
	return mode, ids, err
}

// neededByGroup reports whether some group has id pending, or has yet to read it.
func neededByGroup(s *stream.Stream, id stream.ID) bool {
	return slices.ContainsFunc(s.Groups(), func(g *stream.Group) bool {
		_, pending := g.Pending(id)
		return pending || g.LastID.Less(id)
	})
}

// deletion collects the changes of one command to a stream, for their propagation.
type deletion struct {
	s       *stream.Stream
	acked   map[int][]stream.ID // keyed by group index
	deleted []stream.ID
}

// ack acknowledges id in the i-th group, and reports whether it was pending.
func (d *deletion) ack(i int, id stream.ID) bool {
	g := d.s.Groups()[i]
	if _, pending := g.Pending(id); !pending {
		return false
	}
	d.s.EditGroup(g.Name()).Ack(id)
	if d.acked == nil {
		d.acked = make(map[int][]stream.ID)
	}
	d.acked[i] = append(d.acked[i], id)
	return true
}

func (d *deletion) ackAll(id stream.ID) {
	for i := range d.s.Groups() {
		d.ack(i, id)
	}
}

// delete deletes one entry as mode permits, and returns the reply of XDELEX for it.
func (d *deletion) delete(p *stream.Packer, id stream.ID, mode refMode) int64 {
	if mode == onlyAcked && neededByGroup(d.s, id) {
		return entryReferenced
	}
	if mode == deleteRefs {
		d.ackAll(id)
	}
	if d.s.Delete(p, []stream.ID{id}) == 0 {
		return entryMissing
	}
	d.deleted = append(d.deleted, id)
	return entryDeleted
}

// effectBatch is the maximum number of elements per command when a large result is propagated.
const effectBatch = 1024

// idsEffect propagates head followed by ids, in as many commands as necessary.
func (c *Ctx) idsEffect(ids []stream.ID, head ...[]byte) {
	for batch := range slices.Chunk(ids, effectBatch) {
		args := slices.Grow(slices.Clip(head), len(batch))
		for _, id := range batch {
			args = append(args, id.Append(nil))
		}
		c.Effect(args...)
	}
}

func (d *deletion) propagate(c *Ctx, key []byte) {
	for i := 0; len(d.acked) > 0 && i < len(d.s.Groups()); i++ {
		c.AddDirty(len(d.acked[i]))
		c.idsEffect(d.acked[i], wordXACK, key, d.s.Groups()[i].Name())
	}
	c.idsEffect(d.deleted, []byte("XDEL"), key)
}

// XDELEX key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]
func cmdXDelEx(c *Ctx) error {
	return c.deleteEntries(c.Args[2:], func(d *deletion, id stream.ID, mode refMode) int64 {
		return d.delete(c.Streams, id, mode)
	})
}

// XACKDEL key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]
func cmdXAckDel(c *Ctx) error {
	return c.deleteEntries(c.Args[3:], func(d *deletion, id stream.ID, mode refMode) int64 {
		if i, ok := d.s.GroupIndex(c.Args[2]); !ok || !d.ack(i, id) {
			return entryMissing
		}
		return max(d.delete(c.Streams, id, mode), entryDeleted)
	})
}

// deleteEntries calls deleteOne for every ID in args and replies with the resulting codes.
func (c *Ctx) deleteEntries(args [][]byte, deleteOne func(*deletion, stream.ID, refMode) int64) error {
	key := c.Args[1]
	s, err := c.editStream(key)
	if err != nil {
		return err
	}
	mode, ids, err := c.parseDeletion(args)
	if err != nil {
		return err
	}
	d := deletion{s: s}
	c.Out.Array(len(ids))
	for _, id := range ids {
		if s == nil {
			c.Out.Int(entryMissing)
		} else {
			c.Out.Int(deleteOne(&d, id, mode))
		}
	}
	d.propagate(c, key)
	if n := len(d.deleted); n > 0 {
		c.Changed(Stream, "xdel", key)
		c.AddDirty(n - 1)
	}
	return nil
}

// trimWithMode trims the stream according to o.mode, propagates the result, and returns the number of
// deleted entries.
func (c *Ctx) trimWithMode(key []byte, s *stream.Stream, o *addOptions) int {
	d, before := deletion{s: s}, s.Len()
	t := o.trim
	if o.mode > keepRefs {
		t = stream.Trim{MaxLen: uint64(before - d.selectTrimmed(c.Streams, o))}
	}
	if s.Trim(c.Streams, t) > 0 {
		c.Effect([]byte("XTRIM"), key, []byte("MAXLEN"), strconv.AppendInt(nil, int64(s.Len()), 10))
	}
	d.propagate(c, key)
	if len(d.deleted) == 0 {
		return before - s.Len()
	}
	// XDEL raises the highest deleted id, but trimming does not: restore it. See parseSetID for why
	// it is given twice.
	last, maxDeleted, word := s.LastID(), s.MaxDeletedID(), []byte("MAXDELETEDID")
	s.Delete(c.Streams, d.deleted)
	s.SetIDs(last, nil, &maxDeleted)
	c.Effect([]byte("XSETID"), key, last.Append(nil), word, d.deleted[0].Append(nil), word, maxDeleted.Append(nil))
	return before - s.Len()
}

// selectTrimmed returns how many leading entries a DELREF or ACKED trim removes. Removable entries
// after one that a group still needs go to d.deleted. With DELREF it also acknowledges the entries in
// all groups.
func (d *deletion) selectTrimmed(p *stream.Packer, o *addOptions) (leading int) {
	end, t := stream.MaxID, &o.trim
	for _, g := range d.s.Groups() {
		if o.mode == onlyAcked && g.LastID.Less(end) {
			end = g.LastID
		}
	}
	skipped := false
	for it := d.s.Range(p, stream.ID{}, end); it.Next(); {
		id, n := it.ID(), leading+len(d.deleted)
		switch {
		case t.ByID && !id.Less(t.MinID), !t.ByID && uint64(d.s.Len()-n) <= t.MaxLen, t.Limit > 0 && n == t.Limit:
			return leading
		case o.mode == deleteRefs:
			d.ackAll(id)
			leading++
		case neededByGroup(d.s, id):
			skipped = true
		case skipped:
			d.deleted = append(d.deleted, id)
		default:
			leading++
		}
	}
	return leading
}
