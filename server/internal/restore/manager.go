// Package restore implements DATASET, which replaces the dataset of a running master with an upload: an RDB
// file, optionally followed by commands.
//
// Reading order: commands.go (the commands and their preconditions), upload.go (the transfer), restore.go
// (the replacement), player.go (what an upload may contain), import.go (following another server).
package restore

import (
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/loading"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Manager] needs from the server.
type Host interface {
	Dataset
	Importer
	// Client returns the client that sent a command. Results for the same client are equal.
	Client(ctx *command.Ctx) Client
	// Refusal consults the admission table.
	Refusal(admission.Activity) error
	// PauseWrites pauses writes, expiry and eviction until ResumeWrites.
	PauseWrites()
	ResumeWrites()
	// FailQueries fails the time-sliced commands, which would otherwise continue on another dataset.
	FailQueries(err error)
	// ApplyReplActions executes the pending actions of replication.Node.
	ApplyReplActions()
	// Exit stops the server without saving.
	Exit(cause error)
	// ForLog hides user data in an error, if the configuration says so.
	ForLog(err error) error
}

// Dataset is the part of [Host] that measures, saves and replaces the data.
type Dataset interface {
	// IsEmpty reports whether there is no key, function library, search index or module.
	IsEmpty() bool
	KeyCount() int
	// DatasetMemory returns the bytes in use, without the backlog, receipts and client buffers.
	DatasetMemory() int64
	// Slots returns this node's slots. It is called only in cluster mode.
	Slots() *slot.Set
	// Changes and SetChanges access the number of changes since the last save.
	Changes() int
	SetChanges(n int)

	RDBPath() string
	// SaveRescueFile aborts any snapshot, saves the dataset to path and calls done.
	SaveRescueFile(path string, done func(error))
	// SaveRDB is like BGSAVE, and calls done. Replicas may get the file too.
	SaveRDB(path string, done func(error))

	// DropData removes all keys and search indexes.
	DropData()
	// NewReplayer returns what applies the parts of from that are not keys.
	NewReplayer(from loader.Source) Replayer
}

// Client is a client that sends DATASET commands.
type Client interface {
	command.Client
	Out() *resp.Writer
	Addr() string
	// Identity describes the client in log messages.
	Identity() string
	Blocked() bool
	// PauseRead stops or resumes reading from the client's connection.
	PauseRead(on bool)
	// MayWriteAll reports whether the client may write all keys of all databases with cmd.
	MayWriteAll(cmd *command.Command) bool
	// CodePermissions returns the kinds of code that the client may load.
	CodePermissions() Permissions
	// AwaitFullSync makes the restore the client's last write. In no-loss mode, the current reply is then
	// held until the in-sync replicas have the new dataset.
	AwaitFullSync()
	// AwaitReplicas holds the current reply in no-loss mode, as that of a write.
	AwaitReplicas()
}

// Manager holds a server's upload and its running restore. It is owned by the event loop.
type Manager struct {
	host  Host
	cfg   *config.Config
	log   *zerolog.Logger
	loop  *loop.Loop
	space *keyspace.Space
	repl  *replication.Node
	aof   *appendonly.File
	loads *loading.Runner

	upload  *upload  // non-nil between DATASET BEGIN and COMMIT
	running *restore // non-nil while DATASET COMMIT runs
	marker  string   // see import.go
}

// New returns an idle Manager.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space,
	repl *replication.Node, file *appendonly.File, loads *loading.Runner) *Manager {
	return &Manager{host: host, cfg: cfg, log: log, loop: l, space: space, repl: repl, aof: file, loads: loads}
}

// Running reports whether an accepted DATASET COMMIT is in progress.
func (m *Manager) Running() bool { return m.running != nil }

// Loading reports whether a restore has discarded the old dataset and not yet accepted another.
func (m *Manager) Loading() bool { return m.running != nil && m.running.state == restoreLoading }

// State returns the INFO field vedette_restore_state, or "" if there is no upload or restore.
func (m *Manager) State() string {
	switch {
	case m.running != nil:
		return string(m.running.state)
	case m.upload != nil:
		return string(restoreUploading)
	}
	return ""
}

// CheckCodeTime returns an error once a function library of the upload has blocked the event loop for too
// long.
func (m *Manager) CheckCodeTime() error {
	if r := m.running; r != nil && !r.rollingBack && m.loop.Mono()-m.loop.TurnMono > maxRestoreCodeTime {
		return resp.Errorf("ERR A function library takes longer than %s to load", maxRestoreCodeTime)
	}
	return nil
}
