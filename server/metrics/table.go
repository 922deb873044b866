package metrics

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/web"
)

const prefix = "vedette_server_"

// row is a metric that is one field of INFO.
type row struct {
	metric web.Metric
	read   func(text string) (value float64, ok bool)
}

// table has the rows by the field of INFO.
func table() map[string][]row {
	rows := map[string][]row{}
	put := func(field string, m web.Metric, read func(string) (float64, bool)) {
		rows[field] = append(rows[field], row{m, read})
	}
	gauge := func(field, name, help string) { put(field, web.Gauge(prefix+name, help), plain) }
	counter := func(field, name, help string) { put(field, web.Counter(prefix+name, help), plain) }

	gauge("uptime_in_seconds", "uptime_seconds", "Time since the server started.")
	gauge("connected_clients", "clients", "Connected clients, without replicas.")
	gauge("maxclients", "clients_max", "The number of clients that may connect.")
	gauge("blocked_clients", "clients_blocked", "Clients that wait, as with BLPOP.")
	gauge("tracking_clients", "clients_tracking", "Clients with a cache of their own.")
	counter("total_connections_received", "connections_total", "Accepted connections.")
	counter("rejected_connections", "connections_rejected_total", "Connections beyond maxclients.")
	counter("refused_tls_handshakes", "tls_handshakes_refused_total", "Connections to the TLS port whose handshake failed.")
	counter("total_net_input_bytes", "network_input_bytes_total", "Bytes from clients.")
	counter("total_net_output_bytes", "network_output_bytes_total", "Bytes to clients.")
	counter("total_net_repl_input_bytes", "replication_input_bytes_total", "Bytes from the master.")
	counter("total_net_repl_output_bytes", "replication_output_bytes_total", "Bytes to replicas.")

	gauge("used_memory", "memory_used_bytes", "Memory that counts for maxmemory: data, buffers, replication history.")
	gauge("used_memory_dataset", "memory_dataset_bytes", "Keys and values.")
	gauge("used_memory_rss", "memory_resident_bytes", "What the system holds for the process.")
	gauge("used_memory_peak", "memory_used_peak_bytes", "The highest memory_used_bytes since the server started.")
	gauge("maxmemory", "memory_max_bytes", "maxmemory; 0: no limit.")
	gauge("mem_clients_normal", "memory_clients_bytes", "Buffers of clients.")
	gauge("mem_total_replication_buffers", "memory_replication_bytes", "Replication history, and what replicas have yet to read.")
	counter("evicted_keys", "keys_evicted_total", "Keys that were deleted at maxmemory.")
	counter("expired_keys", "keys_expired_total", "Keys whose time was over.")
	counter("keyspace_hits", "key_hits_total", "Reads that found their key.")
	counter("keyspace_misses", "key_misses_total", "Reads that found no key.")

	gauge("loading", "loading", "1 while a data set is loaded at the start.")
	gauge("rdb_changes_since_last_save", "rdb_changes_since_save", "Changes that are in no snapshot yet.")
	gauge("rdb_bgsave_in_progress", "rdb_save_in_progress", "1 while a snapshot is written.")
	gauge("rdb_last_save_time", "rdb_last_save_timestamp_seconds", "When the last snapshot was complete, as Unix time.")
	put("rdb_last_bgsave_status", web.Gauge(prefix+"rdb_last_save_ok", "1 if the last snapshot could be written."), okay)
	put("rdb_last_bgsave_time_sec", web.Gauge(prefix+"rdb_last_save_duration_seconds", "How long the last snapshot took."), known)
	gauge("aof_enabled", "aof_enabled", "1 with appendonly yes.")
	gauge("aof_rewrite_in_progress", "aof_rewrite_in_progress", "1 while the append-only file is rewritten.")
	put("aof_last_bgrewrite_status", web.Gauge(prefix+"aof_last_rewrite_ok", "1 if the last rewrite worked."), okay)
	put("aof_last_write_status", web.Gauge(prefix+"aof_last_write_ok", "1 if the append-only file can be written."), okay)
	gauge("aof_current_size", "aof_size_bytes", "Size of the append-only file.")
	counter("aof_delayed_fsync", "aof_delayed_fsync_total", "Flushes that kept writes waiting.")

	gauge("connected_slaves", "replicas", "Connected replicas.")
	gauge("master_repl_offset", "replication_offset_bytes", "Length of the replication stream so far.")
	put("master_link_status", web.Gauge(prefix+"master_link_up", "1 if this replica is connected to its master."),
		func(text string) (float64, bool) { return float64(bit.Of(text == "up")), true })
	put("master_last_io_seconds_ago", web.Gauge(prefix+"master_last_io_seconds", "Time since the master was heard."), known)
	gauge("master_sync_in_progress", "master_sync_in_progress", "1 while this replica receives the whole data set.")
	put("master_link_down_since_seconds", web.Gauge(prefix+"master_link_down_seconds", "Time since the master was lost."), known)
	counter("sync_full", "full_synchronizations_total", "Replicas that were sent the whole data set.")
	counter("sync_partial_ok", "partial_synchronizations_total", "Replicas that went on where they were.")

	counter("eventloop_cycles", "loop_turns_total", "Turns of the loop.")
	put("eventloop_duration_sum", web.Counter(prefix+"loop_busy_seconds_total",
		"Time the loop worked: it has one second in each second."), micros)
	put("eventloop_duration_cmd_sum", web.Counter(prefix+"loop_command_seconds_total", "Time the loop spent in commands."), micros)
	gauge("pubsub_channels", "pubsub_channels", "Channels with subscribers.")
	gauge("pubsub_patterns", "pubsub_patterns", "Patterns with subscribers.")
	gauge("tls_certificate_expires", "tls_certificate_expiry_timestamp_seconds", "When the certificate of the TLS port ends, as Unix time.")
	put("cluster_state", web.Gauge(prefix+"cluster_up", "1 if this node of a cluster serves its slots."), okay)
	clusterRows(gauge, counter)
	return rows
}

