package diagnosis

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Info holds the fields of a server's INFO that findings depend on. The zero value: there was no INFO.
type Info struct {
	RunID string
	Role  string
	// Clock is the server's minus that of whoever asked.
	Clock time.Duration

	Memory, MemoryMax, MemoryCounted int64 // MemoryCounted is what maxmemory limits
	MemorySystem, MemoryProcess      int64
	Policy                           string
	Keys, Expiring                   int64 // Expiring have a time to live
	Clients, ClientsMax, Rejected    int64
	Loading                          bool
	LoadingLeft                      time.Duration
	SaveFailed                       string // the file that cannot be written: "RDB file", "append-only file" or "nodes.conf"
	DiskFree                         int64  // room in its dir, 1 at least; 0: it does not say
	GoodReplicas                     int64  // with min-replicas-to-write; -1: not set
	NeedReplicas                     int64  // min-replicas-to-write; 0: it does not say
	Lonely                           int64  // writes refused for want of replicas
	FullSyncs, Cuts                  int64  // replicas that were sent everything; that were cut off for reading too slowly
	Backlog                          int64
	Offset                           int64                // of the stream it writes, or follows
	Replicas                         map[string]Following // of a master, by host:port
	Skipped                          int64                // commands of its master that a replica could not execute
	UnexpectedErrors                 int64                // unexpected_error_replies; a full sync does not reset it
	Vedette                          bool                 // false for Redis and Valkey
	Guard                            string               // vedette_guard; empty if the server has no such field
	Writable                         bool                 // a replica that accepts writes
	LinkError                        string               // why a replica's link to its master is down
	Handover                         string               // state of a FAILOVER that somebody sent it
	Paused                           time.Duration        // CLIENT PAUSE holds writes for so long
	PausedAll                        bool                 // and everything else
	SlowFlushes                      int64                // of the append-only file, for which writes waited
	Resumed                          int64                // links of replicas that had broken
	BadLogins                        int64                // refused for want of the right password
	BadLoginFrom                     string               // the machine of the last one; empty: it does not say
	Misled                           int64                // writes that a replica refused
	Cluster                          bool
	HeldSlots                        int64     // Cluster: slots that a stalled migration keeps from being served
	Led                              bool      // Cluster: by sentinels
	Sentinel                         bool      // it is no data server
	Expires                          time.Time // its TLS certificate

	Supervision Supervision
	Modules     []LoadedModule
}

// Following is what a master says of a replica.
type Following struct {
	Offset int64
	Heard  time.Duration // ago
	Online bool          // it has the data, and gets what is new
}

// Known reports whether there was an INFO.
func (i *Info) Known() bool { return i.Role != "" }

// ReadInfo reads an INFO that came at a time.
func ReadInfo(fields []info.Field, at time.Time) Info {
	i := Info{GoodReplicas: -1}
	notCounted := int64(0)
	for _, f := range fields {
		if f.Name == "mem_not_counted_for_evict" {
			notCounted = number(f.Value)
			continue
		}
		if !i.setNumber(f.Name, f.Value) {
			i.set(f, at)
		}
	}
	i.MemoryCounted = i.Memory - notCounted
	return i
}

func number(text string) int64 { return info.Int(text, 0) }

// setNumber stores a field that is a plain number, and reports whether it knows it.
func (i *Info) setNumber(key, value string) bool {
	var to *int64
	switch key {
	case "used_memory":
		to = &i.Memory
	case "maxmemory":
		to = &i.MemoryMax
	case "total_system_memory":
		to = &i.MemorySystem
	case "used_memory_rss":
		to = &i.MemoryProcess
	case "connected_clients":
		to = &i.Clients
	case "maxclients":
		to = &i.ClientsMax
	case "rejected_connections":
		to = &i.Rejected
	case "min_slaves_good_slaves":
		to = &i.GoodReplicas
	case "min_slaves_to_write":
		to = &i.NeedReplicas
	case "cluster_held_slots":
		to = &i.HeldSlots
	case "sync_full":
		to = &i.FullSyncs
	case "client_output_buffer_limit_disconnections":
		to = &i.Cuts
	case "repl_backlog_size":
		to = &i.Backlog
	case "aof_delayed_fsync":
		to = &i.SlowFlushes
	case "sync_partial_ok":
		to = &i.Resumed
	case "master_repl_offset":
		to = &i.Offset
	case "unexpected_error_replies":
		to = &i.UnexpectedErrors
	case "slave_skipped_commands":
		to = &i.Skipped
	default:
		return false
	}
	*to = number(value)
	return true
}

func (i *Info) set(f info.Field, at time.Time) {
	switch key, value := f.Name, f.Value; key {
	case "run_id":
		i.RunID = value
	case "role":
		i.Role = value
	case "vedette_version":
		i.Vedette = true
	case "vedette_guard":
		i.Guard = value
	case "maxmemory_policy":
		i.Policy = value
	case "server_time_usec":
		i.Clock = time.UnixMicro(number(value)).Sub(at.Round(0))
	case "loading":
		i.Loading = value == "1"
	case "loading_eta_seconds":
		i.LoadingLeft = time.Duration(number(value)) * time.Second
	case "rdb_last_bgsave_status", "aof_last_write_status", "aof_last_bgrewrite_status", "nodes_conf_last_write_status":
		if value != "err" {
			return
		}
		switch i.SaveFailed = "append-only file"; key {
		case "rdb_last_bgsave_status":
			i.SaveFailed = "RDB file"
		case "nodes_conf_last_write_status":
			i.SaveFailed = "nodes.conf"
		}
	case "slave_read_only":
		i.Writable = value == "0"
	case "master_link_error":
		i.LinkError = value
	case "master_failover_state":
		if value != "no-failover" {
			i.Handover = value
		}
	case "paused_timeout_milliseconds":
		i.Paused = time.Duration(number(value)) * time.Millisecond
	case "paused_actions":
		i.PausedAll = value == "all"
	case "dir_free_bytes":
		i.DiskFree = max(number(value), 1) // a full disk says something, too
	case "errorstat_WRONGPASS":
		i.BadLogins += number(strings.TrimPrefix(value, "count="))
	case "errorstat_NOAUTH": // a replica without a password tries several commands
		i.BadLogins += number(strings.TrimPrefix(value, "count=")) / 4
	case "acl_access_denied_auth_from":
		i.BadLoginFrom = value
	case "errorstat_NOREPLICAS":
		i.Lonely = number(strings.TrimPrefix(value, "count="))
	case "errorstat_READONLY":
		i.Misled = number(strings.TrimPrefix(value, "count="))
	case "redis_mode":
		i.Sentinel = value == "sentinel"
	case "cluster_enabled":
		i.Cluster = value == "1"
	case "cluster_sentinels":
		i.Led = true
	case "tls_certificate_expires":
		if unix := number(value); unix > 0 {
			i.Expires = time.Unix(unix, 0)
		}
	default:
		keys, expiring, _ := f.Keys()
		i.Keys, i.Expiring = i.Keys+keys, i.Expiring+expiring
		i.replica(f)
		i.readModule(f)
		i.Supervision.read(f)
	}
}

func (i *Info) replica(f info.Field) {
	r, ok := f.Replica()
	if !ok {
		return
	}
	if i.Replicas == nil {
		i.Replicas = map[string]Following{}
	}
	i.Replicas[r.Addr()] = Following{Offset: r.Offset, Online: r.Online, Heard: time.Duration(r.Lag) * time.Second}
}
