package metrics

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/web"
)

const prefix = "vedette_server_"

// fieldMetric is a metric derived from one INFO field.
type fieldMetric struct {
	metric web.Metric
	parse  func(text string) (value float64, ok bool)
}

// table returns the metrics, keyed by INFO field.
func table() map[string][]fieldMetric {
	rows := map[string][]fieldMetric{}
	put := func(field string, m web.Metric, read func(string) (float64, bool)) {
		rows[field] = append(rows[field], fieldMetric{m, read})
	}
	gauge := func(field, name, help string) { put(field, web.Gauge(prefix+name, help), parseFloat) }
	counter := func(field, name, help string) { put(field, web.Counter(prefix+name, help), parseFloat) }

	gauge("uptime_in_seconds", "uptime_seconds", "Time since the server started.")
	gauge("connected_clients", "clients", "Connected clients, excluding replicas.")
	gauge("maxclients", "clients_max", "Maximum number of clients (maxclients).")
	gauge("blocked_clients", "clients_blocked", "Clients blocked in a command such as BLPOP.")
	gauge("tracking_clients", "clients_tracking", "Clients with CLIENT TRACKING enabled.")
	counter("total_connections_received", "connections_total", "Accepted connections.")
	counter("rejected_connections", "connections_rejected_total", "Connections rejected because of maxclients.")
	counter("refused_tls_handshakes", "tls_handshakes_refused_total", "Connections to the TLS port whose handshake failed.")
	counter("total_net_input_bytes", "network_input_bytes_total", "Bytes received from clients.")
	counter("total_net_output_bytes", "network_output_bytes_total", "Bytes sent to clients.")
	counter("total_net_repl_input_bytes", "replication_input_bytes_total", "Bytes received from the master.")
	counter("total_net_repl_output_bytes", "replication_output_bytes_total", "Bytes sent to replicas.")

	gauge("used_memory", "memory_used_bytes", "Memory that counts toward maxmemory: data, buffers and replication backlog.")
	gauge("used_memory_dataset", "memory_dataset_bytes", "Memory used by keys and values.")
	gauge("used_memory_rss", "memory_resident_bytes", "Resident set size (RSS) of the process.")
	gauge("used_memory_peak", "memory_used_peak_bytes", "The highest memory_used_bytes since the server started.")
	gauge("maxmemory", "memory_max_bytes", "The maxmemory setting; 0 means no limit.")
	gauge("mem_clients_normal", "memory_clients_bytes", "Memory used by client buffers.")
	gauge("mem_total_replication_buffers", "memory_replication_bytes", "Memory used by the replication backlog and data not yet sent to replicas.")
	counter("evicted_keys", "keys_evicted_total", "Keys evicted because of maxmemory.")
	counter("expired_keys", "keys_expired_total", "Keys deleted because their TTL expired.")
	counter("keyspace_hits", "key_hits_total", "Successful key lookups.")
	counter("keyspace_misses", "key_misses_total", "Lookups of keys that did not exist.")

	gauge("loading", "loading", "1 while the dataset is loading at startup.")
	gauge("rdb_changes_since_last_save", "rdb_changes_since_save", "Changes since the last snapshot.")
	gauge("rdb_bgsave_in_progress", "rdb_save_in_progress", "1 while a snapshot is being written.")
	gauge("rdb_last_save_time", "rdb_last_save_timestamp_seconds", "Unix time of the last successful snapshot.")
	put("rdb_last_bgsave_status", web.Gauge(prefix+"rdb_last_save_ok", "1 if the last snapshot succeeded."), parseOK)
	put("rdb_last_bgsave_time_sec", web.Gauge(prefix+"rdb_last_save_duration_seconds", "How long the last snapshot took."), parseNonNegative)
	gauge("aof_enabled", "aof_enabled", "1 if the AOF is enabled.")
	gauge("aof_rewrite_in_progress", "aof_rewrite_in_progress", "1 while an AOF rewrite is in progress.")
	put("aof_last_bgrewrite_status", web.Gauge(prefix+"aof_last_rewrite_ok", "1 if the last AOF rewrite succeeded."), parseOK)
	put("aof_last_write_status", web.Gauge(prefix+"aof_last_write_ok", "1 if the append-only file can be written."), parseOK)
	gauge("aof_current_size", "aof_size_bytes", "Size of the append-only file.")
	counter("aof_delayed_fsync", "aof_delayed_fsync_total", "AOF fsyncs that delayed writes.")

	gauge("connected_slaves", "replicas", "Connected replicas.")
	gauge("master_repl_offset", "replication_offset_bytes", "Current replication offset.")
	gauge("vedette_retained_bytes", "replication_retained_bytes", "Replication stream retained beyond the backlog for absent replicas and backup streams.")
	put("master_link_status", web.Gauge(prefix+"master_link_up", "1 if this replica is connected to its master."),
		func(text string) (float64, bool) { return float64(bit.Of(text == "up")), true })
	put("master_last_io_seconds_ago", web.Gauge(prefix+"master_last_io_seconds", "Time since data was last received from the master."), parseNonNegative)
	gauge("master_sync_in_progress", "master_sync_in_progress", "1 while this replica is receiving a full sync.")
	put("master_link_down_since_seconds", web.Gauge(prefix+"master_link_down_seconds", "Time since the link to the master went down."), parseNonNegative)
	counter("repl_throttled_writes", "throttled_writes_total", "Writes that waited for a lagging replica (repl-flow-control), for disk space or for a search index.")
	counter("sync_full", "full_synchronizations_total", "Full syncs served to replicas.")
	counter("sync_partial_ok", "partial_synchronizations_total", "Partial resyncs accepted from replicas.")

	counter("eventloop_cycles", "loop_turns_total", "Event-loop iterations.")
	put("eventloop_duration_sum", web.Counter(prefix+"loop_busy_seconds_total",
		"Time the event loop was busy; a rate of 1 means it is saturated."), parseMicros)
	put("eventloop_duration_cmd_sum", web.Counter(prefix+"loop_command_seconds_total", "Time the event loop spent executing commands."), parseMicros)
	gauge("pubsub_channels", "pubsub_channels", "Channels with subscribers.")
	gauge("pubsub_patterns", "pubsub_patterns", "Patterns with subscribers.")
	gauge("tls_certificate_expires", "tls_certificate_expiry_timestamp_seconds", "Unix time at which the TLS port's certificate expires.")
	put("cluster_state", web.Gauge(prefix+"cluster_up", "1 if this cluster node is serving its slots."), parseOK)
	addClusterMetrics(gauge, counter)
	addStallMetrics(put, counter)
	return rows
}

