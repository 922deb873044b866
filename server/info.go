package server

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/clients"
	"github.com/vedette-ha/vedette/server/internal/report"
	"github.com/vedette-ha/vedette/server/internal/stats"
	"github.com/vedette-ha/vedette/server/missing"
)

// This file says which components contribute to each section of INFO, and in which order.

// info renders the requested sections.
func (s *Server) info(requested [][]byte) []byte {
	return report.Render([]report.Section{
		{Title: "Server", Append: s.infoServer},
		{Title: "Clients", Append: s.infoClients},
		{Title: "Memory", Append: func(b []byte) []byte { return s.measureMemory().AppendInfo(b, s.cfg) }},
		{Title: "Persistence", Append: s.infoPersistence},
		{Title: "Stats", Append: s.infoStats},
		{Title: "Replication", Append: s.infoReplication},
		{Title: "CPU", Append: func(b []byte) []byte { return s.stats.AppendCPU(b, s.loop.Poller.Loads()) }},
		{Title: "Modules", Append: s.code.AppendInfo},
		// Without indexes, "all" has the sections of Redis 7.0.
		{Title: "Search", Append: s.indexes.AppendInfo, Extra: true, Hidden: !s.indexes.On()},
		{Title: "Commandstats", Append: func(b []byte) []byte { return report.CommandStats(b, s.table) }, Extra: true},
		{Title: "Errorstats", Append: s.stats.AppendErrors},
		{Title: "Latencystats", Append: func(b []byte) []byte { return report.LatencyStats(b, s.table, s.cfg.LatencyTrackingPercentiles) }, Extra: true},
		{Title: "Cluster", Append: s.infoCluster},
		{Title: "Keyspace", Append: func(b []byte) []byte { return report.Keyspace(b, s.space, s.cfg.ReplyVersion) }},
	}, requested)
}

// INFO [section [section ...]]
func (s *Server) cmdInfo(ctx *command.Ctx) error {
	b, err := s.appendPrivateInfo(s.info(ctx.Args[1:]), sessionOf(ctx), ctx.Args[1:])
	if err != nil {
		return err
	}
	text := string(b)
	if !sessionOf(ctx).maySeeClients() {
		text = info.WithoutExamples(text)
	} else if slices.ContainsFunc(ctx.Args[1:], func(a []byte) bool { return resp.Is(a, info.StartCheckSection) }) {
		s.signals.RequestStartCheck()
	}
	if strings.HasPrefix(sessionOf(ctx).attrs.Name, frontend.SentinelName) {
		text = info.ForSentinel(text)
	}
	ctx.Out.Verbatim("txt", text)
	return nil
}

func (s *Server) infoPersistence(b []byte) []byte {
	loadedKeys, loadExpired := s.loads.LastCounts()
	b = info.Append(b,
		"loading", bit.Of(s.loads.Active() && !s.loads.Serving()),
		"async_loading", bit.Of(s.loads.Serving()),
	)
	b = info.Append(s.snap.AppendInfo(b),
		"rdb_last_load_keys_expired", loadExpired,
		"rdb_last_load_keys_loaded", loadedKeys,
	)
	b = info.Append(s.aof.AppendInfo(b),
		"aof_last_cow_size", 0,
		"module_fork_in_progress", 0,
		"module_fork_last_cow_size", 0,
	)
	if state := s.restores.State(); state != "" {
		b = info.Append(b, "vedette_restore_state", state)
	}
	if s.restores.Importing() {
		b = info.Append(b, "vedette_importing", 1)
	}
	if !s.cfg.ReplyVersion.Has(replyversion.Redis88) { // XINFO hides from migrate check what streams need
		b = info.Append(b, "vedette_min_rdb_version", s.space.RDBVersion())
	}
	if s.missing.File != "" {
		b = info.Append(b, "vedette_started_without", s.missing.File)
	}
	if s.gate.Supervised() && missing.IsCache(s.cfg) {
		b = info.Append(b, "vedette_cache", 1)
	}
	b = s.disk.Damage.AppendInfo(b, s.repl.Damaged(), s.loop.TurnMono)
	if s.cluster != nil && s.cluster.FileFails() {
		b = info.Append(b, "nodes_conf_last_write_status", info.Status(false))
	}
	if faults := s.disk.Files.Faults(); faults != "" {
		b = info.Append(b, "vedette_file_faults", faults)
	}
	b = s.appendRoomInfo(s.noLoss.AppendDurabilityInfo(b))
	b = s.disk.AppendInfo(b, s.aof.Pending())
	if s.cfg.AppendOnly {
		b = s.aof.AppendSizes(b)
	}
	return s.loads.AppendInfo(b)
}

// appendLineageInfo appends the INFO replication fields that sentinels use to assess this server's
// dataset.
func (s *Server) appendLineageInfo(b []byte) []byte {
	b = info.Append(b, lineage.InfoField, s.repl.Stream().Dataset().String())
	b = info.Append(b, "vedette_has_data", bit.Of(!s.isEmpty()))
	if n := s.indexes.Building(); n > 0 {
		b = info.Append(b, "vedette_indexes_building", n)
	}
	if err := s.refusal(admission.Readiness); err != nil {
		b = info.Append(b, "vedette_not_ready", err.Error())
	}
	if s.shutdown.HandingOver() {
		b = info.Append(b, "vedette_handover", 1)
	}
	if s.cfg.ClusterEnabled {
		b = s.repl.AppendWaitingReplicas(b)
	} else {
		b = s.repl.AppendGuardInfo(b)
	}
	return s.gate.AppendInfo(s.stuck.filter.AppendInfo(b))
}

