package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// Ctx is one execution of one command. A session uses the same Ctx for all its
// commands. Args and the bytes they point at are valid until the handler returns.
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
	Session  Client // who sent the command
	NoTouch  bool   // CLIENT NO-TOUCH: reads leave the access marks alone
	InScript bool   // a script calls the command
	Lookups  *Lookups

	Obey    bool           // the command comes from our master: our own limits do not apply
	Streams *stream.Packer // unpacks the nodes of streams
	LZF     *lzf.Compressor
	Dumps   *Dumper
	// Given is the memory that the command arrived in, if it is large and not needed afterwards.
	// A handler that keeps the memory sets it to nil.
	Given []byte

	// Payload is the third argument, if it is large and was read before. Whoever uses it sets it to nil.
	Payload *Payload

	// Scratch is empty memory, lent for one run, to edit a blob in. Store a grown
	// slice back, so that the next command has the room.
	Scratch []byte

	warmed  byte // see warm: means nothing
	dirty   int
	effects int
	spent   int       // of the command's budget: see spend
	words   [4][]byte // of an effect, which would be allocated otherwise
	digits  [20]byte  // of a number in it

	ids        []stream.ID // lent by lendIDs
	claimWords [14][]byte  // of the effect of a claim, which comes often
	ownType    own.Type    // the last that MODULE APPLY named, which comes again
}

// Host is what a command asks of its server beyond keys and replies. It is called
// on the loop.
type Host interface {
	// Effect queues one command for the replication stream and the AOF.
	Effect(db int, args ...[]byte)
	// Touch tells sessions that watch the key, or wait for it, that it has changed.
	Touch(db int, key []byte)
	// Notify publishes a keyspace event if notify-keyspace-events asks for it.
	Notify(class Class, event string, key []byte, db int)
	// Ready tells only the sessions that wait for the key: the change does not make the
	// transactions of those that watch it fail.
	Ready(db int, key []byte)
	// ReadsAll reports whether the session's user may read every key by this command.
	ReadsAll(c *Ctx) bool
	// Block makes the session wait: see [Ctx.Block].
	Block(c *Ctx, w *Wait) bool
	// Aside has work write the reply on another goroutine while the session waits, and reports
	// true: the handler returns. Where a command cannot wait it does nothing and reports false.
	// work must not read the arguments, nor anything that may change.
	Aside(c *Ctx, work func(*resp.Writer)) bool
}

// Client is the session that a command runs for.
type Client interface {
	// MayWait reports whether the command may leave its reply for later: not in a transaction or a
	// script, and not for a master.
	MayWait() bool
	// Later makes the session wait until it is answered. over, which may be nil, is called when the
	// wait ends, by the answer or without one.
	Later(over func()) Answer
	// Wrote counts all that replicas have been sent so far as the session's own writes, for WAIT.
	Wrote()
}

// Answer ends a wait, unless that is over: reply writes to the command's Ctx.Out, or returns an error.
type Answer func(reply func() error)

// Options are the configuration values that commands read. The server keeps them
// up to date; they change between commands only.
type Options struct {
	ProtoMaxBulkLen   int64 // the longest string APPEND, SETRANGE, … may make, in bytes
	LazyUserDel       bool  // lazyfree-lazy-user-del: DEL is UNLINK
	LazyUserFlush     bool
	LazyServerDel     bool
	SkipChecksums     bool // of RESTORE's payloads
	LFU               bool // maxmemory-policy is one of the LFU ones
	LRM               bool // or an LRM one: reads leave the access marks alone
	SharedIntegers    bool // small numbers need no access time of their own
	Cluster           bool // there is one database, and keys of other slots may be elsewhere
	NotifyNew         bool // notify-keyspace-events has n, and K or E
	NotifyOverwrites  bool // notify-keyspace-events has o or c
	NotifyFields      bool // notify-keyspace-events has S, T, I or V
	LazyExpire        bool // lazyfree-lazy-expire: expired keys propagate as UNLINK
	RDBCompression    bool
	HLLSparseMaxBytes int
	StreamIdmpSeconds int // stream-idmp-duration; 0: the default of this and the next
	StreamIdmpMaxSize int
	Defaults          Defaults

	// ValueLimit returns the size in bytes of the largest value that fits below maxmemory once all
	// other keys are gone. It is nil without maxmemory.
	ValueLimit func() int64

	codec.Limits     // up to which sizes collections are small
	ListLarge    int // bytes from which list elements get plain nodes; 0: the default
}

// Lookups counts what reads found, for INFO stats.
type Lookups struct{ Hits, Misses uint64 }

// Class is the kind of a keyspace event: a letter of notify-keyspace-events.
type Class uint32

// The classes, by their letters.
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

// Begin prepares for one run of cmd.
func (c *Ctx) Begin(cmd *Command, args [][]byte) {
	c.Cmd, c.Args = cmd, args
	c.dirty, c.effects, c.spent = 0, 0, 0
}

// Changed says that the command changed key: watchers are told, the change counts
// towards the save points, and event (of class) is published. Call it once for
// each changed key, after the change.
func (c *Ctx) Changed(class Class, event string, key []byte) {
	c.dirty++
	c.Host.Touch(c.DBIndex, key)
	c.Host.Notify(class, event, key, c.DBIndex)
}

// ChangedIn is Changed for a key of another database.
func (c *Ctx) ChangedIn(db int, class Class, event string, key []byte) {
	c.dirty++
	c.Host.Touch(db, key)
	c.Host.Notify(class, event, key, db)
}

// AddDirty counts n more changes, of keys nobody needs to be told about.
func (c *Ctx) AddDirty(n int) { c.dirty += n }

// Effect says what replicas and the AOF must do instead of the command as it
// was received. Without a call, a command that changed something is propagated
// verbatim. The bytes are copied before it returns.
func (c *Ctx) Effect(args ...[]byte) {
	c.effects++
	c.Host.Effect(c.DBIndex, args...)
}

// NoEffect suppresses propagation of a command that changed something.
func (c *Ctx) NoEffect() { c.effects++ }

// Dirty is the number of changes so far.
func (c *Ctx) Dirty() int { return c.dirty }

// Effects is the number of effects declared so far.
func (c *Ctx) Effects() int { return c.effects }

// CopyArgs copies a command that outlives the buffer it came in.
func CopyArgs(args [][]byte) [][]byte {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	kept, mem := make([][]byte, len(args)), make([]byte, 0, size)
	for i, a := range args {
		mem = append(mem, a...)
		kept[i] = mem[len(mem)-len(a) : len(mem) : len(mem)]
	}
	return kept
}
