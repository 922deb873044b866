package indexes

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// Host is what a Set asks of the server, beyond what commands find in their context.
type Host interface {
	// Mono is the time since the server started.
	Mono() time.Duration
	// After calls do once d has passed, unless the function that it returns is called before.
	After(d time.Duration, do func()) (cancel func())
	// Loading reports whether a data set is being loaded: [Set.Rescan] follows.
	Loading() bool
	// IsReplica reports whether the server has a master.
	IsReplica() bool
	// Room returns how many bytes are left below maxmemory. It is negative above it.
	Room() int64
	// MayDelete reports whether the server may delete keys that no client has named: a replica waits
	// for its master, and everybody for the end of a pause.
	MayDelete() bool
	// Delete deletes keys of database 0 as DEL does.
	Delete(keys [][]byte)
	// Changed counts n changes, and has replicas and the append-only file get a command for them.
	Changed(n, db int, command ...[]byte)
	// MayUse reports whether the user who sent a command may read, or with writes change, all keys
	// that begin with prefix.
	MayUse(ctx *command.Ctx, prefix []byte, writes bool) bool
	// IdleOnShards calls then later with the shortest [Set.Idle] of all shards. It returns false, and does not call
	// it, if indexes are local to this server.
	IdleOnShards(name string, then func(idle time.Duration)) bool
	// Configure is CONFIG SET with one directive.
	Configure(ctx *command.Ctx, name, value string) error

	// InSlices has a command do what may take long. It calls step until that returns true, and then
	// reply; between the steps, which go on while more returns true, other clients are served. Only ctx.Out
	// may be used of the context by then. In a transaction or a script all is done at once.
	InSlices(ctx *command.Ctx, step func(more func() bool) (done bool), reply func() error)
	// Finally calls do when the work of InSlices ends, before the reply or because the client has gone. It
	// does so immediately if the command is not waiting.
	Finally(ctx *command.Ctx, do func())
	// Extend makes sure that a long reply has room for more.
	Extend(*Pieces)
	// Send adds a long reply to what reply writes.
	Send(*command.Ctx, *Pieces)
}

// Pieces are a long reply, or the main part of it, that is written in slices. What is full stays as it is,
// and goes to the client without being copied.
type Pieces struct {
	resp.Writer
	Full [][]byte
}
