// Package extensions keeps the code that clients bring, and has its commands: scripts (EVAL, SCRIPT),
// functions (FCALL, FUNCTION) and modules (MODULE), the commands that they add, and the values of their
// own types. Packages script and wasm run the code. What it may call, and what other clients are told
// meanwhile, is up to the server: see [Host]. Everything belongs to the server's loop.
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

// Host is the server as extensions see it.
type Host interface {
	script.Host
	script.OwnHost

	// Begin and End go around each run of code by the command ctx; End only if Begin has not refused.
	// Changes to values are carried out if failed is nil. Only then may the code have written a reply.
	Begin(ctx *command.Ctx, what Code) error
	End(ctx *command.Ctx, failed *script.Failure) error
	// AsFunction does work that may take long like a function that runs. work calls Poll.
	AsFunction(ctx *command.Ctx, work func() error) error
	// LoadOn is what a library of our master or our files calls while it loads. An error ends that.
	LoadOn() error
	// Running returns the function that runs, or nil. If a script does, it returns the error BUSY.
	Running() (*Running, error)
	// Kill ends the script that runs, or the function.
	Kill(function bool) error
	// Monitor shows a call in MONITOR, before the commands that it makes.
	Monitor(ctx *command.Ctx)
	// Postpone makes a command wait. again runs it from its start, unless the client has gone.
	Postpone(ctx *command.Ctx) (again func())

	// Offer makes these the commands of an owner, in the place of those it had.
	Offer(owner string, all []command.Added) error
	Table() *command.Table
	// Tell sends a change of the modules to replicas and the append-only file.
	Tell(db int, command [][]byte)
	IsReplica() bool
	// ByClient reports whether the command that runs is not of our master or our files.
	ByClient() bool
}

// Code is something that clients brought, and that a command runs.
type Code struct {
	Name       string // for FUNCTION STATS and the log
	IsFunction bool   // FUNCTION KILL ends it, not SCRIPT KILL
	IsModule   bool   // FUNCTION KILL ends it even after a write, like a crash
	Flags      script.Flags
	Keys       [][]byte // that were announced
}

// Running is a function that runs.
type Running struct {
	Name string
	Args [][]byte // of the command that called it
	Took time.Duration
}

// Set is the extensions of a server.
type Set struct {
	Engine script.Engine // has the scripts and functions

	host    Host
	cfg     *config.Config
	log     *zerolog.Logger
	loop    *loop.Loop
	modules modules
}

// New makes a Set without any.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop) *Set {
	s := &Set{Engine: script.Engine{Host: host, Version: resp.RedisVersion}, host: host, cfg: cfg, log: log, loop: l}
	s.Engine.Admit = s.admitFunction
	return s
}

// Commands are the rows of the command table.
func (s *Set) Commands() []command.Row {
	return slices.Concat(s.scriptCommands(), s.functionCommands(), s.moduleCommands())
}

// Memory is how many bytes they count with for maxmemory.
func (s *Set) Memory() int64 { return s.Engine.Kept() + s.modules.used }
