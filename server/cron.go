package server

import (
	"runtime"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/traffic"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// startCron schedules the periodic tasks.
func (s *Server) startCron() {
	s.loop.Every(s.cronPeriod, s.cron)
	s.loop.Every(func() time.Duration { return time.Second }, s.everySecond)
	s.loop.Every(func() time.Duration { return traffic.Period }, s.rotateTraffic)
}

// cronPeriod is 1/hz of a second.
func (s *Server) cronPeriod() time.Duration {
	return time.Second / time.Duration(min(max(s.cfg.Hz, 1), 500))
}

const (
	// maintenanceBudget limits the time one cron run spends on table resizing and compaction, and on a
	// writable replica's local expiries. It is too short for clients to notice, but lets an idle server
	// finish the work.
	maintenanceBudget = time.Millisecond
	// Each cron run checks 1/cronSessionsDivisor of the sessions, and at least minCronSessions.
	cronSessionsDivisor = 10
	minCronSessions     = 5
	// expireSharePercent is the percentage of time the expire cycle may use at active-expire-effort 1.
	// Each further level adds 2.
	expireSharePercent = 25
)

// cron runs hz times a second.
func (s *Server) cron() {
	if s.debug.cronPaused {
		return
	}
	s.expireCycle()
	s.space.Maintain(s.loop.Within(maintenanceBudget))
	s.sessionsCron()
	s.expireReserve()
	s.proxies.Sweep()
	s.limitTrackingTable()
	s.sampleRates()
	if s.allows(admission.Snapshot) {
		s.snap.Cron(func() bool { return s.cluster != nil && s.cluster.TakeResave() })
	}
	s.updateAOFMarker(false)
	s.aof.Cron()
	if s.disk.FaultsChanged() && (s.repl.Keeping() || s.repl.Monitored()) {
		s.notifySentinels(lineage.NoteFiles) // they then read INFO
	}
	s.loads.LogProgress()
	s.watchLargeBuffers()
	s.loop.Poller.HoldProcessor(runtime.GOMAXPROCS(0) > 1 && !s.snap.Active() && !s.loads.Active()) // those keep other goroutines busy
	s.collector.Tune(s.footprint(), s.cfg.MaxMemory)
	s.flushEffects()
}

func (s *Server) everySecond() {
	if s.debug.cronPaused {
		return
	}
	s.sampleMemory()
	s.spareOut.Trim()
	s.collector.TidyWhenQuiet(s.stats.commands)
	s.refreshSecrets()
	s.enforceAuthTimeout()
	s.snap.UpdateWatch()
	s.disk.Poll()
	s.flushEffects()
}

// sampleRates samples the counters behind the instantaneous_* fields of INFO.
func (s *Server) sampleRates() {
	now, t := s.loop.TurnWall, &s.stats
	t.ops.sample(now, t.commands)
	t.clientOps.sample(now, t.commands-t.internalCommands)
	t.in.sample(now, t.netIn)
	t.out.sample(now, t.netOut)
	t.replIn.sample(now, t.netReplIn)
	t.replOut.sample(now, t.netReplOut)
	t.iterationRate.sample(now, t.iterations)
	t.loopTimeRate.sample(now, uint64(t.loopTime.Microseconds()))
	loads := s.loop.Poller.Loads()
	if len(loads) != len(t.threadRates) {
		t.threadRates = make([]rate, len(loads))
	}
	for i, l := range loads {
		t.threadRates[i].sample(now, uint64(l.Worked.Microseconds()))
	}
}

// sessionsCron enforces the idle timeout and soft output limits on a subset of the sessions, covering
// all of them in about a second.
func (s *Server) sessionsCron() {
	n := min(max(s.sessions.Len()/cronSessionsDivisor, minCronSessions), s.sessions.Len())
	for range n {
		if s.sessions.Len() == 0 {
			return
		}
		var c *session
		s.cronCursor, c = s.sessions.After(s.cronCursor)
		if !s.closeIfIdle(c) {
			c.checkOutputLimit()
			s.fitReplyBuffer(c)
			s.recent.record(c, s.loop.TurnWall)
		}
	}
}

// closeIfIdle closes c if it has exceeded the idle timeout, and reports whether it did.
func (s *Server) closeIfIdle(c *session) bool {
	limit := int64(s.cfg.Timeout) * 1000
	if limit == 0 || c.class != classNormal || c.isTunnel() || c.monitor || c.isBlocked() || c.turn.queued || c.awaitsFullSync || s.loop.TurnWall-c.lastActive <= limit {
		return false
	}
	c.close(closeIdle)
	return true
}

// expireCycle runs active expiration, if the server's role and state allow it.
func (s *Server) expireCycle() {
	if s.activeExpire && len(s.localExpires) > 0 && s.allows(admission.LocalExpiry) {
		s.expireLocal(s.loop.Within(maintenanceBudget))
	}
	if !s.activeExpire || s.space.ExpirePolicy() != keyspace.ExpireDelete || s.proxies.Resubscribing() {
		return
	}
	start := s.loop.Mono()
	share := time.Duration(expireSharePercent + 2*(s.cfg.ActiveExpireEffort-1))
	more := s.loop.Within(s.cronPeriod() * share / 100)
	r := s.space.ActiveExpire(s.cfg.ActiveExpireEffort, more)
	s.expireFields(more)
	took := s.loop.Mono() - start
	s.stats.expireCycleUsec += uint64(took.Microseconds())
	s.recordLatency("expire-cycle", took)
	if r.TimeUp {
		s.stats.expireCapReached++
	}
	current := 0.0
	if r.Sampled > 0 {
		current = float64(r.Expired) / float64(r.Sampled)
	}
	s.stats.expiredStalePerc = current*5 + s.stats.expiredStalePerc*0.95
}

const (
	// fieldSampleSize is the number of hashes with field TTLs sampled per round. fieldScanLimit is the
	// number of fields examined per hash.
	fieldSampleSize = 20
	fieldScanLimit  = 1000
	// fieldStalePercent is the tolerated percentage of hashes with expired fields.
	fieldStalePercent = 10
)

// expireFields actively expires hash fields. It keeps sampling each database while more than
// fieldStalePercent of the sampled hashes are stale.
func (s *Server) expireFields(more func() bool) {
	for i := range s.space.Databases() {
		db := s.space.DB(i)
		for db.Perishing() > 0 {
			listed := db.Perishing()
			due, sampled := db.Perished(nil, fieldSampleSize)
			// Also count the obsolete entries that Perished just dropped from the field TTL index,
			// because they dilute the sample.
			stale := len(due) + listed - db.Perishing()
			for _, key := range due {
				command.ReapHash(s, db, key, s.space.Now(), fieldScanLimit)
				s.flushEffects()
				if !more() {
					return
				}
			}
			if stale*100 <= sampled*fieldStalePercent || !more() {
				break
			}
		}
	}
}
