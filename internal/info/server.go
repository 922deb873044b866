package info

import (
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Server describes a data server as of one INFO reply. Failover decisions, diagnosis, the dashboard
// and the tools all use this type. The zero value means that no reply is available.
//
// To add an attribute, add a field here and a case in server_parse.go.
//
// Sentinels send this type as JSON to tools of other versions, so its JSON names must not change.
// Fields that diagnosis does not use are left out.
type Server struct {
	RunID    string
	Role     Role
	Version  string `json:"-"` // product and version, such as "Redis 7.0.15"
	Vedette  bool   // false for Redis and Valkey
	Sentinel bool   // the process is a sentinel, not a data server
	// ClockSkew is the server's clock minus the local clock.
	ClockSkew time.Duration `json:"Clock"`
	Uptime    time.Duration `json:"-"`
	Modules   []Module      // loaded modules, without the built-in ones
	Placement Placement     `json:",omitzero"`

	CertificateExpires time.Time `json:"Expires"` // zero without TLS, or if not reported
	// Expiring is the warning level for CertificateExpires, set by the sentinel. It starts at 0 and
	// rises 30 days, 7 days and 1 day before expiry, and daily afterwards.
	Expiring int `json:"-"`

	// Replication stream.
	ReplID        string `json:"-"`       // master_replid
	ReplID2       string `json:"-"`       // master_replid2; empty if there is none
	MasterOffset  int64  `json:"Offset"`  // master_repl_offset
	SecondOffset  int64  `json:"-"`       // second_repl_offset: the first byte that is not part of ReplID2
	Written       int64  `json:"-"`       // offset of the end of the last write; -1 if not reported
	BacklogBytes  int64  `json:"Backlog"` // repl_backlog_size
	FailoverState string `json:"-"`       // master_failover_state; empty if not reported

	// A master's view of its replicas.
	Replicas          []Addr                 `json:"-"`        // connected and waiting replicas, in INFO order
	Waiting           []Addr                 `json:"-"`        // replicas that have not started to sync
	Acks              []Ack                  `json:"-"`        // offsets acknowledged by the online replicas
	ReplicaLinks      map[string]ReplicaLink `json:"Replicas"` // connected replicas by host:port
	GoodReplicas      int64                  // min_slaves_good_slaves; -1 without min-replicas-to-write
	MinReplicas       int64                  `json:"NeedReplicas"` // min-replicas-to-write; 0 if not reported
	FullSyncs         int64                  // sync_full
	PartialSyncs      int64                  `json:"Resumed"` // sync_partial_ok
	BufferDisconnects int64                  `json:"Cuts"`    // connections closed at their output buffer limit
	Handover          bool                   `json:"-"`       // shutting down, and waiting for a failover
	Restored          bool                   `json:"-"`       // DATASET COMMIT created the replication ID
	SavingRestore     bool                   `json:"-"`       // the restored dataset is not on disk yet

	// A replica's view of its master.
	MasterAddr       Addr          `json:"-"`
	MasterLinkUp     bool          `json:"-"`
	MasterLinkDown   time.Duration `json:"-"` // 0 while the link is up; negative if it never was
	LinkError        string        // why the link is down
	Syncing          bool          `json:"-"` // a full sync is in progress
	Offset           int64         `json:"-"` // slave_repl_offset
	Priority         int           `json:"-"` // replica-priority; 100 if not reported
	Announced        bool          `json:"-"` // replica-announced; true if not reported
	Writable         bool          // replica-read-only is off
	SkippedCommands  int64         `json:"Skipped"` // slave_skipped_commands, which only Vedette reports
	UnexpectedErrors int64         // unexpected_error_replies; a full sync does not reset it
	// Skipped counts replicated commands that failed: SkippedCommands on Vedette, otherwise
	// UnexpectedErrors.
	Skipped int64 `json:"-"`

	// See [Server.Progress].
	SyncedBytes, SyncTotalBytes int64 `json:",omitempty"`
	LoadedBytes, LoadTotalBytes int64 `json:",omitempty"`

	// Dataset.
	Keys           int64           // total of all databases
	VolatileKeys   int64           `json:"Expiring"` // keys with a TTL
	HasData        bool            `json:"-"`        // has function libraries, search indexes or modules
	Loaded         int64           `json:"-"`        // keys in the last RDB file that was loaded
	Loading        bool            // a dataset is being loaded
	LoadingLeft    time.Duration   // loading_eta_seconds
	Indexing       bool            `json:"-"`         // a search index is being built
	Importing      bool            `json:",omitzero"` // a migration has closed it to writes
	StartedWithout bool            `json:"-"`         // data files were missing at startup
	Forgetful      bool            `json:"-"`         // a restart keeps the data but not ReplID: AOF, or Redis before 7
	Dataset        lineage.Dataset `json:"-"`         // replication history of the current dataset
	Discarded      lineage.Dataset `json:"-"`         // history of the dataset that a recent full sync replaced
	Demoted        lineage.Dataset `json:"-"`         // replication history at the last demotion
	Guard          lineage.Guard   // protection against data loss on master restart; empty if not reported
	Quarantine     string          `json:"-"` // identifies the list of refused requests; empty if the server supports none
	LastStop       lineage.Stop    `json:"-"` // how the previous process ended
	LastRunID      string          `json:"-"` // run ID of the previous process, if it stopped gracefully

	// Persistence.
	DiskError  bool   `json:"-"` // the last RDB save, AOF write or AOF rewrite failed
	SaveFailed string // the unwritable file: "RDB file", "append-only file" or "nodes.conf"
	// FileFaults lists the files that are lost or out of date on disk, as "name=reason,…".
	FileFaults string `json:",omitzero"`
	// UnsavedChanges counts the changes since the snapshot at the Unix time LastSave.
	UnsavedChanges, LastSave int64 `json:"-"`
	// VolatileSetting, such as "appendfsync no", keeps no-loss mode from surviving a power failure.
	// WasDurable is set if the server has run in that mode without such a setting.
	VolatileSetting string `json:",omitzero"`
	WasDurable      bool   `json:",omitzero"`
	NoPersistence   bool   `json:",omitzero"` // in that mode, it has neither the AOF nor save points
	DiskFree        int64  // free bytes in dir, at least 1; 0 if not reported
	AOFSize         int64  `json:",omitzero"`   // aof_current_size
	DelayedFsyncs   int64  `json:"SlowFlushes"` // aof_delayed_fsync

	Cache bool `json:",omitzero"` // it is supervised, has no persistence, and may evict any key

	// DiskLimit is the largest dataset for which the file system DiskID has room; 0 if not reported.
	DiskLimit int64  `json:",omitzero"`
	DiskID    string `json:",omitzero"`
	DiskRoom  Room   `json:",omitzero"`
	// Damage is the file or directory that the server could not load, until a full sync has ended. DamagedFiles is
	// where it keeps such files afterwards.
	Damage, DamagedFiles string `json:",omitzero"`
	// TruncatedAOF is the file whose incomplete end the server has removed at a recent start.
	TruncatedAOF string `json:",omitzero"`

	// Memory, in bytes.
	Memory        int64  // used_memory
	MemoryMax     int64  // maxmemory
	MemoryClients int64  // the part of Memory in the buffers of clients
	MemoryCounted int64  // the part of Memory that counts toward maxmemory
	MemoryDataset int64  `json:"-"` // used_memory_dataset
	MemoryProcess int64  // used_memory_rss
	MemorySystem  int64  // total_system_memory
	Policy        string // maxmemory-policy
	// CgroupLimit is 0 if there is none, or without ReportsCgroup. CgroupShared means that other processes count toward it.
	CgroupLimit                 int64 `json:",omitzero"`
	CgroupShared, ReportsCgroup bool  `json:",omitzero"`
	// MaxmemoryAuto is the N of "maxmemory auto:N", until the sentinels have replaced that with a size.
	MaxmemoryAuto int64 `json:",omitzero"`
	// MaxmemoryFollows is the directive follow-memory-limit.
	MaxmemoryFollows bool `json:",omitzero"`

	// Clients.
	Clients          int64         // connected_clients
	ClientsMax       int64         // maxclients
	Rejected         int64         // rejected_connections
	SentinelClients  int64         `json:"-"` // the connections among Clients that sentinels opened
	Paused           time.Duration // time left of a CLIENT PAUSE
	PausedAll        bool          // the pause includes reads
	AuthFailures     int64         `json:"BadLogins"`    // estimated from WRONGPASS and NOAUTH replies
	AuthFailureHost  string        `json:"BadLoginFrom"` // host of the last failed AUTH; empty if not reported
	NoReplicasErrors int64         `json:"Lonely"`       // NOREPLICAS replies
	ReadOnlyErrors   int64         `json:"Misled"`       // READONLY replies
	OOMErrors        int64         `json:",omitzero"`    // OOM replies
	Load             Load          `json:"-"`

	Responsiveness
	SelfReport

	NoLoss Standing `json:"-"`

	// Cluster mode.
	Cluster     bool          // cluster_enabled
	Supervised  bool          `json:"Led"` // sentinels supervise the cluster
	HeldSlots   int64         // slots that a stalled migration blocks
	Shard       ShardStanding `json:"-"`
	Supervision Supervision
}

// Known reports whether s comes from a data server's INFO reply.
func (s *Server) Known() bool { return s.Role != RoleUnknown }

// Values of [Server.SaveFailed].
const (
	FileRDB = "RDB file"
	FileAOF = "append-only file"
)

// MinDiskFree is the free space, in bytes, below which a disk counts as full.
const MinDiskFree = 1 << 20

// DiskFull reports whether the server has reported that its disk is full.
func (s *Server) DiskFull() bool { return s.DiskFree > 0 && s.DiskFree < MinDiskFree }

// FailoverStage returns the state of a running FAILOVER command, or "" if there is none.
func (s *Server) FailoverStage() string {
	if s.FailoverState == "no-failover" {
		return ""
	}
	return s.FailoverState
}

// Role is the role field of INFO.
type Role int

// The values of [Role].
const (
	RoleUnknown Role = iota
	RoleMaster
	RoleSlave
	RoleSentinel
)

// String returns the role as INFO spells it, or "unknown".
func (r Role) String() string {
	switch r {
	case RoleMaster:
		return "master"
	case RoleSlave:
		return "slave"
	case RoleSentinel:
		return "sentinel"
	}
	return "unknown"
}

// RoleName returns the role as INFO spells it, or "" if it is unknown.
func (s *Server) RoleName() string {
	if !s.Known() {
		return ""
	}
	return s.Role.String()
}

// ParseRole is the inverse of [Role.String].
func ParseRole(name string) Role {
	for r := RoleMaster; r <= RoleSentinel; r++ {
		if r.String() == name {
			return r
		}
	}
	return RoleUnknown
}

// Ack is the offset that a replica has acknowledged to its master.
type Ack struct {
	Addr   Addr
	Offset int64
}

// Lag returns how many bytes of its master's stream a replica has not acknowledged. That is unknown until its first
// acknowledgment, up to a second after it has connected: meanwhile the master lists it as online at offset 0.
func Lag(masterOffset, acked int64) (bytes int64, known bool) {
	if masterOffset < 0 || (acked <= 0 && acked != masterOffset) {
		return 0, false
	}
	return max(0, masterOffset-acked), true
}

// ReplicaLink is a master's view of one replication link.
type ReplicaLink struct {
	Offset int64         // acknowledged offset; -1 if not reported
	AckAge time.Duration `json:"Heard"` // time since the last acknowledgment
	Online bool          // the initial sync is complete
}

// Load is the current workload of a server.
type Load struct {
	// Clients and OpsPerSecond exclude sentinels if the server can tell them apart. They are -1 if not
	// reported.
	Clients, OpsPerSecond int64
	InKBps, OutKBps       float64
	// CPU usage of the event loop and of the busiest I/O thread, in percent of one core.
	LoopBusy, ThreadBusy float64
}

// Module is a loaded module.
type Module struct{ Name, Version string }
