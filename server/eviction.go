package server

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/memory"
)

// Evicting keys at maxmemory:
// https://redis.io/docs/latest/develop/reference/eviction/

// evicting is the state of key eviction.
type evicting struct {
	evictor   *keyspace.Evictor
	failed    bool          // eviction failed before the current command
	pending   bool          // time ran out; continue in the next iteration
	over      bool          // memory is above the limit
	overSince time.Duration // when the limit was exceeded, as server uptime
}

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

// performEvictions evicts keys until memory is below the limit or the time budget is spent.
func (s *Server) performEvictions() evictResult {
	if s.cfg.MaxMemory == 0 || s.memoryOver() <= 0 {
		s.trackOverLimit(evictOK)
		return evictOK
	}
	if !s.allows(admission.Eviction) {
		return evictOK
	}
	r, excess := evictFailed, s.excess(false)
	switch {
	case excess <= 0:
		r = evictRunning
	case s.cfg.MaxMemoryPolicy == config.NoEviction:
	case s.cluster != nil && s.cluster.FreeMemory():
		r = evictRunning
	default:
		r = s.evict(excess)
	}
	if r == evictFailed && s.indexes.On() && s.excess(true) <= 0 {
		r = evictRunning
	}
	s.trackOverLimit(r)
	return r
}

// excess returns the bytes that eviction must free, excluding memory that the search indexes are about
// to release.
func (s *Server) excess(cleanAll bool) int64 {
	pending := s.indexes.Reclaim(cleanAll)
	return s.memoryOver() - pending
}

// memoryOver returns the number of bytes in use above maxmemory.
func (s *Server) memoryOver() int64 {
	over := s.usedMemory() - s.notCounted() - int64(min(s.cfg.MaxMemory, math.MaxInt64))
	return max(over, 0)
}

// valueLimit implements command.Options.ValueLimit: maxmemory, less what eviction cannot free.
func (s *Server) valueLimit() int64 {
	fixed := memory.Startup + s.code.Memory() + min(s.repl.Stream().Memory(), s.repl.Stream().Size())
	return int64(min(s.cfg.MaxMemory, math.MaxInt64)) - fixed
}

const evictionsPerClockCheck = 16

// evict evicts keys until excess bytes are free.
func (s *Server) evict(excess int64) evictResult {
	e := &s.evicting
	if e.evictor == nil {
		e.evictor = keyspace.NewEvictor(s.space)
	}
	order := evictionOrders[s.cfg.MaxMemoryPolicy]
	order.Samples = s.cfg.MaxMemorySamples
	start := s.loop.Mono()
	more := s.loop.Within(evictionTime(s.cfg.MaxMemoryEvictionTenacity))
	r := evictOK
	for n := 1; excess > 0; n++ {
		db, key, ok := e.evictor.Choose(order)
		if !ok {
			r = evictFailed
			break
		}
		if excess -= s.evictKey(db, key); s.indexes.On() {
			excess = min(excess, s.excess(false))
		}
		if (n%evictionsPerClockCheck == 0 || s.indexes.On()) && !more() {
			e.pending = true
			break
		}
	}
	s.recordLatency("eviction-cycle", s.loop.Mono()-start)
	if r == evictOK && e.pending {
		r = evictRunning
	}
	return r
}

// evictKey evicts one key and returns the bytes freed.
func (s *Server) evictKey(db int, key []byte) int64 {
	lazy, start := s.cfg.LazyFreeEviction, time.Duration(0)
	if s.cfg.LatencyMonitorThreshold > 0 {
		start = s.loop.Mono()
	}
	freed, ok := s.space.Evict(db, key, lazy)
	if !ok {
		return 0
	}
	if s.cfg.LatencyMonitorThreshold > 0 {
		s.recordLatency("eviction-del", s.loop.Mono()-start)
	}
	delCmd := argDel
	if lazy {
		delCmd = argUnlink
	}
	s.stats.evicted++
	s.Touch(db, key)
	s.Notify(command.Evicted, "evicted", key, db)
	s.Effect(db, delCmd, key)
	s.flushEffects()
	return freed
}

var (
	argDel    = []byte("DEL")
	argUnlink = []byte("UNLINK")
)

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

// stepEviction continues an eviction cycle that ran out of time.
func (s *Server) stepEviction() {
	if s.evicting.pending {
		s.evicting.pending = false
		s.performEvictions()
		s.keyWaits.Serve() // wake commands that unblock when their key is deleted
	}
}

// maxMemoryChanged starts eviction if maxmemory was set below the current usage.
func (s *Server) maxMemoryChanged() error {
	if s.cfg.MaxMemory > 0 && s.memoryOver() > 0 {
		s.log.Warn().Uint64("maxmemory", s.cfg.MaxMemory).Int64("used", s.usedMemory()).
			Msg("The new maxmemory is below current usage: keys will be evicted or writes rejected, depending on maxmemory-policy")
		s.evicting.pending = true
	}
	return nil
}

// trackOverLimit accumulates the time spent above maxmemory.
func (s *Server) trackOverLimit(r evictResult) {
	e := &s.evicting
	switch {
	case r != evictOK && !e.over:
		e.over, e.overSince = true, s.loop.Mono()
	case r == evictOK && e.over:
		e.over = false
		s.stats.evictionExceeded += s.loop.Mono() - e.overSince
	}
}

// memoryExceeded returns the current and the total time spent above maxmemory.
func (s *Server) memoryExceeded() (now, total time.Duration) {
	if s.evicting.over {
		now = s.loop.Mono() - s.evicting.overSince
	}
	return now, s.stats.evictionExceeded + now
}

// recordLatency reports a non-command event to the latency monitor.
func (s *Server) recordLatency(event string, took time.Duration) {
	if s.latency.Wants(took) {
		s.latency.Add(event, s.loop.TurnWall, took)
	}
}
