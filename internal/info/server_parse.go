package info

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

const (
	maxReplicas = 512                                // replicas accepted from one master
	maxKeys     = 1 << 40                            // per database, so that the total cannot overflow
	maxSeconds  = int64(math.MaxInt64 / time.Second) // the longest time.Duration
)

// ParseServer parses an INFO reply that was received at the given wall-clock time. It ignores unknown
// fields and invalid values, so that an unexpected line never makes a server count as down.
func ParseServer(text string, received time.Time) Server { return Describe(Parse(text), received) }

// Describe is [ParseServer] for a reply that is already split into fields. If received is zero,
// ClockSkew is not set.
func Describe(fields []Field, received time.Time) Server {
	p := serverParser{received: received, clientOps: -1, Server: Server{
		Priority: 100, Announced: true, Written: -1, GoodReplicas: -1, Load: Load{Clients: -1, OpsPerSecond: -1},
	}}
	for _, f := range fields {
		p.process(f)
		p.replication(f)
		p.masterLink(f)
		p.dataset(f)
		p.resources(f)
		p.clients(f)
		p.cluster(f)
		p.NoLoss.parse(f)
		p.Placement.parse(f)
		p.SelfReport.parse(f)
		p.Responsiveness.parse(f)
	}
	p.MemoryCounted = p.Memory - p.notCounted
	if p.Skipped = p.SkippedCommands; !p.Vedette {
		p.Skipped = cmp.Or(p.SkippedCommands, p.UnexpectedErrors)
	}
	if p.clientOps >= 0 {
		p.Load.Clients, p.Load.OpsPerSecond = p.Load.Clients-p.SentinelClients, p.clientOps
	}
	return p.Server
}

// serverParser builds a Server. Each method handles the fields of one subject and ignores the rest.
type serverParser struct {
	Server
	received   time.Time
	notCounted int64 // mem_not_counted_for_evict
	clientOps  int64 // instantaneous_client_ops_per_sec; -1 if not reported
}

func (p *serverParser) process(f Field) {
	switch value := f.Value; f.Name {
	case "run_id":
		p.RunID = validID(value)
	case "redis_version":
		p.Version = cmp.Or(p.Version, "Redis "+value)
		major, _, _ := strings.Cut(value, ".")
		p.Forgetful = p.Forgetful || count(major) < 7
	case "valkey_version":
		if !p.Vedette {
			p.Version = "Valkey " + value
		}
	case "vedette_version":
		p.Version, p.Vedette = "Vedette "+value, true
	case "uptime_in_seconds":
		p.Uptime = time.Duration(clamp(value, 0, 1<<32)) * time.Second
	case "redis_mode":
		p.Sentinel = value == "sentinel"
	case "server_time_usec":
		if !p.received.IsZero() {
			p.ClockSkew = time.UnixMicro(count(value)).Sub(p.received.Round(0))
		}
	case "tls_certificate_expires":
		if unix := clamp(value, 0, maxSeconds); unix > 0 {
			p.CertificateExpires = time.Unix(unix, 0)
		}
	case "module":
		if pairs := Pairs(value); pairs["state"] != "" { // skip built-in modules, which have no state field
			p.Modules = append(p.Modules, Module{pairs["name"], pairs["ver"]})
		}
	}
}

func (p *serverParser) replication(f Field) {
	switch value := f.Value; f.Name {
	case "role":
		p.Role = ParseRole(value)
	case "master_replid":
		p.ReplID = replID(value)
	case "master_replid2":
		p.ReplID2 = replID(value)
	case "master_repl_offset":
		p.MasterOffset = countOrUnknown(value)
	case "second_repl_offset":
		p.SecondOffset = countOrUnknown(value)
	case "vedette_written_offset":
		p.Written = count(value)
	case "repl_backlog_size":
		p.BacklogBytes = count(value)
	case "master_failover_state":
		p.FailoverState = value
	case "min_slaves_good_slaves":
		p.GoodReplicas = count(value)
	case "min_slaves_to_write":
		p.MinReplicas = count(value)
	case "sync_full":
		p.FullSyncs = count(value)
	case "sync_partial_ok":
		p.PartialSyncs = count(value)
	case "client_output_buffer_limit_disconnections":
		p.BufferDisconnects = count(value)
	case "vedette_handover":
		p.Handover = value == "1"
	case "vedette_restored":
		p.Restored = value == "1"
	case "vedette_waiting_replicas":
		for entry := range strings.SplitSeq(value, ",") {
			if addr, err := ParseAddr(entry); err == nil && IsToken(addr.Host) && len(p.Replicas) < maxReplicas {
				p.Replicas, p.Waiting = append(p.Replicas, addr), append(p.Waiting, addr)
			}
		}
	default:
		if r, ok := f.Replica(); ok && len(p.Replicas) < maxReplicas {
			p.addReplica(r)
		}
	}
}