// clusterRows are about a node of a cluster.
func clusterRows(gauge, counter func(field, name, help string)) {
	gauge("cluster_slots_assigned", "cluster_slots_assigned", "Slots that have an owner, of 16384.")
	gauge("cluster_slots_ok", "cluster_slots_ok", "Slots whose owner answers.")
	gauge("cluster_slots_fail", "cluster_slots_failed", "Slots whose owner has failed, and was not replaced.")
	gauge("cluster_slots_open", "cluster_slots_open", "Slots whose keys move from this node or to it.")
	gauge("cluster_known_nodes", "cluster_nodes", "Nodes that this node knows, with itself.")
	gauge("cluster_nodes_failed", "cluster_nodes_failed", "Nodes that have failed, as most masters say.")
	gauge("cluster_size", "cluster_masters", "Masters with slots.")
	gauge("cluster_current_epoch", "cluster_epoch", "The highest epoch that this node knows. It rises when slots change their owner.")
	gauge("cluster_links", "cluster_links", "Open connections to and from other nodes: two for each is whole.")
	counter("cluster_failovers", "cluster_failovers_total", "How often this node, a replica, became the master of its shard.")
	counter("cluster_stats_messages_sent", "cluster_messages_sent_total", "Packets to other nodes.")
	counter("cluster_stats_messages_received", "cluster_messages_received_total", "Packets from other nodes.")
}

func plain(text string) (float64, bool) {
	v, err := strconv.ParseFloat(text, 64)
	return v, err == nil
}

// known leaves out -1, which says that there is nothing to tell.
func known(text string) (float64, bool) {
	v, ok := plain(text)
	return v, ok && v >= 0
}

func micros(text string) (float64, bool) {
	v, ok := plain(text)
	return v / 1e6, ok
}

func okay(text string) (float64, bool) { return float64(bit.Of(text == "ok")), true }
