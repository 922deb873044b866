package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// Ctx is the execution context of a command. A session reuses one Ctx for all its commands. Args and
// the bytes it references are valid only until the handler returns.
type Ctx struct {
	Args     [][]byte // Args[0] is the command's name
	Cmd      *Command
	Out      *resp.Writer
	DB       *keyspace.DB // the selected database
	DBIndex  int
	Space    *keyspace.Space
	Now      int64 // Unix time in ms; one value for a whole transaction
	Host     Host
	Opt      *Options
	Session  Client // the client that sent the command
	NoTouch  bool   // CLIENT NO-TOUCH: reads do not update LRU/LFU data
	InScript bool   // the command was called from a script
	Lookups  *Lookups

	Obey    bool           // the command is from the master, so local limits do not apply
	Streams *stream.Packer // decompresses stream nodes
	LZF     *lzf.Compressor
	Dumps   *Dumper
	// Given is the input buffer that holds the command, if the buffer is large and the session no
	// longer needs it. A handler that stores a part of it sets Given to nil; see storeLarge.
	Given []byte

	// Payload is the pre-parsed form of a large JSON.SET or RESTORE value (Args[3]), or nil. The
	// handler that consumes it sets the field to nil.
	Payload *Payload

	// Scratch is a temporary buffer for editing blobs (small encoded collections), valid until the
	// handler returns. A handler that grows it should assign it back so that later commands reuse the
	// capacity.
	Scratch []byte

	prefetchSink byte // keeps the loads in prefetch from being optimized away
	dirty        int
	effects      int
	workSpent    int       // work charged to the command's budget; see spend
	effectArgs   [4][]byte // reusable arguments for Effect, to avoid an allocation
	digits       [20]byte  // backs a numeric argument in effectArgs

	ids            []stream.ID // buffer returned by scratchIDs
	manyArgs       [14][]byte  // like effectArgs, for XCLAIM and editArgs
	lastCustomType own.Type    // caches the last type looked up by MODULE APPLY
}

// Host is the interface through which handlers call back into the server. Its methods are called on the
// event loop.
type Host interface {
	// Effect queues one command for the replication stream and the AOF.
	Effect(db int, args ...[]byte)
	// Touch signals that key was modified to clients that WATCH it or are blocked on it.
	Touch(db int, key []byte)
	// Notify publishes a keyspace event if notify-keyspace-events asks for it.
	Notify(class Class, event string, key []byte, db int)
	// Ready signals only the clients blocked on key. Unlike Touch, it does not abort transactions that
	// WATCH the key.
	Ready(db int, key []byte)
	// ReadsAll reports whether the client's ACL user may read all keys with this command.
	ReadsAll(c *Ctx) bool
	// Block blocks the client; see [Ctx.Block].
	Block(c *Ctx, w *Wait) bool
	// Aside blocks the client, runs work on a background goroutine to write the reply, and returns
	// true; the handler must then return. If blocking is not allowed, Aside does nothing and returns
	// false. work must not read the arguments or any mutable state.
	Aside(c *Ctx, work func(*resp.Writer)) bool
}

// Client is the session that issued a command.
type Client interface {
	// MayWait reports whether the command may defer its reply. It returns false in a transaction, in a
	// script, and on the connection from the master.
	MayWait() bool
	// Later blocks the client until the returned Answer is called. The callback over, if not nil, runs
	// when the client is unblocked, with or without a reply.
	Later(over func()) Answer
	// Wrote records the current replication offset as the client's last write, for WAIT.
	Wrote()
}

// Answer sends a deferred reply and unblocks the client. It does nothing if the client is no longer
// blocked. reply either writes to the command's Ctx.Out or returns an error.
type Answer func(reply func() error)