// addStallMetrics registers the metrics of event-loop stalls and disk latency.
func addStallMetrics(put func(string, web.Metric, func(string) (float64, bool)), counter func(field, name, help string)) {
	counter("aof_fsyncs", "aof_fsyncs_total", "Completed AOF fsyncs.")
	put("aof_fsync_usec", web.Counter(prefix+"aof_fsync_seconds_total", "Time spent in AOF fsyncs."), parseMicros)
	put("disk_pending_usec", web.Gauge(prefix+"disk_pending_seconds", "Age of the oldest write or fsync that has not returned."), parseMicros)
	counter("eventloop_stalls", "loop_stalls_total", "Times the event loop served no client for at least 100 ms.")
	put("eventloop_stall_usec", web.Counter(prefix+"loop_stall_seconds_total", "Total duration of event-loop stalls."), parseMicros)
}

// addClusterMetrics registers the Redis Cluster metrics.
func addClusterMetrics(gauge, counter func(field, name, help string)) {
	gauge("cluster_slots_assigned", "cluster_slots_assigned", "Slots assigned to a node, out of 16384.")
	gauge("cluster_slots_ok", "cluster_slots_ok", "Slots whose owner is reachable.")
	gauge("cluster_slots_fail", "cluster_slots_failed", "Slots whose owner has failed and has not been replaced.")
	gauge("cluster_slots_open", "cluster_slots_open", "Slots being migrated from or to this node.")
	gauge("cluster_known_nodes", "cluster_nodes", "Known cluster nodes, including this one.")
	gauge("cluster_nodes_failed", "cluster_nodes_failed", "Nodes marked as failed by a majority of masters.")
	gauge("cluster_size", "cluster_masters", "Masters with slots.")
	gauge("cluster_current_epoch", "cluster_epoch", "Highest epoch known to this node. It increases when slot ownership changes.")
	gauge("cluster_links", "cluster_links", "Open cluster bus links. A full mesh has two per peer.")
	counter("cluster_failovers", "cluster_failovers_total", "Times this node was promoted to master of its shard.")
	counter("cluster_stats_messages_sent", "cluster_messages_sent_total", "Cluster bus messages sent.")
	counter("cluster_stats_messages_received", "cluster_messages_received_total", "Cluster bus messages received.")
}

func parseFloat(text string) (float64, bool) {
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil
}

// parseNonNegative parses a number and skips -1, which INFO uses for "not available".
func parseNonNegative(text string) (float64, bool) {
	v, ok := parseFloat(text)
	return v, ok && v >= 0
}

func parseMicros(text string) (float64, bool) {
	v, ok := parseFloat(text)
	return v / 1e6, ok
}

func parseOK(text string) (float64, bool) { return float64(bit.Of(text == "ok")), true }
