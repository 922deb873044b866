package indexes

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// Host provides the server facilities that a Set needs beyond the command context.
type Host interface {
	// Mono returns the monotonic time since the server started.
	Mono() time.Duration
	// After schedules do to run after d and returns a function that cancels it.
	After(d time.Duration, do func()) (cancel func())
	// Loading reports whether a dataset is being loaded. The server calls [Set.Rescan] afterward.
	Loading() bool
	// MayDelete reports whether the server may initiate key deletions. It may not as a replica or while
	// writes are paused.
	MayDelete() bool
	// Delete deletes keys of database 0 as DEL does.
	Delete(keys [][]byte)
	// Changed adds n to the dirty counter and propagates command to replicas and the AOF.
	Changed(n, db int, command ...[]byte)
	// MayUse reports whether the command's user may read (or, if writes is set, write) every key with
	// the given prefix.
	MayUse(ctx *command.Ctx, prefix []byte, writes bool) bool
	// Configure runs CONFIG SET for one directive.
	Configure(ctx *command.Ctx, name, value string) error

	// InSlices runs a long command incrementally. It calls step until step reports done, then calls
	// reply. Each step works while more returns true, and other clients are served between steps. The
	// callbacks may use only ctx.Out from the context. In a transaction or script, the work runs to
	// completion without yielding.
	InSlices(ctx *command.Ctx, step func(more func() bool) (done bool), reply func() error)
	// Extend ensures that a chunked reply has buffer space for more output.
	Extend(*Pieces)
	// Send appends a chunked reply to the client's output.
	Send(*command.Ctx, *Pieces)
}

// fullHost adds the server methods that [Host] lacks. Host is a released interface, so adding methods
// to it would break its implementations.
type fullHost interface {
	Host
	// IsReplica reports whether the server has a master.
	IsReplica() bool
	// Room returns the headroom below maxmemory in bytes; it is negative when over the limit.
	Room() int64
	// IdleOnShards asynchronously passes the named index's shortest idle time on any shard (see
	// [Set.Idle]) to the callback. If indexes are local to this server, it returns false and never
	// invokes the callback.
	IdleOnShards(name string, then func(idle time.Duration)) bool
	// Finally calls do when InSlices ends, either before the reply or on client disconnect. It calls do
	// immediately if the command is not suspended.
	Finally(ctx *command.Ctx, do func())
}

// standaloneHost adapts a plain [Host] to fullHost by acting as a standalone master without a memory
// limit.
type standaloneHost struct{ Host }

func (standaloneHost) IsReplica() bool                               { return false }
func (standaloneHost) Room() int64                                   { return math.MaxInt64 }
func (standaloneHost) IdleOnShards(string, func(time.Duration)) bool { return false }
func (standaloneHost) Finally(_ *command.Ctx, do func())             { do() }

// InSlices runs the command to completion without yielding, so Finally can always call its callback
// immediately.
func (h standaloneHost) InSlices(ctx *command.Ctx, step func(more func() bool) bool, reply func() error) {
	for !step(func() bool { return true }) {
	}
	if err := reply(); err != nil {
		ctx.Out.Error(err.Error())
	}
}

func completeHost(h Host) fullHost {
	if full, ok := h.(fullHost); ok {
		return full
	}
	return standaloneHost{h}
}

// Pieces is a chunked buffer for a large reply that is written incrementally. Full chunks are immutable
// and are sent to the client without copying.
type Pieces struct {
	resp.Writer
	Full [][]byte
}
