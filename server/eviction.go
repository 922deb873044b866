package server

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/memory"
)

// Evicting keys at maxmemory:
// https://redis.io/docs/latest/develop/reference/eviction/

// evicting is the state of eviction.
type evicting struct {
	evictor  *keyspace.Evictor
	failed   bool          // there was no room for the command that runs
	goesOn   bool          // the time for one go was not enough: the next turn goes on
	over     bool          // memory is above the limit
	overFrom time.Duration // since when, counted from the start of the server
}

// room is what came of an attempt to get below maxmemory.
type room uint8

const (
	roomThere  room = iota
	roomSoon        // more is evicted in the turns to come
	roomFailed      // there is nothing left that may be evicted
)

// evictionOrders pairs the policies with what they look at.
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

// refusalForMemory makes room where maxmemory is exceeded, and is why a command does
// not run when that fails.
func (s *Server) refusalForMemory(c *session, _ *command.Command, flags command.Flags) error {
	s.evicting.failed = s.makeRoom() == roomFailed
	if !s.evicting.failed || c.class == classMaster {
		return nil
	}
	if flags&command.DenyOOM != 0 {
		return resp.ErrOOM
	}
	return nil
}

// mayEvict reports whether eviction is this server's business now.
func (s *Server) mayEvict() bool {
	return s.cfg.MaxMemory > 0 && s.loading == nil &&
		!(s.isReplica() && (s.cfg.ReplicaIgnoreMaxMemory || s.repl.Keeping())) &&
		s.paused.kind(s.nowMS()) == frontend.PauseNone
}

// makeRoom evicts keys until memory is below the limit, or time is up.
func (s *Server) makeRoom() room {
	if !s.mayEvict() {
		return roomThere
	}
	if s.memoryOver() <= 0 {
		s.noteRoom(roomThere)
		return roomThere
	}
	r, excess := roomFailed, s.excess(false)
	switch {
	case excess <= 0:
		r = roomSoon
	case s.cfg.MaxMemoryPolicy == config.NoEviction:
	case s.cluster != nil && s.cluster.FreeMemory():
		r = roomSoon
	default:
		r = s.evict(excess)
	}
	if r == roomFailed && s.indexes.On() && s.excess(true) <= 0 {
		r = roomSoon
	}
	s.noteRoom(r)
	return r
}

// excess returns how many bytes eviction has to free, after what the search indexes are about to.
func (s *Server) excess(cleanAll bool) int64 {
	pending := s.indexes.Reclaim(cleanAll)
	return s.memoryOver() - pending
}

// memoryOver returns how many bytes more than maxmemory are in use.
func (s *Server) memoryOver() int64 {
	over := s.usedMemory() - s.notCounted() - int64(min(s.cfg.MaxMemory, math.MaxInt64))
	return max(over, 0)
}

// valueLimit implements command.Options.ValueLimit: maxmemory, less what eviction cannot free.
func (s *Server) valueLimit() int64 {
	fixed := memory.Startup + s.code.Memory() + min(s.repl.Stream().Memory(), s.repl.Stream().Size())
	return int64(min(s.cfg.MaxMemory, math.MaxInt64)) - fixed
}

// evictionsBetweenLooks is how many keys are evicted between two looks at the clock.
const evictionsBetweenLooks = 16

// evict evicts keys until excess bytes are free.
func (s *Server) evict(excess int64) room {
	e := &s.evicting
	if e.evictor == nil {
		e.evictor = keyspace.NewEvictor(s.space)
	}
	order := evictionOrders[s.cfg.MaxMemoryPolicy]
	order.Samples = s.cfg.MaxMemorySamples
	start := s.loop.Mono()
	more := s.loop.Within(evictionTime(s.cfg.MaxMemoryEvictionTenacity))
	r := roomThere
	for n := 1; excess > 0; n++ {
		db, key, ok := e.evictor.Choose(order)
		if !ok {
			r = roomFailed
			break
		}
		if excess -= s.evictKey(db, key); s.indexes.On() {
			excess = min(excess, s.excess(false))
		}
		if (n%evictionsBetweenLooks == 0 || s.indexes.On()) && !more() {
			e.goesOn = true
			break
		}
	}
	s.noteLatency("eviction-cycle", s.loop.Mono()-start)
	if r == roomThere && e.goesOn {
		r = roomSoon
	}
	return r
}

// evictKey evicts one key and returns how many bytes that saved.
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
		s.noteLatency("eviction-del", s.loop.Mono()-start)
	}
	word := wordDel
	if lazy {
		word = wordUnlink
	}
	s.stats.evicted++
	s.Touch(db, key)
	s.Notify(command.Evicted, "evicted", key, db)
	s.Effect(db, word, key)
	s.flushEffects()
	return freed
}

var (
	wordDel    = []byte("DEL")
	wordUnlink = []byte("UNLINK")
)

// evictionTime is how long one go may take, by maxmemory-eviction-tenacity: up to
// half a millisecond, then 15 % more with each step, and for ever.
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

// stepEviction goes on with what the last turn had no time for.
func (s *Server) stepEviction() {
	if s.evicting.goesOn {
		s.evicting.goesOn = false
		s.makeRoom()
		s.serveReady() // commands that wait for keys to go
	}
}

// limitChanged begins to evict when maxmemory is set below what is in use.
func (s *Server) limitChanged() error {
	if s.cfg.MaxMemory > 0 && s.memoryOver() > 0 {
		s.log.Warn().Uint64("maxmemory", s.cfg.MaxMemory).Int64("used", s.usedMemory()).
			Msg("The new maxmemory is below the memory in use: keys are evicted, or writes refused, as maxmemory-policy says")
		s.evicting.goesOn = true
	}
	return nil
}

// noteRoom keeps the time for which memory has been above the limit.
func (s *Server) noteRoom(r room) {
	e := &s.evicting
	switch {
	case r != roomThere && !e.over:
		e.over, e.overFrom = true, s.loop.Mono()
	case r == roomThere && e.over:
		e.over = false
		s.stats.evictionExceeded += s.loop.Mono() - e.overFrom
	}
}

// memoryExceeded is how long memory has been above the limit: now, and altogether.
func (s *Server) memoryExceeded() (now, total time.Duration) {
	if s.evicting.over {
		now = s.loop.Mono() - s.evicting.overFrom
	}
	return now, s.stats.evictionExceeded + now
}

// noteLatency tells the latency monitor how long something other than a command took.
func (s *Server) noteLatency(event string, took time.Duration) {
	if s.latency.Wants(took) {
		s.latency.Add(event, s.loop.TurnWall, took)
	}
}
