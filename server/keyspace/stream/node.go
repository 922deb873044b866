package stream

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// A node's listpack starts with the master entry: live count, deleted count, number of fields in the
// first entry, those field names, and 0. Each following entry holds its flags, the ms and seq deltas
// from the node's base ID, the field count, alternating fields and values, and finally its element
// count for backward traversal. With flagSameFields, the field count and names are omitted.
const (
	flagDeleted    = 1
	flagSameFields = 2
)

// masterEntry is the decoded header of a node.
type masterEntry struct {
	valid, deleted int64
	fields         int // number of field names
	fieldsAt       int
	end            int // offset of the terminating 0
}

// masterOf reads the master entry of lp.
func masterOf(lp []byte) (m masterEntry) {
	at := listpack.First(lp)
	m.valid, at = intAt(lp, at)
	m.deleted, at = intAt(lp, at)
	n, at := intAt(lp, at)
	m.fields, m.fieldsAt = int(n), at
	m.end = skip(lp, at, m.fields)
	return m
}

// intAt returns the integer at offset at, and the offset of the next element.
func intAt(lp []byte, at int) (int64, int) {
	if b := lp[at]; b < 0x80 { // fast path: a 7-bit integer and its one-byte backlen
		return int64(b), orEnd(lp, at+2)
	}
	return listpack.Get(lp, at).Int, listpack.Next(lp, at)
}

// endOfListpack is the listpack terminator byte.
const endOfListpack = 0xff

func orEnd(lp []byte, at int) int {
	if lp[at] == endOfListpack {
		return -1
	}
	return at
}

// skip advances n elements from offset at and returns the new offset, or -1 at the end. It decodes the
// common encodings inline because skipping dominates reads.
func skip(lp []byte, at, n int) int {
	for ; n > 0; n-- {
		switch b := lp[at]; {
		case b < 0x80: // an integer of seven bits
			at += 2
		case b < 0xc0: // a string of up to 63 bytes
			at += 2 + int(b&0x3f)
		default:
			if at = listpack.Next(lp, at); at < 0 {
				return -1
			}
		}
	}
	return orEnd(lp, at)
}

// setCounts updates the live and deleted counts in the master entry.
func setCounts(lp []byte, valid, deleted int64) []byte {
	at := listpack.First(lp)
	lp = listpack.ReplaceInt(lp, at, valid)
	return listpack.ReplaceInt(lp, listpack.Next(lp, at), deleted)
}

// newNode returns a listpack containing only a master entry with the field names in pairs.
func newNode(pairs [][]byte) []byte {
	lp := listpack.AppendEmpty(make([]byte, 0, 64))
	lp = listpack.AppendInt(lp, 0)
	lp = listpack.AppendInt(lp, 0)
	lp = listpack.AppendInt(lp, int64(len(pairs)/2))
	for i := 0; i < len(pairs); i += 2 {
		lp = listpack.Append(lp, pairs[i])
	}
	return listpack.AppendInt(lp, 0)
}

// hasFields reports whether the fields of pairs are those of the master entry.
func (m *masterEntry) hasFields(lp []byte, pairs [][]byte) bool {
	if m.fields != len(pairs)/2 {
		return false
	}
	at := m.fieldsAt
	for i := 0; i < len(pairs); i += 2 {
		if !listpack.Get(lp, at).Equal(pairs[i]) {
			return false
		}
		at = listpack.Next(lp, at)
	}
	return true
}

// appendEntry appends an entry to the node whose base ID is first.
func appendEntry(lp []byte, first, id ID, pairs [][]byte) []byte {
	m := masterOf(lp)
	fields := int64(len(pairs) / 2)
	same := m.hasFields(lp, pairs)
	lp = listpack.ReplaceInt(lp, listpack.First(lp), m.valid+1)
	flags := int64(0)
	if same {
		flags = flagSameFields
	}
	lp = listpack.AppendInt(lp, flags)
	lp = listpack.AppendInt(lp, int64(id.MS-first.MS))
	lp = listpack.AppendInt(lp, int64(id.Seq-first.Seq))
	if same {
		for i := 1; i < len(pairs); i += 2 {
			lp = listpack.Append(lp, pairs[i])
		}
		return listpack.AppendInt(lp, fields+3)
	}
	lp = listpack.AppendInt(lp, fields)
	for _, s := range pairs {
		lp = listpack.Append(lp, s)
	}
	return listpack.AppendInt(lp, 2*fields+4)
}

// entry is the decoded header of a stream entry.
type entry struct {
	id     ID
	at     int // offset of the flags element
	flags  int64
	pairs  int // number of field-value pairs
	dataAt int // offset of the first field, or of the first value with flagSameFields
}

