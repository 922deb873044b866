package keyspace

// Stats holds sizes and counters. Byte counts are allocated sizes, not requested sizes.
type Stats struct {
	Keys, Volatile int   // all keys and keys with a TTL, in all databases
	Used           int64 // bytes in live cells, tables and heap values; compared with maxmemory
	ChunkBytes     int64 // bytes mapped for cells
	CellBytes      int64 // bytes in live cells
	TableBytes     int64 // bytes in the key tables and expiry indexes
	BigBytes       int64 // bytes in values on the Go heap, excluding Objects
	ObjectBytes    int64 // bytes in Objects, as reported by MemoryUsage
	BigFreed       int64 // total bytes freed in values of at least OwnMin, excluding flushed databases
	BigValues      int   // number of values on the Go heap, Objects included
	Chunks         int   // number of mapped chunks
	ChunksMax      int   // chunk limit per database
	Rehashing      bool  // a table is growing or shrinking
	Compacting     bool  // compaction is emptying an arena chunk
	LazyPending    int64 // keys waiting to be freed in the background
	LazyFreed      int64 // total keys freed in the background
	ExpiredTotal   int64 // total keys deleted by expiration
	Relocated      int64 // total keys moved by compaction
	ExpiredParts   int64 // total hash fields deleted by expiration
}

// Stats returns the counters for INFO. It takes time in proportion to the number
// of databases, not of keys.
func (s *Space) Stats() Stats {
	st := Stats{
		ChunksMax:    s.chunks,
		LazyPending:  s.lazy.pending.Load(),
		LazyFreed:    s.lazy.freed.Load(),
		ExpiredTotal: s.env.expired,
		Relocated:    s.env.relocated,
		ExpiredParts: s.env.expiredFields,
	}
	for _, db := range s.dbs {
		st.add(db.ds)
	}
	if s.snapshot != nil {
		s.snapshot.addDetached(&st)
	}
	st.Used = st.CellBytes + st.TableBytes + st.BigBytes + st.ObjectBytes
	return st
}

// Used returns Stats.Used. It is cheap enough to call on every write when maxmemory is set.
func (s *Space) Used() int64 {
	n := int64(0)
	for _, db := range s.dbs {
		ds := db.ds
		ds.arena.side.measure()
		n += ds.arena.bytes() + ds.keys.bytes() + ds.volatile.bytes()
	}
	if s.snapshot != nil {
		for _, u := range s.snapshot.parts {
			if u.detached {
				n += u.ds.arena.bytes()
			}
		}
	}
	return n
}

// bytes returns the size of all entries, in cells and in the side table.
func (a *arena) bytes() int64 {
	return int64(a.used)*unitBytes + a.side.bytes + a.side.objects
}

func (st *Stats) add(ds *dataset) {
	a := &ds.arena
	a.side.measure()
	st.Keys += ds.keys.count
	st.Volatile += ds.volatile.count
	st.addArena(a)
	st.TableBytes += ds.keys.bytes() + ds.volatile.bytes()
	st.Rehashing = st.Rehashing || ds.keys.dir != 0 || ds.volatile.dir != 0
	st.Compacting = st.Compacting || a.evacuation.active
}

func (st *Stats) addArena(a *arena) {
	st.Chunks += a.mapped
	st.ChunkBytes += int64(a.mapped) * pageBytes
	st.CellBytes += int64(a.used) * unitBytes
	st.BigBytes += a.side.bytes
	st.BigFreed += a.side.freed
	st.ObjectBytes += a.side.objects
	st.BigValues += a.side.live
}

// TableStats describes the occupancy of a hash table. Places is its capacity in entries, excluding
// overflow buckets.
type TableStats struct {
	Buckets, Places, Elements int
	Depth                     int // longest chain seen, in buckets
}

// TableStats returns the occupancy of the key table and of the expiry index.
func (db *DB) TableStats() (keys, volatile TableStats) {
	return db.ds.keys.stats(), db.ds.volatile.stats()
}

func (t *table) stats() TableStats {
	n := int(t.buckets())
	return TableStats{Buckets: n, Places: n * bucketSlots, Elements: t.count, Depth: t.depth}
}