// Options are the configuration values that commands read. The server keeps them
// up to date; they change between commands only.
type Options struct {
	ProtoMaxBulkLen int64 // maximum string length for APPEND, SETRANGE, etc., in bytes
	LazyUserDel     bool  // lazyfree-lazy-user-del: DEL behaves like UNLINK
	LazyUserFlush   bool
	LazyServerDel   bool
	SkipChecksums   bool // do not verify RESTORE payload checksums
	LFU             bool // maxmemory-policy is an LFU policy
	LRM             bool // least recently modified policy: reads do not update access times
	// SharedIntegers is set if Redis would share small integer objects, that is, without LRU or LFU
	// eviction. It affects only the reported reference count.
	SharedIntegers    bool
	Cluster           bool // cluster mode: one database, and other slots may be on other nodes
	NotifyNew         bool // notify-keyspace-events has n (new key), and K or E
	NotifyOverwrites  bool // notify-keyspace-events has o (overwritten) or c (type changed)
	NotifyFields      bool // notify-keyspace-events has S, T, I or V (hash field events)
	LazyExpire        bool // lazyfree-lazy-expire: expired keys propagate as UNLINK
	RDBCompression    bool
	ValkeyFieldTTLs   bool // DUMP encodes field TTLs for Valkey
	HLLSparseMaxBytes int
	StreamIdmpSeconds int // stream-idmp-duration; 0 selects the default duration and max size
	StreamIdmpMaxSize int
	Defaults          Defaults
	ReplyVersion      replyversion.Version

	// ValueLimit returns the size in bytes of the largest value that would fit within maxmemory if all
	// other keys were evicted. It is nil if maxmemory is not set.
	ValueLimit func() int64
	// AdmitGrowth returns an error if the running command may not add that many bytes, 1 MB or more, to the
	// dataset. It may be nil.
	AdmitGrowth func(bytes int64) error

	codec.Limits     // size thresholds for the compact encodings
	ListLarge    int // element size in bytes that needs a plain quicklist node; 0 for the default
}

// Lookups counts keyspace hits and misses for INFO stats.
type Lookups struct{ Hits, Misses uint64 }

// Class is the kind of a keyspace event: a letter of notify-keyspace-events.
type Class uint32

// Event classes, with their notify-keyspace-events letters.
const (
	Keyspace         Class = 1 << iota // K
	Keyevent                           // E
	Generic                            // g
	String                             // $
	List                               // l
	Set                                // s
	Hash                               // h
	ZSet                               // z
	Expired                            // x
	Evicted                            // e
	Stream                             // t
	KeyMiss                            // m
	ModuleEvent                        // d
	NewKey                             // n
	Array                              // a
	Overwritten                        // o
	TypeChanged                        // c
	Subkeyspace                        // S
	Subkeyevent                        // T
	SubkeyspaceItem                    // I
	SubkeyspaceEvent                   // V
)

// Begin resets the per-command state before cmd runs.
func (c *Ctx) Begin(cmd *Command, args [][]byte) {
	c.Cmd, c.Args = cmd, args
	c.dirty, c.effects, c.workSpent = 0, 0, 0
}

// Changed reports that the command modified key. It signals watching and blocked clients, increments
// the dirty counter used for save points, and publishes the keyspace event. Call it once per key, after
// the modification.
func (c *Ctx) Changed(class Class, event string, key []byte) {
	c.dirty++
	c.Host.Touch(c.DBIndex, key)
	c.Host.Notify(class, event, key, c.DBIndex)
}

// ChangedIn is like Changed, for a key in database db.
func (c *Ctx) ChangedIn(db int, class Class, event string, key []byte) {
	c.dirty++
	c.Host.Touch(db, key)
	c.Host.Notify(class, event, key, db)
}

// AddDirty adds n to the dirty counter without sending notifications.
func (c *Ctx) AddDirty(n int) { c.dirty += n }

// Effect propagates args to replicas and the AOF in place of the original command. A command that
// modifies data and never calls Effect is propagated verbatim. args need not stay valid after Effect returns.
func (c *Ctx) Effect(args ...[]byte) {
	c.effects++
	c.Host.Effect(c.DBIndex, args...)
}

// editArgs returns a copy of Args whose elements the handler may replace, and must then pass to editedEffect. Args
// itself must not change, because heartbeats read it while the command runs.
func (c *Ctx) editArgs() [][]byte { return append(c.manyArgs[:0], c.Args...) }

// editedEffect propagates the result of editArgs.
func (c *Ctx) editedEffect(args [][]byte) {
	c.Effect(args...)
	clear(args) // a large value must not stay in memory
}

// NoEffect suppresses propagation of a command that changed something.
func (c *Ctx) NoEffect() { c.effects++ }

// Dirty returns the number of changes that the command has made so far.
func (c *Ctx) Dirty() int { return c.dirty }

// Effects returns how many times the command has called Effect or NoEffect.
func (c *Ctx) Effects() int { return c.effects }

// CopyArgs returns a deep copy of args, for a command that outlives its input buffer.
func CopyArgs(args [][]byte) [][]byte {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	kept, mem := make([][]byte, len(args)), make([]byte, 0, size)
	for i, a := range args {
		mem = rope.Append(mem, a)
		kept[i] = mem[len(mem)-len(a) : len(mem) : len(mem)]
	}
	return kept
}
