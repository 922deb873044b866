package replication

import (
	"context"
	"net"
	"time"
)

// Config is the part of the configuration a Node reads; CONFIG SET changes it with
// Node.Configure.
type Config struct {
	BacklogSize int64         // repl-backlog-size, bytes
	BacklogTTL  time.Duration // repl-backlog-ttl; 0 keeps the history for good
	Timeout     time.Duration // repl-timeout
	PingPeriod  time.Duration // repl-ping-replica-period
	PingFirst   bool          // the first ping does not wait for it: in a cluster, a replica with offset 0 counts as loading

	Diskless            bool          // repl-diskless-sync
	DisklessDelay       time.Duration // repl-diskless-sync-delay
	DisklessMaxReplicas int           // repl-diskless-sync-max-replicas; 0 waits out the delay
	Output              OutputLimit   // client-output-buffer-limit replica

	Durable     bool          // every write is flushed to the AOF; needs Options.AOFOffset
	GateTimeout time.Duration // startup-gate-timeout; 0: the gate never closes

	MinReplicas int           // min-replicas-to-write
	MaxLag      time.Duration // min-replicas-max-lag

	MasterUser   string // masteruser, masterauth
	MasterAuth   string
	MasterFormer string // an older masterauth, tried if the other is refused; "": none
	AnnounceIP   string // replica-announce-ip; "" lets the master see for itself
	AnnouncePort int    // replica-announce-port, or else the port we listen on
	Dir          string // where a snapshot is received

	Priority  int // replica-priority, replica-read-only, replica-announced: for INFO
	ReadOnly  bool
	Announced bool
}

// OutputLimit is how many bytes a replica may be behind: never more than Hard, and more than Soft only
// for SoftFor. 0 is no limit. A limit below the size of the backlog counts as that size.
type OutputLimit struct {
	Hard, Soft int64
	SoftFor    time.Duration
}

// Source makes the snapshots that full synchronizations send. Both methods are
// called on the loop.
type Source interface {
	// SyncBusy reports whether a snapshot cannot start now because another runs.
	SyncBusy() bool

	// StartSync begins a snapshot of the data set exactly as it is at the call.
	// With s.Target ToSockets its RDB bytes go to s.Transfer, which is finished by
	// the goroutine that writes. With ToFile they go to a file; when that is
	// complete (or failed), the loop calls Node.SyncFile (or Node.SyncFailed). An
	// error means that nothing was started.
	StartSync(s *Sync) error
}

// Options are what a Node needs from its surroundings, fixed for its life.
type Options struct {
	Source Source
	NewID  func() ReplID // nil: NewReplID
	// NewCopy names copies of the data in no-loss operation; nil: the function NewCopy.
	NewCopy func() string
	Log     Log    // nil: silent
	Wake    func() // a Transfer has bytes for its replicas; called from any goroutine
	PID     int    // for the names of temporary files
	// Trusts reports whether the acknowledgements of a replica show that it has the data; nil: always.
	Trusts func(*Replica) bool
	// Version is sent to a master in REPLCONF version, unless it is "".
	Version string
	// AOFOffset returns up to which offset the stream is flushed to our append-only file; false
	// if there is none. nil: there never is.
	AOFOffset func() (Offset, bool)
	// Empty reports whether the dataset holds nothing; nil: it counts as empty unless Alone is set.
	Empty func() bool
	// FieldTTLs reports whether the data set holds hashes with field TTLs. It may be nil.
	FieldTTLs func() bool
	// Rescue saves the dataset before a full synchronization discards writes that the master lacks: that many
	// bytes of the stream, -1 if unknown. An error cancels the synchronization. An attempt calls it on its
	// goroutine; may be nil.
	Rescue func(ctx context.Context, bytes Offset) error
	// Alone is like Rescue, but cannot fail; may be nil.
	Alone func(bytes Offset)
	// MasterNode returns the cluster node ID of our master. An attempt calls it on its goroutine. It is nil
	// outside cluster mode.
	MasterNode func() string
	// Dial reaches a master (TLS included, when replication uses it).
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Verify reads a received snapshot from start to end before anything is dropped
	// for it, on the attempt's goroutine; nil checks the checksum alone.
	Verify func(ctx context.Context, path string) error
}
