// Package snapshot takes the data server's point-in-time snapshots: for the RDB file, full syncs, AOF rewrites,
// rescue files and slot migrations. One runs at a time. It does not load them; package loading does.
package snapshot

import (
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/persist"
)

// Host is what a [Manager] needs from the server.
type Host interface {
	// Functions and Aux return the parts of the dataset that are not keys.
	Functions() [][]byte
	Aux() []persist.Aux
	UsedMemory() int64
	// Partial reports whether the keyspace may be incomplete, and so must not be saved.
	Partial() bool
	// Alive is called whenever a save that blocks the event loop makes progress.
	Alive()
	// Saved is called when the RDB file has been written.
	Saved()
	// DropsSyncFile reports whether a file that is made only for replicas is deleted afterwards.
	DropsSyncFile() bool
	// ApplyActions executes the pending actions of replication.Node.
	ApplyActions()
}

// Manager owns the running snapshot and the state of the RDB file. It implements replication.Source, and
// belongs to the event loop.
type Manager struct {
	// Changes counts the changes that the RDB file lacks. The server adds to it.
	Changes int

	host  Host
	cfg   *config.Config
	log   *zerolog.Logger
	loop  *loop.Loop
	space *keyspace.Space
	repl  *replication.Node
	aof   *appendonly.File

	job       *job // nil if no snapshot is running
	rdb       rdbWatch
	saves     uint64
	lastSave  int64 // Unix seconds of the last successful save, or of startup
	lastTry   int64 // Unix seconds of the last background save attempt
	lastTook  int64 // duration of the last background snapshot in seconds; -1 if none
	failed    bool  // the last save failed
	scheduled bool  // a background save is scheduled
	writeErr  error
}

// Init prepares m. It is not a constructor, because repl and aof are created with a reference to m.
func (m *Manager) Init(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space, repl *replication.Node, aof *appendonly.File) {
	*m = Manager{host: host, cfg: cfg, log: log, loop: l, space: space, repl: repl, aof: aof, lastSave: l.Started.Unix(), lastTook: -1}
}

// Active reports whether a snapshot of any kind is in progress.
func (m *Manager) Active() bool { return m.job != nil }

// Scanning reports whether Step can make progress, in which case the event loop must not sleep.
func (m *Manager) Scanning() bool { return m.job != nil && !m.job.scanDone && !m.job.throttled }

// WriteErr returns the MISCONF error for writes while saves or the AOF are failing, and otherwise nil.
func (m *Manager) WriteErr() error { return m.writeErr }