func (p *serverParser) addReplica(r Replica) {
	if p.ReplicaLinks == nil {
		p.ReplicaLinks = map[string]ReplicaLink{}
	}
	// A replica that announces no usable address is still connected, but cannot be monitored.
	p.ReplicaLinks[r.Addr()] = ReplicaLink{Offset: r.Offset, Online: r.Online, AckAge: time.Duration(r.Lag) * time.Second}
	port, err := ParsePort(r.Port)
	if err != nil || !IsToken(r.Host) {
		return
	}
	addr := Addr{Host: r.Host, Port: port}
	p.Replicas = append(p.Replicas, addr)
	// A dead link stays listed until repl-timeout, ahead of the one that has replaced it.
	p.Acks = slices.DeleteFunc(p.Acks, func(a Ack) bool { return a.Addr == addr && port != 0 })
	if r.Online && r.Offset >= 0 {
		p.Acks = append(p.Acks, Ack{Addr: addr, Offset: r.Offset})
	}
}

func (p *serverParser) masterLink(f Field) {
	switch value := f.Value; f.Name {
	case "master_host":
		if IsToken(value) {
			p.MasterAddr.Host = value
		}
	case "master_port":
		if port, err := ParsePort(value); err == nil {
			p.MasterAddr.Port = port
		}
	case "master_link_status":
		p.MasterLinkUp = value == "up"
	case "master_link_down_since_seconds":
		p.MasterLinkDown = time.Duration(clamp(value, -1, maxSeconds)) * time.Second
	case "master_link_error":
		p.LinkError = value
	case "master_sync_in_progress":
		p.Syncing = value == "1"
	case "master_sync_read_bytes":
		p.SyncedBytes = count(value)
	case "master_sync_total_bytes":
		p.SyncTotalBytes = count(value)
	case "slave_repl_offset":
		p.Offset = countOrUnknown(value)
	case "slave_priority":
		p.Priority = int(clamp(value, 0, math.MaxInt32))
	case "replica_announced":
		p.Announced = value != "0"
	case "slave_read_only":
		p.Writable = value == "0"
	case "slave_skipped_commands":
		p.SkippedCommands = count(value)
	case "unexpected_error_replies":
		p.UnexpectedErrors = count(value)
	}
}

func (p *serverParser) dataset(f Field) {
	switch value := f.Value; f.Name {
	case "number_of_libraries", "vedette_has_data":
		p.HasData = p.HasData || count(value) > 0
	case "vedette_restore_state":
		p.SavingRestore = value == "saving"
	case "rdb_last_load_keys_loaded":
		p.Loaded = clamp(value, 0, maxKeys)
	case "loading":
		p.Loading = value == "1"
	case "loading_loaded_bytes":
		p.LoadedBytes = count(value)
	case "loading_total_bytes":
		p.LoadTotalBytes = count(value)
	case "loading_eta_seconds":
		p.LoadingLeft = time.Duration(clamp(value, 0, maxSeconds)) * time.Second
	case "vedette_indexes_building":
		p.Indexing = value != "0"
	case "vedette_importing":
		p.Importing = true
	case "vedette_cache":
		p.Cache = true
	case "vedette_damage":
		p.Damage = value
	case "vedette_damaged_files":
		p.DamagedFiles = value
	case "vedette_aof_truncated":
		p.TruncatedAOF = value
	case "vedette_disk_limit":
		p.DiskLimit = count(value)
	case "vedette_disk_id":
		p.DiskID = value
	case "vedette_disk_room":
		p.DiskRoom = Room(clamp(value, 0, int64(RoomNone)))
	case "vedette_started_without":
		p.StartedWithout = true
	case "aof_enabled":
		p.Forgetful = p.Forgetful || value == "1"
	case lineage.InfoField:
		p.Dataset = lineage.Parse(value)
	case "vedette_discarded_lineage":
		p.Discarded = lineage.Parse(value)
	case "vedette_demoted_lineage":
		p.Demoted = lineage.Parse(value)
	case "vedette_guard":
		p.Guard = lineage.Guard(value)
	case QuarantineField:
		p.Quarantine = value
	case "vedette_last_stop":
		p.LastStop = lineage.Stop(value)
	case LastRunField, legacyLastRunField:
		p.LastRunID = value
	default:
		if keys, volatile, ok := f.Keys(); ok {
			p.Keys += min(max(keys, 0), maxKeys)
			p.VolatileKeys += min(max(volatile, 0), maxKeys)
		}
	}
}