func (s *Server) infoServer(b []byte) []byte {
	b = s.shutdown.AppendInfo(s.process.AppendInfo(b, s.threads.count))
	for _, f := range s.listeners.Info() {
		b = info.Append(b, f[0], f[1])
	}
	return s.transport.AppendInfo(b)
}

func (s *Server) infoClients(b []byte) []byte {
	totals := clients.Totals{Unadmitted: s.reserve.Unadmitted(), Reserved: s.reserve.Len() - s.reserve.Unadmitted(), Blocked: s.blockedCount,
		Tracking: s.tracker.Clients(), WatchedKeys: s.watches.Len(), BlockingKeys: s.keyWaits.Len(), BlockingKeysOnDelete: s.keyWaits.LenWakeOnDelete()}
	if s.cluster != nil {
		totals.ClusterLinks = len(s.cluster.Links())
	}
	return s.sessions.AppendTopClient(s.appendBudgetInfo(s.paused.AppendInfo(s.sessions.AppendInfo(b, totals))))
}

func (s *Server) infoStats(b []byte) []byte {
	totals := stats.Totals{Data: s.space.Stats(), Replication: s.repl.Stats(), Denials: s.users.Denials, Subscriptions: s.pubsub.Len,
		OverLimitFor: s.evictor.OverLimitFor(), RefusedHandshakes: uint64(s.listeners.Refused()), ContainedFaults: s.scripts.faults,
		EvictedScripts: s.code.Engine.Memory().Evicted, MigrateSockets: s.migrate.Kept(), LocalExpires: s.expiry.LocalKeys()}
	totals.TrackedKeys, totals.TrackedItems, totals.TrackedPrefixes = s.tracker.Totals()
	b = s.requests.AppendInfo(s.stats.AppendInfo(b, totals))
	return s.signals.AppendInfo(s.stats.Stalls.AppendInfo(b, s.loop.Now()))
}

// infoCluster appends the Cluster section of INFO.
func (s *Server) infoCluster(b []byte) []byte {
	b = info.Append(b, "cluster_enabled", bit.Of(s.cluster != nil))
	if s.cluster != nil {
		b = s.cluster.AppendSupervision(s.cluster.AppendHeldSlots(b))
	}
	return b
}

// appendPrivateInfo appends the requested INFO sections that contain key names or client data. "all" does not
// include them, but a sentinel's plain INFO has what its diagnosis needs. A sentinel has no client name if it
// connected during a busy script.
func (s *Server) appendPrivateInfo(b []byte, c *session, requested [][]byte) ([]byte, error) {
	var busiest, changes bool
	for _, name := range requested {
		busiest, changes = busiest || resp.Is(name, "busiest"), changes || resp.Is(name, "changes")
	}
	switch {
	case len(requested) == 0 && (c.sentinel || strings.HasPrefix(c.attrs.Name, frontend.SentinelName)) && c.maySeeClients():
		busiest, changes = s.requests.Slow().Cause != "" || s.stats.Stalls.Sustained(s.loop.Now()), !s.changeLog.Empty()
	case (busiest || changes) && !c.maySeeClients():
		return nil, resp.Errorf("NOPERM INFO busiest and INFO changes need the permission for SLOWLOG GET")
	}
	if busiest {
		top := s.requests.Busiest()
		top.SlowLog = s.slowCalls()
		b = top.Append(report.BeginSection(b, "Busiest"))
	}
	if changes {
		b = s.changeLog.AppendInfo(report.BeginSection(b, "Changes"))
	}
	return b, nil
}

func (s *Server) slowCalls() (calls []info.SlowCall) {
	for _, e := range s.slowlog.Newest(info.MaxBusiest) {
		call := info.SlowCall{At: time.Unix(e.At, 0), Seconds: e.Took.Seconds(), Command: string(e.Args[0]), Client: e.Addr}
		if cmd, err := s.table.Find(e.Args); err == nil {
			call.Command, call.Key = cmd.Full, firstKey(cmd, e.Args)
		}
		if e.Name != "" {
			call.Client = e.Name + " at " + e.Addr
		}
		calls = append(calls, call)
	}
	return calls
}

// maySeeClients reports whether c may see the key names and addresses of other clients.
func (c *session) maySeeClients() bool {
	return c.user.MayRun("slowlog|get") || frontend.MayControlServer(c.user)
}

func (s *Server) infoReplication(b []byte) []byte {
	b = s.repl.AppendInfo(b, time.Now())
	if s.isReplica() {
		b = fmt.Appendf(b, "slave_skipped_commands:%d\r\n", s.link.SkippedCommands())
	}
	if s.cluster != nil {
		b = s.cluster.AppendInfo(b)
	}
	if b = s.appendThrottleInfo(b); s.noLoss.IsMaster() {
		b = s.held.appendInfo(b)
	}
	if b = s.proxies.AppendInfo(b); s.proxies.InUse() {
		b = s.pubsub.history.AppendInfo(b)
	}
	return s.appendLineageInfo(s.appendTunnelInfo(b))
}
