package keyspace

import (
	"bytes"
)

const (
	chunkUnits   = pageBytes / unitBytes // allocation units per chunk
	chunkShift   = 16                    // a reference is chunk<<chunkShift | unit
	unitMask     = chunkUnits - 1
	maxCellUnits = maxCellBytes / unitBytes
	maxChunks    = 1 << (32 - chunkShift)

	// firstUnit is where allocation starts in chunk 0, so that reference 0 can mean nil.
	firstUnit = 4
)

// arena allocates the cells of a dataset. It is a bump allocator over chunks, with one free list per
// cell size. A freed cell is reused only for the same size, so unused sizes cause fragmentation;
// compaction reclaims that memory by evacuating whole chunks (see compact.go).
type arena struct {
	hash       hasher
	chunks     []*page // indexed by chunk number; nil if freed
	info       []chunkInfo
	freeChunks []uint32 // indexes of the nil entries in chunks
	bump       uint32   // current chunk for bump allocation, if any chunks exist
	chunkLimit int
	pool       pagePool
	freeLists  [maxCellUnits + 1]uint32
	side       sideTable

	allocated  int // units bump-allocated in all chunks, live or free
	used       int // 16-byte units in live cells
	mapped     int // number of non-nil chunks
	evacuation evacuation
}

type chunkInfo struct {
	top  int // offset of the next allocation, in 16-byte units
	used int // 16-byte units in live cells
}

// cell returns the cell (encoded entry) at ref. The slice extends to the end of the arena chunk.
func (a *arena) cell(ref uint32) cell {
	return a.chunks[ref>>chunkShift][(ref&unitMask)*unitBytes:]
}

// key returns the key of the cell at ref.
func (a *arena) key(ref uint32) []byte {
	c := a.cell(ref)
	return a.keyOf(c, c.layout())
}

func (a *arena) keyOf(c cell, l layout) []byte {
	k := c.inCellKey(l)
	if l.flags&keyExternal != 0 {
		return a.side.at(sideIndex(k)).bytes
	}
	return k
}

// valueOf returns the bytes of a value, or its Object.
func (a *arena) valueOf(c cell, l layout) ([]byte, Object) {
	v := c.inCellValue(l)
	if l.flags&valueExternal == 0 {
		return v, nil
	}
	big := a.side.at(sideIndex(v))
	return big.bytes, big.object
}

func (a *arena) hasKey(ref uint32, key []byte) bool { return bytes.Equal(a.key(ref), key) }

func (a *arena) hashOf(ref uint32) uint64 { return a.hash.sum(a.key(ref)) }

// alloc allocates a cell of the given size without zeroing it. The only possible error is ErrFull.
func (a *arena) alloc(units int) (uint32, error) {
	if ref := a.pop(units); ref != 0 {
		return ref, nil
	}
	if len(a.chunks) == 0 || a.info[a.bump].top+units > chunkUnits {
		if err := a.newBump(); err != nil {
			return 0, err
		}
	}
	info := &a.info[a.bump]
	ref := a.bump<<chunkShift | uint32(info.top)
	info.top += units
	info.used += units
	a.allocated += units
	a.used += units
	return ref, nil
}

// pop takes a cell from the free list for the given size, or returns zero. It unlinks and skips cells
// in the chunk that compaction is emptying.
func (a *arena) pop(units int) uint32 {
	for {
		ref := a.freeLists[units]
		if ref == 0 {
			return 0
		}
		a.unlink(ref, units)
		if a.evacuation.has(ref) {
			continue
		}
		a.info[ref>>chunkShift].used += units
		a.used += units
		return ref
	}
}

// newBump starts a new chunk for bump allocation. The remainder of the old one goes on the free lists.
func (a *arena) newBump() error {
	if a.mapped >= a.chunkLimit {
		return ErrFull
	}
	a.retireBump()
	a.bump = a.newChunk()
	return nil
}

func (a *arena) newChunk() uint32 {
	a.mapped++
	if last := len(a.freeChunks) - 1; last >= 0 {
		n := a.freeChunks[last]
		a.freeChunks = a.freeChunks[:last]
		a.chunks[n] = a.pool.page()
		a.info[n] = chunkInfo{top: firstUnitOf(n)}
		return n
	}
	n := uint32(len(a.chunks))
	a.chunks = append(a.chunks, a.pool.page())
	a.info = append(a.info, chunkInfo{top: firstUnitOf(n)})
	return n
}

func firstUnitOf(chunk uint32) int {
	if chunk == 0 {
		return firstUnit
	}
	return 0
}

func (a *arena) retireBump() {
	if len(a.chunks) == 0 || a.chunks[a.bump] == nil {
		return
	}
	info := &a.info[a.bump]
	rest := chunkUnits - info.top
	if rest == 0 {
		return
	}
	ref := a.bump<<chunkShift | uint32(info.top)
	info.top = chunkUnits
	a.allocated += rest
	for ; rest > maxCellUnits; rest -= maxCellUnits {
		a.push(ref, maxCellUnits)
		ref += maxCellUnits
	}
	a.push(ref, rest)
}

// release frees the cell at ref, but not a key or value that it keeps on the Go heap (in the side
// table).
func (a *arena) release(ref uint32, units int) {
	chunk := ref >> chunkShift
	info := &a.info[chunk]
	info.used -= units
	a.used -= units
	if chunk == a.bump && int(ref&unitMask)+units == info.top {
		info.top -= units
		a.allocated -= units
		return
	}
	a.push(ref, units)
}

// push marks a cell as free and adds it to the free list for its size. Cells in the chunk that
// compaction is emptying stay off the lists so that they are not reused.
func (a *arena) push(ref uint32, units int) {
	c := a.cell(ref)
	c.setFree(units)
	if a.evacuation.has(ref) {
		c.setNext(ref) // a self-link marks a cell that is on no free list
		return
	}
	head := a.freeLists[units]
	c.setNext(head)
	c.setPrev(0)
	if head != 0 {
		a.cell(head).setPrev(ref)
	}
	a.freeLists[units] = ref
}

// unlink removes a cell from its free list.
func (a *arena) unlink(ref uint32, units int) {
	c := a.cell(ref)
	next, prev := c.next(), c.prev()
	if next == ref {
		return
	}
	if next != 0 {
		a.cell(next).setPrev(prev)
	}
	if prev != 0 {
		a.cell(prev).setNext(next)
	} else {
		a.freeLists[units] = next
	}
	c.setNext(ref)
}

// unitsAt returns the size of the cell at ref, live or free.
func (a *arena) unitsAt(ref uint32) int {
	c := a.cell(ref)
	if c.isFree() {
		return c.freeUnits()
	}
	return c.layout().units()
}

// dropChunk frees chunk n. None of its cells may be live or on a free list.
func (a *arena) dropChunk(n uint32) {
	a.allocated -= a.info[n].top - firstUnitOf(n)
	a.used -= a.info[n].used
	freePage(a.chunks[n])
	a.chunks[n] = nil
	a.info[n] = chunkInfo{}
	a.freeChunks = append(a.freeChunks, n)
	a.mapped--
}

// reset returns the arena to its initial state. It must have no live cells.
func (a *arena) reset() {
	a.free()
	*a = arena{hash: a.hash, chunkLimit: a.chunkLimit, pool: pagePool{open: a.pool.open}}
}

// free releases all chunks. The arena must not be used afterwards.
func (a *arena) free() {
	a.pool.close()
	for n, c := range a.chunks {
		if c != nil {
			freePage(c)
			a.chunks[n] = nil
		}
	}
}
