package keyspace

import (
	"math"
	"slices"
)

// EvictBy is the order in which keys are evicted.
type EvictBy uint8

// Eviction orders.
const (
	EvictOldest   EvictBy = iota // least recently used (LRU)
	EvictRarest                  // least frequently used (LFU)
	EvictSoonest                 // shortest remaining TTL
	EvictAnything                // random
)

// Eviction is an eviction policy.
type Eviction struct {
	By       EvictBy
	Volatile bool // evict only keys that have a TTL
	Samples  int  // keys sampled per database for each eviction
}

// poolSize is the number of candidates kept between evictions. The pool makes sampling approximate the
// exact order much better.
const poolSize = 16

// Evictor selects keys to evict with Redis's approximate algorithm: it samples keys, keeps the best
// candidates in a pool, and picks the best of the pool. Only the goroutine that owns the Space may use
// it.
type Evictor struct {
	space   *Space
	policy  Eviction
	pool    []candidate // sorted by ascending score
	sampled []Entry
	chosen  []byte
	nextDB  int
}

// candidate is an eviction candidate with its score at the time of sampling.
type candidate struct {
	score uint64
	db    int
	key   []byte
}

// NewEvictor returns an Evictor for s.
func NewEvictor(s *Space) *Evictor {
	return &Evictor{space: s, pool: make([]candidate, 0, poolSize)}
}

// Choose returns a key to evict and its database, or false if no key is evictable. The key is valid
// until the next call and may already have expired.
func (e *Evictor) Choose(p Eviction) (db int, key []byte, ok bool) {
	if p.By == EvictAnything {
		return e.chooseRandom(p.Volatile)
	}
	if p.By != e.policy.By || p.Volatile != e.policy.Volatile {
		e.pool = e.pool[:0] // scores from different policies are not comparable
	}
	e.policy = p
	for e.sample() {
		for len(e.pool) > 0 {
			best := &e.pool[len(e.pool)-1]
			e.pool = e.pool[:len(e.pool)-1]
			if !e.stillValid(best) {
				continue
			}
			e.chosen, best.key = best.key, e.chosen[:0]
			return best.db, e.chosen, true
		}
	}
	return 0, nil, false
}

// chooseRandom picks a random key, visiting the databases round-robin.
func (e *Evictor) chooseRandom(volatile bool) (int, []byte, bool) {
	for range e.space.dbs {
		e.nextDB = (e.nextDB + 1) % len(e.space.dbs)
		ds := e.space.dbs[e.nextDB].ds
		if t := ds.evictionTable(volatile); t.count > 0 {
			e.chosen = append(e.chosen[:0], ds.arena.key(t.random(e.space.env.rand.Uint64))...)
			return e.nextDB, e.chosen, true
		}
	}
	return 0, nil, false
}

// evictionTable returns the table of evictable keys.
func (ds *dataset) evictionTable(volatile bool) *table {
	if volatile {
		return &ds.volatile
	}
	return &ds.keys
}

// sample refills the pool with keys sampled from each database. It returns false if no key is
// evictable.
func (e *Evictor) sample() (any bool) {
	for _, db := range e.space.dbs {
		if db.ds.evictionTable(e.policy.Volatile).count == 0 {
			continue
		}
		any = true
		e.sampled = db.Sample(e.sampled[:0], max(e.policy.Samples, 1), e.policy.Volatile)
		for _, entry := range e.sampled {
			e.consider(db.index, entry)
		}
	}
	clear(e.sampled)
	return any
}

// score returns the eviction score of entry. Higher scores are evicted first.
func (e *Evictor) score(entry Entry) uint64 {
	switch e.policy.By {
	case EvictOldest:
		return uint64(entry.IdleSeconds())
	case EvictRarest:
		return uint64(lfuMax - entry.Freq())
	}
	return math.MaxUint64 - uint64(entry.ExpireAt())
}

// consider adds entry to the pool. If the pool is full, entry must beat the worst candidate, which is
// dropped.
func (e *Evictor) consider(db int, entry Entry) {
	score := e.score(entry)
	at, _ := slices.BinarySearchFunc(e.pool, score, func(c candidate, score uint64) int {
		if c.score < score {
			return -1
		}
		return 1 // insert before equal scores
	})
	var spare []byte
	if len(e.pool) == poolSize {
		if at == 0 {
			return
		}
		spare = e.pool[0].key
		copy(e.pool, e.pool[1:at])
		at--
	} else {
		e.pool = e.pool[:len(e.pool)+1]
		spare = e.pool[len(e.pool)-1].key
		copy(e.pool[at+1:], e.pool[at:])
	}
	e.pool[at] = candidate{score, db, append(spare[:0], entry.Key()...)}
}

// stillValid reports whether c's key is still evictable and its score has not dropped since sampling.
func (e *Evictor) stillValid(c *candidate) bool {
	db := e.space.dbs[c.db]
	b, k := db.ds.keys.find(e.space.hash.sum(c.key), c.key)
	if b == nil {
		return false
	}
	entry := db.ds.entry(b.refs[k])
	if e.policy.Volatile && !entry.cell.has(hasExpire) {
		return false
	}
	return e.score(entry) >= c.score
}

// Evict deletes a key returned by [Evictor.Choose], expired or not, and returns the decrease in
// [Space.Used]. If lazy is set, a large value is counted as lazily freed. Evict returns false if the
// key does not exist.
func (s *Space) Evict(db int, key []byte, lazy bool) (freed int64, ok bool) {
	before := s.Used()
	ok = s.DB(db).Discard(key, lazy)
	return before - s.Used(), ok
}
