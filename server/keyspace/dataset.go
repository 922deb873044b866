package keyspace

import "github.com/vedette-ha/vedette/internal/rope"

// dataset is the contents of a database, which SWAPDB swaps and FLUSHDB drops as a whole. Only a
// snapshotPart refers to its internals from outside.
type dataset struct {
	env         *env
	arena       arena
	keys        table
	volatile    table // index of the keys that have a TTL
	fieldTTLs   fieldTTLIndex
	labels      labelIndex
	slots       *slotCounts  // nil if slots are not counted, or before the first key
	slotLists   *slotLists   // built on demand; otherwise nil
	hiddenSlots *hiddenSlots // slots omitted from key listings; nil if there are none

	epochs       epochs
	snapshotPart *snapshotPart // nil unless an open snapshot still has to scan this dataset
	expireCursor uint64
	ttlMean      int64 // milliseconds, estimated by the expire cycle
}

func newDataset(v *env, h hasher, chunks int) *dataset {
	ds := &dataset{env: v}
	ds.arena.hash = h
	ds.arena.chunkLimit = chunks
	ds.keys.arena = &ds.arena
	ds.volatile.arena = &ds.arena
	return ds
}

func (ds *dataset) entry(ref uint32) Entry { return Entry{ds, ds.arena.cell(ref)} }

func (ds *dataset) len() int {
	if ds.hiddenSlots != nil {
		return ds.keys.count - ds.hiddenSlots.keys
	}
	return ds.keys.count
}

// expired reports whether c has expired. As in Redis, a key is still valid during the millisecond of
// its expiry.
func (ds *dataset) expired(c cell) bool {
	return c.has(hasExpire) && ds.env.now > c.expireAt()
}

// hidden reports whether c has expired and the current [ExpirePolicy] treats it as missing.
func (ds *dataset) hidden(c cell) bool {
	return ds.expired(c) && ds.env.policy() != ExpireKeep
}

// content is the input for building a cell: key, value and metadata. An Object or an already external
// value is passed separately as a *bigValue, so that nothing in content escapes to the heap.
type content struct {
	key      []byte
	kind     Kind
	enc      Encoding
	bytes    []byte
	expireAt int64 // Unix ms; zero or less means no expiry
	mark     uint32

	pad      int    // number of zero bytes appended to bytes
	tail     []byte // appended after the padding
	external bool   // store the value on the Go heap even if it fits in a cell
}

func (ct *content) layout() layout {
	return planLayout(len(ct.key), ct.valueLen(), ct.expireAt > 0, ct.external)
}

func (ct *content) valueLen() int { return len(ct.bytes) + ct.pad + len(ct.tail) }

// writeTo writes the value to dst, which must be valueLen bytes long.
func (ct *content) writeTo(dst []byte) {
	n := rope.Copy(dst, ct.bytes)
	clear(dst[n : n+ct.pad])
	rope.Copy(dst[n+ct.pad:], ct.tail)
}

// buildCell allocates a cell and fills it from ct, using big as the value if it is non-nil. It does not
// insert the cell into any table.
func (ds *dataset) buildCell(ct *content, big *bigValue) (uint32, error) {
	ct.external = ct.external || big != nil
	l := ct.layout()
	ref, err := ds.arena.alloc(l.units())
	if err != nil {
		return 0, err
	}
	c := ds.arena.cell(ref)
	c.putLayout(l)
	c.setType(ct.kind, ct.enc)
	c.setEpoch(ds.epochs.current())
	c.setAccess(ct.mark)
	if ct.expireAt > 0 {
		c.setExpireAt(ct.expireAt)
	}
	ds.fillKey(c, l, ct.key)
	ds.fillValue(c, l, ct, big)
	if ds.slotLists != nil {
		ds.addToSlotLists(ct.key)
	}
	return ref, nil
}

func (ds *dataset) fillKey(c cell, l layout, key []byte) {
	if l.flags&keyExternal == 0 {
		copy(c.inCellKey(l), key)
		return
	}
	n := ds.arena.side.put(bigValue{bytes: rope.Append(nil, key)})
	putSideIndex(c.inCellKey(l), n)
}

func (ds *dataset) fillValue(c cell, l layout, ct *content, big *bigValue) {
	if l.flags&valueExternal == 0 {
		ct.writeTo(c.inCellValue(l))
		return
	}
	if big == nil {
		n := ct.valueLen()
		big = &bigValue{bytes: rope.Make(n)[:n:n]}
		ct.writeTo(big.bytes)
	}
	if big.object != nil {
		ds.updateLabelIndex(ct.key, big.object, 1)
	}
	putSideIndex(c.inCellValue(l), ds.arena.side.put(*big))
}

// freeCell frees the cell at ref and its side table entries. It returns the value if that was stored
// outside the cell, on the Go heap.
func (ds *dataset) freeCell(ref uint32) (v bigValue) {
	c := ds.arena.cell(ref)
	l := c.layout()
	if l.flags&valueExternal != 0 {
		if v = ds.arena.side.take(sideIndex(c.inCellValue(l))); v.object != nil {
			ds.updateLabelIndex(ds.arena.keyOf(c, l), v.object, -1)
		}
	}
	if l.flags&keyExternal != 0 {
		ds.arena.side.take(sideIndex(c.inCellKey(l)))
	}
	ds.arena.release(ref, l.units())
	return v
}

// insert adds a new cell to the key table and, if it has a TTL, to the expiry index.
func (ds *dataset) insert(h uint64, ref uint32) {
	ds.env.changes.change(h)
	ds.keys.insert(h, ref)
	if ds.arena.cell(ref).has(hasExpire) {
		ds.volatile.insert(h, ref)
	}
}

// replace points position k of bucket b at the cell with reference to, and frees the old cell. It
// returns the old value if that was stored on the Go heap.
func (ds *dataset) replace(h uint64, b *bucket, k int, to uint32) bigValue {
	from := b.refs[k]
	b.refs[k] = to
	had, has := ds.arena.cell(from).has(hasExpire), ds.arena.cell(to).has(hasExpire)
	switch {
	case had && has:
		ds.volatile.repoint(h, from, to)
	case had:
		ds.dropVolatile(h, from)
	case has:
		ds.volatile.insert(h, to)
	}
	return ds.freeCell(from)
}

func (ds *dataset) dropVolatile(h uint64, ref uint32) {
	b, k := ds.volatile.findRef(h, ref)
	ds.volatile.remove(h, b, k)
}

// remove deletes the entry at position k of bucket b. It returns the value if that was stored on the Go
// heap.
func (ds *dataset) remove(h uint64, b *bucket, k int) bigValue {
	ref := b.refs[k]
	c := ds.arena.cell(ref)
	ds.preserve(c)
	if ds.env.countSlots {
		ds.countSlot(ds.arena.key(ref), -1)
	}
	if c.has(hasExpire) {
		ds.dropVolatile(h, ref)
	}
	ds.keys.remove(h, b, k)
	return ds.freeCell(ref)
}

// free releases the dataset's memory; ds must not be used afterwards. It touches no shared state, so it
// may run on another goroutine.
func (ds *dataset) free() {
	ds.keys.free()
	ds.volatile.free()
	ds.arena.free()
}
