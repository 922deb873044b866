package replication

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Config holds the replication settings. CONFIG SET updates them through Node.Configure.
type Config struct {
	BacklogSize int64         // repl-backlog-size, bytes
	BacklogTTL  time.Duration // repl-backlog-ttl; 0 never frees the backlog
	Timeout     time.Duration // repl-timeout
	PingPeriod  time.Duration // repl-ping-replica-period
	// PingFirst sends the first PING without waiting for PingPeriod, because Redis Cluster treats a
	// replica at offset 0 as loading.
	PingFirst bool

	Diskless            bool          // repl-diskless-sync
	DisklessDelay       time.Duration // repl-diskless-sync-delay
	DisklessMaxReplicas int           // repl-diskless-sync-max-replicas; 0 waits for the full delay
	Output              OutputLimit   // client-output-buffer-limit replica
	FlowControl         string        // repl-flow-control: "yes", "auto" (for the in-sync set) or "no"
	ValkeyFiles         bool          // field-ttl-format valkey: dump.rdb stores field TTLs in Valkey's format

	Durable bool // every write is fsynced to the AOF; requires Options.AOFOffset
	// GateTimeout is startup-gate-timeout: how long a restarted master blocks writes while it waits for
	// confirmation that it is still the master. 0 disables the wait.
	GateTimeout time.Duration

	MinReplicas int           // min-replicas-to-write
	MaxLag      time.Duration // min-replicas-max-lag

	MasterUser   string // masteruser, masterauth
	MasterAuth   string
	MasterFormer string      // previous masterauth, tried if MasterAuth is rejected; may be ""
	AnnounceIP   string      // replica-announce-ip; if "", the master uses the source address
	AnnouncePort int         // replica-announce-port, or else the listening port
	Zone         info.ZoneID // availability-zone
	Dir          string      // directory for received snapshots and the retained stream

	Priority  int // replica-priority, replica-read-only, replica-announced; only shown in INFO
	ReadOnly  bool
	Announced bool
}

// OutputLimit limits a replica's unsent output, in bytes. The output may never exceed Hard, and may
// exceed Soft for at most SoftFor. 0 means no limit. A limit smaller than the backlog is raised to the
// backlog size.
type OutputLimit struct {
	Hard, Soft int64
	SoftFor    time.Duration
}

// Source produces the snapshots for full syncs. Both methods are called on the event loop.
type Source interface {
	// SyncBusy reports whether a snapshot in progress prevents starting another.
	SyncBusy() bool

	// StartSync starts a point-in-time snapshot of the dataset. If s.Target is ToSockets, the encoding
	// goroutine writes the RDB to s.Transfer and finishes it. If it is ToFile, the RDB goes to a file,
	// and the event loop then calls Node.SyncFile or Node.SyncFailed. An error means that no snapshot
	// was started.
	StartSync(s *Sync) error
}

// Options holds a Node's dependencies, which are fixed for its lifetime.
type Options struct {
	Source Source
	NewID  func() ReplID // defaults to NewReplID
	// NewCopy generates the IDs by which no-loss mode identifies this server's dataset (see [Copy]). It
	// defaults to the function NewCopy.
	NewCopy func() string
	Log     Log    // nil disables logging
	Wake    func() // wakes the event loop when a Transfer has data; called from any goroutine
	PID     int    // used in temporary file names
	// Preempt is called while writes wait for a full sync and Source is busy. It may cancel the running
	// snapshot, and may be nil.
	Preempt func()
	// Trusts reports whether a replica's ACKs prove that it has the data. If nil, all replicas are
	// trusted.
	Trusts func(*Replica) bool
	// Frozen reports whether the offset must stay as it is, because a replica that has reached it is about to
	// be promoted. No PING or GETACK is appended meanwhile. It may be nil.
	Frozen func() bool
	// Space returns the dataset's size and the free space in Config.Dir, or -1 if that is unknown, in bytes. They
	// limit the stream that is retained for absent replicas. If Space is nil, none is. Otherwise Wake and Go, which
	// starts a goroutine, are required.
	Space func() (dataset, free int64)
	Go    func(func())
	// Leaving reports whether this replica is about to stop, and so asks to leave the in-sync set. It may be nil.
	Leaving func() bool
	// Version is sent to a master in REPLCONF version, unless it is "".
	Version string
	// AOFOffset returns the replication offset up to which the AOF is fsynced, or false if there is no
	// AOF. It may be nil.
	AOFOffset func() (Offset, bool)
	// Empty reports whether the dataset is empty. If Empty is nil, the dataset is considered empty only
	// if the Alone callback is nil too.
	Empty func() bool
	// FieldTTLs reports whether the data set holds hashes with field TTLs. It may be nil.
	FieldTTLs func() bool
	// Rescue saves the dataset before a full sync discards writes that the master lacks. bytes is the
	// size of those writes in the stream, or -1 if unknown. An error aborts the sync. Rescue runs on
	// the attempt's goroutine and may be nil.
	Rescue func(ctx context.Context, bytes Offset) error
	// Alone is notified, just before Rescue, of writes that this server has and the master lacks. It
	// cannot abort the sync and may be nil.
	Alone func(bytes Offset)
	// MasterNode returns the cluster node ID of our master. An attempt calls it on its goroutine. It is nil
	// outside cluster mode.
	MasterNode func() string
	// NodeID returns this server's cluster node ID. It is called on the event loop, and is nil outside
	// cluster mode.
	NodeID func() string
	// Dial connects to a master, including the TLS handshake if replication uses TLS.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Verify parses a whole received snapshot before the local dataset is flushed. It runs on the
	// attempt's goroutine. If nil, only the checksum is verified.
	Verify func(ctx context.Context, path string) error
	// Precheck, if not nil, parses a snapshot while it arrives, on another goroutine. If it succeeds,
	// Verify is not called.
	Precheck func(ctx context.Context, snapshot io.Reader) error
}
