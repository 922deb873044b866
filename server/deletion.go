package server

import (
	"time"

	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// This file propagates and announces the deletions of packages eviction and expiry.

// deletionHost adapts the server to eviction.Host and expiry.Host.
type deletionHost struct{ s *Server }

func (h deletionHost) BytesOver() int64                   { return h.s.memoryOver() }
func (h deletionHost) Allows(a admission.Activity) bool   { return h.s.allows(a) }
func (h deletionHost) FreeOutdated() bool                 { return h.s.cluster != nil && h.s.cluster.FreeMemory() }
func (h deletionHost) Took(event string, d time.Duration) { h.s.recordLatency(event, d) }

func (h deletionHost) Evicted(db int, key []byte, lazy bool) {
	s := h.s
	s.Touch(db, key)
	s.Notify(command.Evicted, "evicted", key, db)
	s.Effect(db, deleteCommand(lazy), key)
	s.flushEffects()
}

func (h deletionHost) ExpireFields(db *keyspace.DB, key []byte, limit int) {
	command.ReapHash(h.s, db, key, h.s.space.Now(), limit)
	h.s.flushEffects()
}

// onExpire is called just before the keyspace deletes an expired key.
func (s *Server) onExpire(db int, key []byte) {
	s.stats.Expired++
	changes, wrote := s.effects.changes, s.effects.wrote
	s.propagate(toAll, db, deleteCommand(s.cfg.LazyFreeExpire), key)
	// Do not count the expiry as a data change, because any server would delete this key.
	s.effects.changes, s.effects.wrote = changes, wrote
	s.touchExpired(db, key)
	s.Notify(command.Expired, "expired", key, db)
	s.flushEffects() // no-op while a command is running
}

// touchExpired is like Touch, for an expired key that is about to be deleted.
func (s *Server) touchExpired(db int, key []byte) {
	if s.indexes.On() {
		s.indexes.Touch(db, key)
	}
	if s.tracker.Clients() > 0 {
		s.tracker.Changed(key, nil)
	}
	s.keyWaits.SignalDeleted(db, key)
	s.watches.Expiring(db, key)
}

var delName, unlinkName = []byte("DEL"), []byte("UNLINK")

// deleteCommand returns the name of the command that propagates a deletion.
func deleteCommand(lazy bool) []byte {
	if lazy {
		return unlinkName
	}
	return delName
}

// maxMemoryChanged starts eviction if maxmemory was set below the current usage.
func (s *Server) maxMemoryChanged() error {
	if s.cfg.MaxMemory > 0 && s.memoryOver() > 0 {
		s.log.Warn().Uint64("maxmemory", s.cfg.MaxMemory).Int64("used", s.usedMemory()).
			Msg("The new maxmemory is below current usage: keys will be evicted or writes rejected, depending on maxmemory-policy")
		s.evictor.Schedule()
	}
	return nil
}
