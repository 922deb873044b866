package server

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/host"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/startup"
)

// infoSection is one section of INFO. Sections marked extra appear only when requested by name, or with
// "all" or "everything".
type infoSection struct {
	name, title string
	extra       bool
	write       func(s *Server, b []byte) []byte
}

func infoSections() []infoSection {
	return []infoSection{
		{"server", "Server", false, (*Server).infoServer},
		{"clients", "Clients", false, func(s *Server, b []byte) []byte { return s.appendTopClient(s.infoClients(b)) }},
		{"memory", "Memory", false, (*Server).infoMemory},
		{"persistence", "Persistence", false, (*Server).infoPersistence},
		{"stats", "Stats", false, func(s *Server, b []byte) []byte { return s.signals.AppendInfo(s.infoStats(b)) }},
		{"replication", "Replication", false, (*Server).infoReplication},
		{"cpu", "CPU", false, (*Server).infoCPU},
		{"modules", "Modules", false, func(s *Server, b []byte) []byte { return s.code.AppendInfo(b) }},
		{"search", "Search", true, func(s *Server, b []byte) []byte { return s.indexes.AppendInfo(b) }},
		{"commandstats", "Commandstats", true, (*Server).infoCommandStats},
		{"errorstats", "Errorstats", false, (*Server).infoErrorStats},
		{"latencystats", "Latencystats", true, (*Server).infoLatencyStats},
		{"cluster", "Cluster", false, (*Server).infoCluster},
		{"keyspace", "Keyspace", false, (*Server).infoKeyspace},
	}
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

// info renders the requested INFO sections, or the default ones if none are given.
func (s *Server) info(requested [][]byte) []byte {
	want := make(map[string]bool)
	for _, a := range requested {
		want[strings.ToLower(string(a))] = true
	}
	var b []byte
	for _, sec := range infoSections() {
		defaults := len(want) == 0 || want["default"]
		// Without indexes, "all" has the sections of Redis 7.0.
		all := (want["everything"] || want["all"]) && (sec.name != "search" || s.indexes.On())
		if !want[sec.name] && !all && (!defaults || sec.extra) {
			continue
		}
		b = sec.write(s, beginSection(b, sec.title))
	}
	return b
}

func beginSection(b []byte, title string) []byte {
	if len(b) > 0 {
		b = append(b, "\r\n"...)
	}
	return append(b, "# "+title+"\r\n"...)
}

func (s *Server) infoServer(b []byte) []byte {
	up := int64(s.loop.Mono() / time.Second)
	b = info.Append(b,
		"redis_version", Version,
		"vedette_version", s.build,
		"redis_git_sha1", "00000000",
		"redis_git_dirty", 0,
		"redis_build_id", "0000000000000000",
		"redis_mode", s.mode(),
		"os", s.os,
		"arch_bits", 32<<(^uint(0)>>63),
		"monotonic_clock", "POSIX clock_gettime",
		"multiplexing_api", "epoll",
		"atomicvar_api", "go-atomic",
		"gcc_version", "0.0.0",
		"go_version", strings.TrimPrefix(runtime.Version(), "go"),
		"process_id", os.Getpid(),
		"process_supervised", supervisedNames[s.cfg.Supervised],
		"run_id", s.runID,
		"tcp_port", s.cfg.Port,
		"server_time_usec", time.Now().UnixMicro(),
		"uptime_in_seconds", up,
		"uptime_in_days", up/(24*3600),
		"hz", s.cfg.Hz,
		"configured_hz", s.cfg.Hz,
		"lru_clock", uint32(s.loop.TurnWall/1000)&(1<<24-1),
		"executable", s.exe,
		"config_file", s.cfg.File(),
		"io_threads_active", bit.Of(s.threads > 0),
		"availability_zone", s.cfg.AvailabilityZone,
		"vedette_host", host.Name(),
		"vedette_host_id", host.ID(),
	)
	b = s.shutdown.AppendInfo(b)
	for _, f := range s.listeners.Info() {
		b = info.Append(b, f[0], f[1])
	}
	if id := s.identity.Load(); id != nil && startup.UsesTLS(s.cfg) {
		b = info.Append(b, "tls_certificate_expires", id.Expires().Unix())
	}
	return b
}

// supervisedNames maps [config.Supervised] to its INFO value.
var supervisedNames = [...]string{config.SupervisedNo: "no", config.SupervisedUpstart: "upstart",
	config.SupervisedSystemd: "systemd", config.SupervisedAuto: "no"}

func (s *Server) infoClients(b []byte) []byte {
	var watching, subscribed, connected, timed, sentinels int
	for _, c := range s.sessions.All() {
		if c.class == classReplica {
			continue
		}
		connected++
		if strings.HasPrefix(c.attrs.Name, frontend.SentinelName) {
			sentinels++
		}
		s.recent.record(c, s.loop.TurnWall)
		if c.awaitsReply() && c.blocked.timer != nil {
			timed++
		}
		if len(c.watches) > 0 {
			watching++
		}
		if c.class == classPubSub {
			subscribed++
		}
	}
	watchedKeys := 0
	for _, w := range s.watched {
		watchedKeys += len(w)
	}
	links := 0
	if s.cluster != nil {
		links = len(s.cluster.Links())
	}
	maxIn, maxOut := s.recent.peak(s.loop.TurnWall)
	b = info.Append(b,
		"connected_clients", connected-s.reserve.Unadmitted(),
		"cluster_connections", links,
		"sentinel_connections", sentinels,
		"maxclients", s.cfg.MaxClients,
		"reserved_connections", s.reserve.Len()-s.reserve.Unadmitted(),
		"client_recent_max_input_buffer", maxIn,
		"client_recent_max_output_buffer", maxOut,
		"blocked_clients", s.blockedCount,
		"tracking_clients", s.caches.sessions,
		"pubsub_clients", subscribed,
		"watching_clients", watching,
		"clients_in_timeout_table", timed,
		"total_watched_keys", watchedKeys,
		"total_blocking_keys", s.keyWaits.Len(),
		"total_blocking_keys_on_nokey", s.keyWaits.LenWakeOnDelete(),
	)
	return s.paused.AppendInfo(b)
}

func (s *Server) infoStats(b []byte) []byte {
	t, r := &s.stats, s.repl.Stats()
	exceedsNow, exceeded := s.memoryExceeded()
	relocated := s.space.Stats().Relocated - t.relocatedBefore
	kbps := func(v *rate) string { return fmt.Sprintf("%.2f", v.perSecond()/1024) }
	b = info.Append(b,
		"total_connections_received", t.connections,
		"total_commands_processed", t.commands,
		"instantaneous_ops_per_sec", int64(t.ops.perSecond()),
		"instantaneous_client_ops_per_sec", int64(t.clientOps.perSecond()),
		"total_net_input_bytes", t.netIn,
		"total_net_output_bytes", t.netOut,
		"total_net_repl_input_bytes", t.netReplIn,
		"total_net_repl_output_bytes", t.netReplOut,
		"instantaneous_input_kbps", kbps(&t.in),
		"instantaneous_output_kbps", kbps(&t.out),
		"instantaneous_input_repl_kbps", kbps(&t.replIn),
		"instantaneous_output_repl_kbps", kbps(&t.replOut),
		"rejected_connections", t.rejectedConns,
		"refused_tls_handshakes", s.listeners.Refused(),
		"sync_full", r.FullSyncs,
		"sync_partial_ok", r.PartialOK,
		"sync_partial_err", r.PartialFailed,
		"expired_subkeys", s.space.Stats().ExpiredParts-t.expiredPartsBefore,
		"expired_keys", t.expired,
		"expired_stale_perc", fmt.Sprintf("%.2f", t.expiredStalePerc),
		"expired_time_cap_reached_count", t.expireCapReached,
		"expire_cycle_cpu_milliseconds", t.expireCycleUsec/1000,
		"evicted_keys", t.evicted,
		"evicted_clients", t.disconnections[closeEvicted],
		"evicted_scripts", s.code.Engine.Memory().Evicted-t.evictedScriptsBefore,
		"total_eviction_exceeded_time", exceeded.Milliseconds(),
		"current_eviction_exceeded_time", exceedsNow.Milliseconds(),
		"keyspace_hits", s.lookups.Hits,
		"keyspace_misses", s.lookups.Misses,
		"pubsub_channels", s.pubsub.Len(frontend.Channels),
		"pubsub_patterns", s.pubsub.Len(frontend.Patterns),
		"pubsubshard_channels", s.pubsub.Len(frontend.Shards),
		"latest_fork_usec", 0,
		"total_forks", t.forks,
		"migrate_cached_sockets", s.migrate.Kept(),
		"slave_expires_tracked_keys", len(s.localExpires),
		"active_defrag_hits", relocated,
		"active_defrag_misses", 0,
		"active_defrag_key_hits", relocated,
		"active_defrag_key_misses", 0,
		"total_active_defrag_time", 0,
		"current_active_defrag_time", 0,
		"tracking_total_keys", s.caches.keys.Len(),
		"tracking_total_items", s.caches.keys.Held(),
		"tracking_total_prefixes", s.caches.prefixes.Len(),
		"unexpected_error_replies", t.unexpectedErrors,
		"total_error_replies", t.errors,
		"contained_faults", s.scripts.faults,
		"dump_payload_sanitizations", 0,
		"total_reads_processed", t.reads,
		"total_writes_processed", t.writes,
		"io_threaded_reads_processed", t.threadedReads,
		"io_threaded_writes_processed", t.threadedWrites,
		"client_query_buffer_limit_disconnections", t.disconnections[closeQueryLimit],
		"client_output_buffer_limit_disconnections", t.disconnections[closeHardLimit]+t.disconnections[closeSoftLimit]+uint64(r.Overruns),
		"client_disconnections", t.formatDisconnections(),
		"reply_buffer_shrinks", t.replyShrinks,
		"reply_buffer_expands", t.replyExpands,
		"eventloop_cycles", t.iterations,
		"eventloop_duration_sum", t.loopTime.Microseconds(),
		"eventloop_duration_cmd_sum", t.commandTime.Microseconds(),
		"instantaneous_eventloop_cycles_per_sec", int64(t.iterationRate.perSecond()),
		"instantaneous_eventloop_duration_usec", t.iterationUsec(),
		"acl_access_denied_auth", s.users.Denials(acl.DeniedAuth),
		"acl_access_denied_auth_from", t.refusedAddr(),
		"acl_access_denied_cmd", s.users.Denials(acl.DeniedCommand),
		"acl_access_denied_key", s.users.Denials(acl.DeniedKey),
		"acl_access_denied_channel", s.users.Denials(acl.DeniedChannel),
		"acl_access_denied_tls_cert", s.users.Denials(acl.DeniedCertificate),
		"acl_access_denied_db", s.users.Denials(acl.DeniedDatabase),
	)
	return t.stalls.AppendInfo(s.requests.AppendInfo(b), s.loop.Now())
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
	return s.appendLineageInfo(s.appendTunnelInfo(s.proxies.AppendInfo(b)))
}

func (s *Server) infoCommandStats(b []byte) []byte {
	s.table.Each(func(cmd *command.Command) {
		st := &cmd.Stats
		if st.Calls == 0 && st.Rejected == 0 && st.Failed == 0 {
			return
		}
		per := 0.0
		if st.Calls > 0 {
			per = float64(st.Usec) / float64(st.Calls)
		}
		b = fmt.Appendf(b, "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
			cmd.Full, st.Calls, st.Usec, per, st.Rejected, st.Failed)
	})
	return b
}

func (s *Server) infoErrorStats(b []byte) []byte {
	counts := s.stats.errorCounts()
	var kinds []string
	for k := range counts {
		kinds = append(kinds, k)
	}
	slices.Sort(kinds)
	for _, k := range kinds {
		b = fmt.Appendf(b, "errorstat_%s:count=%d\r\n", k, counts[k])
	}
	return b
}

func (s *Server) infoLatencyStats(b []byte) []byte {
	s.table.Each(func(cmd *command.Command) {
		if !cmd.Stats.Tracked() {
			return
		}
		b = fmt.Appendf(b, "latency_percentiles_usec_%s:", cmd.Full)
		for i, p := range s.cfg.LatencyTrackingPercentiles {
			if i > 0 {
				b = append(b, ',')
			}
			b = fmt.Appendf(b, "p%v=%.3f", p, float64(cmd.Stats.Percentile(p))/1000)
		}
		b = append(b, "\r\n"...)
	})
	return b
}

func (s *Server) infoKeyspace(b []byte) []byte {
	for i := range s.space.Databases() {
		if db := s.space.DB(i); db.Len() > 0 {
			b = fmt.Appendf(b, "db%d:keys=%d,expires=%d,avg_ttl=%d,subexpiry=%d\r\n",
				i, db.Len(), db.Volatile(), db.AvgTTL(), db.Perishing())
		}
	}
	return b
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
	if s.missing.File != "" {
		b = info.Append(b, "vedette_started_without", s.missing.File)
	}
	if s.cluster != nil && s.cluster.FileFails() {
		b = info.Append(b, "nodes_conf_last_write_status", info.Status(false))
	}
	if faults := s.disk.Files.Faults(); faults != "" {
		b = info.Append(b, "vedette_file_faults", faults)
	}
	b = s.noLoss.AppendDurabilityInfo(b)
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
	return s.gate.AppendInfo(b)
}
