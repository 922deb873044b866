package keyspace

// evacuation tracks the chunk that compaction is emptying in order to free it.
type evacuation struct {
	active bool
	chunk  uint32
	at     int // scan position in the chunk, in 16-byte units
}

func (e *evacuation) has(ref uint32) bool { return e.active && ref>>chunkShift == e.chunk }

const (
	// Compaction starts when 1/8 of the arena's allocated space is free. Below that, the copying is not
	// worth the memory saved.
	wasteShift = 3
	// Arenas with fewer chunks than this are not compacted.
	minCompactChunks = 4
	// Compaction empties a chunk only if at least 1/8 of the chunk is free.
	victimShift = 3
	// budgetCheckInterval is the number of work items between checks of the time budget.
	budgetCheckInterval = 16
)

// compact evacuates the least used chunks while the arena is fragmented and more returns true. It
// reports whether work remains.
func (ds *dataset) compact(more func() bool) bool {
	a := &ds.arena
	if ds.keys.count == 0 && a.mapped > 0 && a.mapped < minCompactChunks {
		a.reset()
		return false
	}
	for {
		if !a.evacuation.active && !a.startEvacuation() {
			return false
		}
		for n := 0; a.evacuation.at < a.info[a.evacuation.chunk].top; n++ {
			if n%budgetCheckInterval == budgetCheckInterval-1 && !more() {
				return true
			}
			if !ds.evacuateNext() {
				// The arena is full, so give up on this chunk. Its free cells that were already taken
				// off the free lists stay unusable until compaction retries it.
				a.evacuation = evacuation{}
				return false
			}
		}
		chunk := a.evacuation.chunk
		a.evacuation = evacuation{}
		a.dropChunk(chunk)
	}
}

// startEvacuation selects the least used chunk for evacuation. It returns false if compaction is not
// worthwhile.
func (a *arena) startEvacuation() bool {
	if a.mapped < minCompactChunks || a.allocated-a.used < a.allocated>>wasteShift {
		return false
	}
	best, found := uint32(0), false
	for n := range a.chunks {
		if a.chunks[n] == nil || uint32(n) == a.bump {
			continue
		}
		if !found || a.info[n].used < a.info[best].used {
			best, found = uint32(n), true
		}
	}
	if !found || a.info[best].used > chunkUnits-chunkUnits>>victimShift {
		return false
	}
	a.evacuation = evacuation{active: true, chunk: best, at: firstUnitOf(best)}
	return true
}

// evacuateNext relocates the cell at the scan position, or unlinks it if it is free. It returns false
// if the arena has no space for the copy.
func (ds *dataset) evacuateNext() bool {
	a := &ds.arena
	ref := a.evacuation.chunk<<chunkShift | uint32(a.evacuation.at)
	units := a.unitsAt(ref)
	if c := a.cell(ref); c.isFree() {
		a.unlink(ref, units)
	} else if !ds.moveCell(ref, units) {
		return false
	}
	a.evacuation.at += units
	return true
}

// moveCell copies a live cell elsewhere and points the tables to the copy.
func (ds *dataset) moveCell(ref uint32, units int) bool {
	a := &ds.arena
	h := a.hashOf(ref)
	to, err := a.alloc(units)
	if err != nil {
		return false
	}
	c := a.cell(ref)
	copy(a.cell(to)[:units*unitBytes], c)
	ds.keys.repoint(h, ref, to)
	if c.has(hasExpire) {
		ds.volatile.repoint(h, ref, to)
	}
	a.release(ref, units)
	ds.env.relocated++
	return true
}