func (p *serverParser) resources(f Field) {
	switch value := f.Value; f.Name {
	case "rdb_last_bgsave_status":
		if value == "err" {
			p.DiskError, p.SaveFailed = true, FileRDB
		}
	case "aof_last_write_status", "aof_last_bgrewrite_status":
		if value == "err" {
			p.DiskError, p.SaveFailed = true, FileAOF
		}
	case "nodes_conf_last_write_status":
		if value == "err" {
			p.SaveFailed = "nodes.conf"
		}
	case "rdb_changes_since_last_save":
		p.UnsavedChanges = count(value)
	case "rdb_last_save_time":
		p.LastSave = count(value)
	case "vedette_file_faults":
		p.FileFaults = value
	case "noloss_volatile_setting":
		p.VolatileSetting = value
	case "noloss_no_persistence":
		p.NoPersistence = true
	case "noloss_was_durable":
		p.WasDurable = value == "1"
	case "dir_free_bytes":
		p.DiskFree = max(count(value), 1)
	case "aof_current_size":
		p.AOFSize = count(value)
	case "aof_delayed_fsync":
		p.DelayedFsyncs = count(value)
	case "used_memory":
		p.Memory = count(value)
	case "maxmemory":
		p.MemoryMax = count(value)
	case "mem_not_counted_for_evict":
		p.notCounted = count(value)
	case "mem_clients_normal":
		p.MemoryClients = count(value)
	case "used_memory_dataset":
		p.MemoryDataset = count(value)
	case "used_memory_rss":
		p.MemoryProcess = count(value)
	case "total_system_memory":
		p.MemorySystem = count(value)
	case "vedette_cgroup_memory_limit":
		p.CgroupLimit, p.ReportsCgroup = count(value), true
	case "vedette_cgroup_memory_shared":
		p.CgroupShared = value == "1"
	case "vedette_auto_limit_servers":
		p.MaxmemoryAuto = count(value)
	case "vedette_follows_limit":
		p.MaxmemoryFollows = value == "1"
	case "maxmemory_policy":
		p.Policy = value
	case "loop_busy_perc":
		p.Load.LoopBusy = finite(value)
	default:
		if f.Numbered("io_thread_") {
			p.Load.ThreadBusy = max(p.Load.ThreadBusy, finite(Pairs(value)["busy_perc"]))
		}
	}
}

func (p *serverParser) clients(f Field) {
	switch value := f.Value; f.Name {
	case "connected_clients":
		p.Clients, p.Load.Clients = count(value), countOrUnknown(value)
	case "maxclients":
		p.ClientsMax = count(value)
	case "rejected_connections":
		p.Rejected = count(value)
	case "sentinel_connections":
		p.SentinelClients = count(value)
	case "paused_timeout_milliseconds":
		p.Paused = time.Duration(clamp(value, 0, maxSeconds*1000)) * time.Millisecond
	case "paused_actions":
		p.PausedAll = value == "all"
	case "errorstat_WRONGPASS":
		p.AuthFailures += errorCount(value)
	case "errorstat_NOAUTH": // a replica without a password sends four commands per attempt
		p.AuthFailures += errorCount(value) / 4
	case "acl_access_denied_auth_from":
		p.AuthFailureHost = value
	case "errorstat_NOREPLICAS":
		p.NoReplicasErrors = errorCount(value)
	case "errorstat_OOM":
		p.OOMErrors = errorCount(value)
	case "errorstat_READONLY":
		p.ReadOnlyErrors = errorCount(value)
	case "instantaneous_ops_per_sec":
		p.Load.OpsPerSecond = countOrUnknown(value)
	case "instantaneous_client_ops_per_sec":
		p.clientOps = countOrUnknown(value)
	case "instantaneous_input_kbps":
		p.Load.InKBps = finite(value)
	case "instantaneous_output_kbps":
		p.Load.OutKBps = finite(value)
	}
}

// clamp parses an integer and limits it to [low, high]. Invalid text yields low.
func clamp(text string, low, high int64) int64 { return min(max(Int(text, low), low), high) }

func count(text string) int64          { return clamp(text, 0, math.MaxInt64) }
func countOrUnknown(text string) int64 { return clamp(text, -1, math.MaxInt64) }
func errorCount(text string) int64     { return count(strings.TrimPrefix(text, "count=")) }

// finite parses a float. Invalid text, NaN and infinities, which JSON cannot encode, yield 0.
func finite(text string) float64 {
	x, _ := strconv.ParseFloat(text, 64)
	if math.IsNaN(x) || math.IsInf(x, 0) {
		return 0
	}
	return x
}

// validID returns text if it has the form of a run, replication or node ID, and "" otherwise.
func validID(text string) string {
	if len(text) != 40 || !IsToken(text) {
		return ""
	}
	return text
}

// replID is validID for replication IDs, where all zeros means none.
func replID(text string) string {
	if strings.Trim(text, "0") == "" {
		return ""
	}
	return validID(text)
}
