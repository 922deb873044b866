// Package extensions manages user-supplied code and implements its commands: scripts (EVAL, SCRIPT),
// functions (FCALL, FUNCTION) and modules (MODULE), the commands they register, and values of their
// custom types. Packages script and wasm execute the code. The server decides, through [Host], which
// commands the code may call and how other clients are handled while it runs. All state is owned by the
// event loop.
package extensions

import (
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/script"
)

// Host is the interface that extensions need from the server.
type Host interface {
	script.Host
	script.OwnHost

	// Begin and End bracket each execution of user code by the command in ctx. End is called only if
	// Begin succeeded. If failed is nil, End commits the changes to custom-type values; otherwise the
	// code must not have written a reply.
	Begin(ctx *command.Ctx, what Code) error
	End(ctx *command.Ctx, failed *script.Failure) error
	// AsFunction runs potentially slow work as if it were an FCALL: other clients get BUSY, and
	// FUNCTION KILL aborts it. work must call Poll.
	AsFunction(ctx *command.Ctx, work func() error) error
	// LoadOn is polled while a library from the master or from disk is loading. An error aborts the
	// load.
	LoadOn() error
	// Running returns the running function, or nil. It returns a BUSY error if a script is running.
	Running() (*Running, error)
	// Kill terminates the running script, or the running function if function is true.
	Kill(function bool) error
	// Monitor feeds the call to MONITOR clients, ahead of the commands it executes.
	Monitor(ctx *command.Ctx)
	// Postpone blocks the command. The returned function re-executes it, unless the client has
	// disconnected.
	Postpone(ctx *command.Ctx) (retry func())

	// Offer registers the commands in all for owner (a module, or the Lua functions), replacing that
	// owner's previous commands.
	Offer(owner string, all []command.Added) error
	Table() *command.Table
	// Tell propagates a module change to replicas and the AOF.
	Tell(db int, command [][]byte)
	IsReplica() bool
	// ByClient reports whether the current command comes from a client, not from the master or from
	// disk.
	ByClient() bool
}

// Code describes the script, function or module command that is about to run.
type Code struct {
	Name       string // for FUNCTION STATS and the log
	IsFunction bool   // terminated by FUNCTION KILL rather than SCRIPT KILL
	IsModule   bool   // can be killed even after a write; a kill counts as a module crash
	Flags      script.Flags
	Keys       [][]byte // declared keys
}

// Running describes the function that is currently executing.
type Running struct {
	Name string
	Args [][]byte // arguments of the calling command
	Took time.Duration
}

// Set holds a server's scripts, functions and modules.
type Set struct {
	Engine script.Engine // Lua scripts and functions
	// Adopt, if not nil, is called at the end of a command that has sent a script without an owner. It may evict scripts.
	Adopt func(*command.Ctx, *script.Script)
	// AdmitLibrary, if not nil, may refuse the code of FUNCTION LOAD.
	AdmitLibrary func(ctx *command.Ctx, code []byte) error

	host    Host
	cfg     *config.Config
	log     *zerolog.Logger
	loop    *loop.Loop
	modules modules
}

// New returns an empty Set.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop) *Set {
	s := &Set{Engine: script.Engine{Host: host, Version: resp.RedisVersion}, host: host, cfg: cfg, log: log, loop: l}
	s.Engine.Admit = s.admitFunction
	return s
}

// Commands returns the package's command table entries.
func (s *Set) Commands() []command.Row {
	return slices.Concat(s.scriptCommands(), s.functionCommands(), s.moduleCommands())
}

// Memory returns the bytes used by extensions that count toward maxmemory.
func (s *Set) Memory() int64 { return s.Engine.Kept() + s.modules.used }
