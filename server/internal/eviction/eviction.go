// Package eviction deletes keys to stay below maxmemory. Package keyspace chooses them.
//
// Source: https://redis.io/docs/latest/develop/reference/eviction/
package eviction

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/stats"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what an [Evictor] needs from the server.
type Host interface {
	// BytesOver returns the memory in use above maxmemory.
	BytesOver() int64
	Allows(admission.Activity) bool
	// FreeOutdated deletes some keys of slots that this node has lost, and reports whether there were any.
	FreeOutdated() bool
	// Evicted propagates and announces the deletion of a key.
	Evicted(db int, key []byte, lazy bool)
	// Took reports an event to the latency monitor.
	Took(event string, d time.Duration)
}

// Indexes is the part of the search indexes that releases memory some time after a deletion.
type Indexes interface {
	On() bool
	Reclaim(all bool) (pendingBytes int64)
}

// Evictor holds the state of eviction. It belongs to the event loop.
type Evictor struct {
	host    Host
	cfg     *config.Config
	loop    *loop.Loop
	space   *keyspace.Space
	indexes Indexes
	stats   *stats.Counters

	chooser   *keyspace.Evictor
	failed    bool
	pending   bool
	over      bool          // memory is above the limit
	overSince time.Duration // when the limit was exceeded, as server uptime
}

// New returns an evictor for space.
func New(host Host, cfg *config.Config, l *loop.Loop, space *keyspace.Space, indexes Indexes, counters *stats.Counters) *Evictor {
	return &Evictor{host: host, cfg: cfg, loop: l, space: space, indexes: indexes, stats: counters}
}

// MakeRoom evicts keys before a command.
func (e *Evictor) MakeRoom() { e.failed = e.run() == evictFailed }

// OutOfMemory reports whether the last MakeRoom ran out of keys to evict.
func (e *Evictor) OutOfMemory() bool { return e.failed && e.cfg.MaxMemory > 0 }

// Schedule has eviction start without a command.
func (e *Evictor) Schedule() { e.pending = true }

// Pending reports whether Step has work to do.
func (e *Evictor) Pending() bool { return e.pending }

// Step continues a cycle that ran out of time, and reports whether there was one.
func (e *Evictor) Step() bool {
	if !e.pending {
		return false
	}
	e.pending = false
	e.run()
	return true
}

// OverLimitFor returns how long memory usage has been above maxmemory.
func (e *Evictor) OverLimitFor() time.Duration {
	if !e.over {
		return 0
	}
	return e.loop.Mono() - e.overSince
}

// ResetStats applies CONFIG RESETSTAT.
func (e *Evictor) ResetStats() { e.over = false }

// evictResult is the outcome of an attempt to get below maxmemory.
type evictResult uint8

const (
	evictOK      evictResult = iota
	evictRunning             // more memory will be freed in later iterations
	evictFailed              // no evictable key is left
)

// evictionOrders maps each maxmemory-policy to its victim selection rule.
var evictionOrders = [...]keyspace.Eviction{
	config.VolatileLRU:    {By: keyspace.EvictOldest, Volatile: true},
	config.VolatileLFU:    {By: keyspace.EvictRarest, Volatile: true},
	config.VolatileRandom: {By: keyspace.EvictAnything, Volatile: true},
	config.VolatileTTL:    {By: keyspace.EvictSoonest, Volatile: true},
	config.VolatileLRM:    {By: keyspace.EvictOldest, Volatile: true},
	config.AllKeysLRM:     {By: keyspace.EvictOldest},
	config.AllKeysLRU:     {By: keyspace.EvictOldest},
	config.AllKeysLFU:     {By: keyspace.EvictRarest},
	config.AllKeysRandom:  {By: keyspace.EvictAnything},
}

// run evicts keys until memory is below the limit or the time budget is spent.
func (e *Evictor) run() evictResult {
	if e.cfg.MaxMemory == 0 || e.host.BytesOver() <= 0 {
		e.trackOverLimit(evictOK)
		return evictOK
	}
	if !e.host.Allows(admission.Eviction) {
		return evictOK
	}
	r, excess := evictFailed, e.excess(false)
	switch {
	case excess <= 0:
		r = evictRunning
	case e.cfg.MaxMemoryPolicy == config.NoEviction:
	case e.host.FreeOutdated():
		r = evictRunning
	default:
		r = e.evict(excess)
	}
	if r == evictFailed && e.indexes.On() && e.excess(true) <= 0 {
		r = evictRunning
	}
	e.trackOverLimit(r)
	return r
}

// excess returns the bytes that eviction must free, excluding memory that the search indexes are about
// to release.
func (e *Evictor) excess(cleanAll bool) int64 {
	pending := e.indexes.Reclaim(cleanAll)
	return e.host.BytesOver() - pending
}

const evictionsPerClockCheck = 16

// evict evicts keys until excess bytes are free.
func (e *Evictor) evict(excess int64) evictResult {
	if e.chooser == nil {
		e.chooser = keyspace.NewEvictor(e.space)
	}
	order := evictionOrders[e.cfg.MaxMemoryPolicy]
	order.Samples = e.cfg.MaxMemorySamples
	start := e.loop.Mono()
	more := e.loop.Within(evictionTime(e.cfg.MaxMemoryEvictionTenacity))
	r := evictOK
	for n := 1; excess > 0; n++ {
		db, key, ok := e.chooser.Choose(order)
		if !ok {
			r = evictFailed
			break
		}
		if excess -= e.evictKey(db, key); e.indexes.On() {
			excess = min(excess, e.excess(false))
		}
		if (n%evictionsPerClockCheck == 0 || e.indexes.On()) && !more() {
			e.pending = true
			break
		}
	}
	e.host.Took("eviction-cycle", e.loop.Mono()-start)
	if r == evictOK && e.pending {
		r = evictRunning
	}
	return r
}

// evictKey evicts one key and returns the bytes freed.
func (e *Evictor) evictKey(db int, key []byte) int64 {
	lazy, start := e.cfg.LazyFreeEviction, time.Duration(0)
	if e.cfg.LatencyMonitorThreshold > 0 {
		start = e.loop.Mono()
	}
	freed, ok := e.space.Evict(db, key, lazy)
	if !ok {
		return 0
	}
	if e.cfg.LatencyMonitorThreshold > 0 {
		e.host.Took("eviction-del", e.loop.Mono()-start)
	}
	e.stats.Evicted++
	e.host.Evicted(db, key, lazy)
	return freed
}

// evictionTime returns the time budget of one eviction cycle for maxmemory-eviction-tenacity. It grows
// linearly to 0.5 ms at 10, then by 15% per level, and is unlimited at 100.
func evictionTime(tenacity int) time.Duration {
	const step, forever = 50 * time.Microsecond, 100
	switch {
	case tenacity <= 10:
		return time.Duration(tenacity) * step
	case tenacity < forever:
		return time.Duration(float64(10*step) * math.Pow(1.15, float64(tenacity-10)))
	}
	return math.MaxInt64 / 2
}

// trackOverLimit accumulates the time spent above maxmemory.
func (e *Evictor) trackOverLimit(r evictResult) {
	switch {
	case r != evictOK && !e.over:
		e.over, e.overSince = true, e.loop.Mono()
	case r == evictOK && e.over:
		e.over = false
		e.stats.EvictionExceeded += e.loop.Mono() - e.overSince
	}
}
