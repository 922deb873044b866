package server

import (
	"runtime"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/traffic"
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

// maintenanceBudget limits the time one cron run spends on table resizing and compaction. It is too short for
// clients to notice, but lets an idle server finish the work.
const maintenanceBudget = time.Millisecond

// cron runs hz times a second.
func (s *Server) cron() {
	if s.debug.cronPaused {
		return
	}
	if s.isReplica() || !s.proxies.Resubscribing() { // returning subscribers would miss the notifications
		s.expiry.Run(s.cronPeriod())
	}
	s.space.Maintain(s.loop.Within(maintenanceBudget))
	s.sessions.Sweep((*session).checkLimits)
	s.expireReserve()
	s.proxies.Sweep()
	s.pubsub.history.Cron()
	s.tracker.Limit()
	s.stats.SampleRates(s.loop.TurnWall, s.loop.Poller.Loads())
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
	s.collector.TidyWhenQuiet(s.stats.Commands)
	s.refreshSecrets()
	s.enforceAuthTimeout()
	s.tendClientLimits()
	s.snap.UpdateWatch()
	s.disk.Poll()
	s.flushEffects()
}

// checkLimits enforces the idle timeout and the soft output limit. It runs about once a second.
func (c *session) checkLimits() {
	s := c.srv
	limit := int64(s.cfg.Timeout) * 1000
	inUse := c.class != classNormal || c.isTunnel() || c.monitor || c.isBlocked() || c.turn.queued || c.awaitsFullSync || c.waitsForRoom()
	if limit > 0 && !inUse && s.loop.TurnWall-c.lastActive > limit {
		c.close(disconnect.Idle)
		return
	}
	c.checkOutputLimit()
	c.reviewWait()
	s.fitReplyBuffer(c)
}