func (e *entry) deleted() bool    { return e.flags&flagDeleted != 0 }
func (e *entry) sameFields() bool { return e.flags&flagSameFields != 0 }

// elements returns the number of listpack elements that hold the fields and values.
func (e *entry) elements() int {
	if e.sameFields() {
		return e.pairs
	}
	return 2 * e.pairs
}

// entryAt decodes the entry at offset at.
func entryAt(lp []byte, m *masterEntry, first ID, at int) (e entry) {
	e.at = at
	e.flags, at = intAt(lp, at)
	ms, at := intAt(lp, at)
	seq, at := intAt(lp, at)
	e.id = ID{first.MS + uint64(ms), first.Seq + uint64(seq)}
	e.pairs = m.fields
	if !e.sameFields() {
		var n int64
		n, at = intAt(lp, at)
		e.pairs = int(n)
	}
	e.dataAt = at
	return e
}

// nextEntry returns the offset of the entry after e, or -1.
func (e *entry) nextEntry(lp []byte) int { return skip(lp, e.dataAt, e.elements()+1) }

// prevEntry returns the offset of the entry that ends at offset at, or -1 if there is none.
func prevEntry(lp []byte, at int) int {
	at = listpack.Prev(lp, at)
	n := listpack.Get(lp, at).Int
	if n == 0 {
		return -1 // the end of the master entry
	}
	for ; n > 0; n-- {
		at = listpack.Prev(lp, at)
	}
	return at
}

// findIn searches a node for the live entry with the given ID, starting at offset at.
func findIn(lp []byte, m *masterEntry, first, id ID, at int) (entry, bool) {
	for at >= 0 {
		e := entryAt(lp, m, first, at)
		if !e.id.Less(id) {
			return e, e.id == id && !e.deleted()
		}
		at = e.nextEntry(lp)
	}
	return entry{}, false
}

// lastID returns the ID of a node's last entry, even if it is deleted.
func lastID(lp []byte, first ID) ID {
	at := prevEntry(lp, len(lp)-1)
	if at < 0 {
		return first
	}
	e := entryAt(lp, &masterEntry{}, first, at)
	return e.id
}

var errNode = errors.New("a node of a stream is corrupt")

// checkNode fully validates an untrusted node, making it safe for the rest of the package. It returns
// the number of live entries and the ID of the last entry, deleted or not.
func checkNode(lp []byte, first ID) (valid int64, last ID, err error) {
	if listpack.Validate(lp) != nil {
		return 0, ID{}, errNode
	}
	c := checker{lp: lp, at: listpack.First(lp), left: listpack.Len(lp)}
	valid, deleted, fields := c.int(), c.int(), c.count(1)
	c.skip(fields)
	if c.int() != 0 || c.bad {
		return 0, ID{}, errNode
	}
	v, d := int64(0), int64(0)
	for ; c.left > 0 && !c.bad; last = c.id {
		deleted := c.entry(first, fields)
		if c.bad || c.id.Less(first) || v+d > 0 && !last.Less(c.id) {
			return 0, ID{}, errNode
		}
		if deleted {
			d++
		} else {
			v++
		}
	}
	if c.bad || v != valid || d != deleted || v+d == 0 {
		return 0, ID{}, errNode
	}
	return valid, last, nil
}

// checker reads the elements of an untrusted node. It sets bad if an element is missing or malformed.
type checker struct {
	lp   []byte
	at   int
	left int // remaining elements
	id   ID  // ID of the entry last read
	bad  bool
}

func (c *checker) skip(n int) {
	if n > c.left {
		c.bad = true
	}
	if c.bad || n == 0 {
		return
	}
	c.at = skip(c.lp, c.at, n)
	c.left -= n
}

func (c *checker) int() int64 {
	if c.bad || c.left == 0 {
		c.bad = true
		return 0
	}
	e := listpack.Get(c.lp, c.at)
	c.bad = !e.IsInt
	c.skip(1)
	return e.Int
}

// count reads an item count and checks that enough elements remain, given per elements for each item.
func (c *checker) count(per int) int {
	n := c.int()
	if n < 0 || n > int64(c.left/per) {
		c.bad = true
		return 0
	}
	return int(n)
}

// entry validates one entry and reports whether it is deleted.
func (c *checker) entry(first ID, fields int) (deleted bool) {
	before := c.left
	flags := c.int()
	ms, seq := c.int(), c.int()
	c.id = ID{first.MS + uint64(ms), first.Seq + uint64(seq)}
	if flags&^(flagDeleted|flagSameFields) != 0 {
		c.bad = true
	}
	if flags&flagSameFields != 0 {
		c.skip(fields)
	} else {
		c.skip(2 * c.count(2))
	}
	took := before - c.left
	if c.int() != int64(took) {
		c.bad = true
	}
	return flags&flagDeleted != 0
}
