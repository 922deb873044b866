package stats

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Totals are the values of INFO stats that other components own.
type Totals struct {
	Data                                         keyspace.Stats
	Replication                                  replication.Stats
	Denials                                      func(acl.Reason) int64
	Subscriptions                                func(frontend.Topic) int
	OverLimitFor                                 time.Duration // since memory usage last exceeded maxmemory; 0 if it does not
	RefusedHandshakes, ContainedFaults           uint64
	EvictedScripts, MigrateSockets, LocalExpires int
	TrackedKeys, TrackedItems, TrackedPrefixes   int
}

// AppendInfo appends INFO stats.
func (t *Counters) AppendInfo(b []byte, o Totals) []byte {
	r := o.Replication
	relocated := o.Data.Relocated - t.relocatedBefore
	kbps := func(v *rate) string { return fmt.Sprintf("%.2f", v.perSecond()/1024) }
	return info.Append(b,
		"total_connections_received", t.Connections,
		"total_commands_processed", t.Commands,
		"instantaneous_ops_per_sec", int64(t.ops.perSecond()),
		"instantaneous_client_ops_per_sec", int64(t.clientOps.perSecond()),
		"total_net_input_bytes", t.NetIn,
		"total_net_output_bytes", t.NetOut,
		"total_net_repl_input_bytes", t.NetReplIn,
		"total_net_repl_output_bytes", t.NetReplOut,
		"instantaneous_input_kbps", kbps(&t.in),
		"instantaneous_output_kbps", kbps(&t.out),
		"instantaneous_input_repl_kbps", kbps(&t.replIn),
		"instantaneous_output_repl_kbps", kbps(&t.replOut),
		"rejected_connections", t.RejectedConns,
		"refused_tls_handshakes", o.RefusedHandshakes,
		"sync_full", r.FullSyncs,
		"sync_partial_ok", r.PartialOK,
		"sync_partial_err", r.PartialFailed,
		"expired_subkeys", o.Data.ExpiredParts-t.expiredPartsBefore,
		"expired_keys", t.Expired,
		"expired_stale_perc", fmt.Sprintf("%.2f", t.ExpiredStalePerc),
		"expired_time_cap_reached_count", t.ExpireCapReached,
		"expire_cycle_cpu_milliseconds", t.ExpireCycleUsec/1000,
		"evicted_keys", t.Evicted,
		"evicted_clients", t.Disconnections[disconnect.Evicted],
		"evicted_scripts", o.EvictedScripts-t.evictedScriptsBefore,
		"total_eviction_exceeded_time", (t.EvictionExceeded + o.OverLimitFor).Milliseconds(),
		"current_eviction_exceeded_time", o.OverLimitFor.Milliseconds(),
		"keyspace_hits", t.Lookups.Hits,
		"keyspace_misses", t.Lookups.Misses,
		"pubsub_channels", o.Subscriptions(frontend.Channels),
		"pubsub_patterns", o.Subscriptions(frontend.Patterns),
		"pubsubshard_channels", o.Subscriptions(frontend.Shards),
		"latest_fork_usec", 0,
		"total_forks", 0,
		"migrate_cached_sockets", o.MigrateSockets,
		"slave_expires_tracked_keys", o.LocalExpires,
		"active_defrag_hits", relocated,
		"active_defrag_misses", 0,
		"active_defrag_key_hits", relocated,
		"active_defrag_key_misses", 0,
		"total_active_defrag_time", 0,
		"current_active_defrag_time", 0,
		"tracking_total_keys", o.TrackedKeys,
		"tracking_total_items", o.TrackedItems,
		"tracking_total_prefixes", o.TrackedPrefixes,
		"unexpected_error_replies", t.UnexpectedErrors,
		"total_error_replies", t.errors,
		"contained_faults", o.ContainedFaults,
		"dump_payload_sanitizations", 0,
		"total_reads_processed", t.Reads,
		"total_writes_processed", t.Writes,
		"io_threaded_reads_processed", t.ThreadedReads,
		"io_threaded_writes_processed", t.ThreadedWrites,
		"client_query_buffer_limit_disconnections", t.Disconnections[disconnect.QueryLimit],
		"client_output_buffer_limit_disconnections", t.Disconnections[disconnect.HardLimit]+t.Disconnections[disconnect.SoftLimit]+uint64(r.Overruns),
		"client_disconnections", t.Disconnections.String(),
		"reply_buffer_shrinks", t.ReplyShrinks,
		"reply_buffer_expands", t.ReplyExpands,
		"eventloop_cycles", t.Iterations,
		"eventloop_duration_sum", t.LoopTime.Microseconds(),
		"eventloop_duration_cmd_sum", t.CommandTime.Microseconds(),
		"instantaneous_eventloop_cycles_per_sec", int64(t.iterationRate.perSecond()),
		"instantaneous_eventloop_duration_usec", t.iterationUsec(),
		"acl_access_denied_auth", o.Denials(acl.DeniedAuth),
		"acl_access_denied_auth_from", t.refusedAddr(),
		"acl_access_denied_cmd", o.Denials(acl.DeniedCommand),
		"acl_access_denied_key", o.Denials(acl.DeniedKey),
		"acl_access_denied_channel", o.Denials(acl.DeniedChannel),
		"acl_access_denied_tls_cert", o.Denials(acl.DeniedCertificate),
		"acl_access_denied_db", o.Denials(acl.DeniedDatabase),
	)
}

// AppendErrors appends INFO errorstats.
func (t *Counters) AppendErrors(b []byte) []byte {
	for _, prefix := range slices.Sorted(maps.Keys(t.errorKinds)) {
		b = fmt.Appendf(b, "errorstat_%s:count=%d\r\n", prefix, t.errorKinds[prefix])
	}
	return b
}
