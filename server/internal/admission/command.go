package admission

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// Command is what the table needs to know about a command and its sender.
type Command struct {
	Spec *frontend.Spec
	// Flags includes those of a script's header, or of the commands that EXEC runs. Lacks has the flags that at
	// least one of those commands does not have.
	Flags, Lacks frontend.Flags
	AccessesKeys bool
	Hello        bool // a sentinel's hello message
	Probe        bool // a proxy's write probe that no condition refuses
	Queued       bool // it would only join a transaction
	Retried      bool // it has been admitted before, and was blocked since
	// MayWriteDocuments is set if it could change a key of a search index. Only IndexGarbage needs it.
	MayWriteDocuments bool

	FromMaster, FromReplica, FromSentinel bool
	Supervised                            bool // sentinels supervise the server
	Control                               bool // the connection has priority over clients
}

const replicated = frontend.Write | frontend.MayReplicate

var (
	readObstacles  = Read.Obstacles() | Ping.Obstacles() | Other.Obstacles() | Stream.Obstacles() | columns[Probe].wait
	writeObstacles = Write.Obstacles() | MayWrite.Obstacles() | Publish.Obstacles() | Stream.Obstacles()
)

// ObstaclesOf returns the conditions that can obstruct a command with these flags. If none holds, the command
// is allowed, and no [Command] need be built.
func ObstaclesOf(flags frontend.Flags) State {
	if flags&replicated == 0 {
		return readObstacles
	}
	return writeObstacles
}

func (c *Command) activity() Activity {
	switch {
	case c.FromMaster:
		return Stream
	case c.Flags&frontend.Write != 0:
		return Write
	case c.Flags&frontend.MayReplicate != 0 && c.AccessesKeys:
		return MayWrite
	case c.Flags&frontend.MayReplicate != 0:
		return Publish
	case c.AccessesKeys:
		return Read
	case c.Spec.Name == "PING":
		return Ping
	}
	return Other
}

// Decide returns the verdict for a command from a connection. A probe also waits where its column says so. Its
// refusals are not errors, but the probe's reply.
func (c *Command) Decide(s State) Verdict {
	v := c.DecideAs(s, c.activity())
	if v.Outcome == Allow && c.Probe {
		return c.DecideAs(s&columns[Probe].wait, Probe)
	}
	return v
}

// DecideAs returns the verdict in the column a, without the conditions from which c is exempt.
func (c *Command) DecideAs(s State, a Activity) Verdict {
	for rest := s & a.Obstacles(); rest != 0; rest &= rest - 1 {
		condition := rest.first()
		s &^= condition.If(c.has(rules[condition].except))
	}
	return Decide(s, a)
}

// exemption selects the commands to which a condition does not apply.
type exemption uint8

// The manual quotes these comments.
const (
	noExemption        exemption = iota
	withoutDenyOOM               // Commands without the denyoom flag, including all built-in reads
	withoutDataset               // Commands that access no key, except SAVE, BGSAVE, BGREWRITEAOF and DEBUG
	supervisedPing               // On a supervised server, PING, unless a sentinel sends it
	addingNoData                 // Commands without the denyoom flag, except a sentinel's PING
	queueable                    // Commands without the no-multi flag
	helloMessages                // Sentinel hello messages
	subscriberCommands           // The subscription commands, PING, QUIT and RESET
	withStale                    // Commands with the stale flag
	withLoading                  // Commands with the loading flag
	duringAsyncLoad              // Commands without the no-async-loading flag
	withAllowBusy                // Commands with the allow-busy flag
	duringRestore                // SYNC, PSYNC, DATASET, and commands with the loading flag or without the admin flag
	keylessScripts               // EVAL and FCALL with no-writes
	unthrottled                  // Sentinels, replication links, queueing in MULTI, and commands that were blocked
	addingNoGarbage              // As for Throttled; also commands that run no script or module and write no key with an index's prefix, except a probe
	duringWritePause             // Replicas, hello messages, and the master's commands that change nothing
	duringFullPause              // As for PauseSilent; also hello messages, and a sentinel's PING and INFO
	duringSilentPause            // Replicas, AUTH, HELLO and CLIENT UNPAUSE
)

func (c *Command) has(e exemption) bool {
	switch name := c.Spec.Name; e {
	case withoutDenyOOM:
		return c.Flags&frontend.DenyOOM == 0
	case withoutDataset:
		return !c.AccessesKeys && name != "SAVE" && name != "BGSAVE" && name != "BGREWRITEAOF" && name != "DEBUG"
	case supervisedPing:
		return name == "PING" && c.Supervised && !c.FromSentinel
	case addingNoData: // the error makes the sentinels replace the master
		return c.has(withoutDenyOOM) && (name != "PING" || !c.FromSentinel)
	case queueable:
		return !c.Spec.Has(frontend.NoMulti)
	case helloMessages:
		return c.Hello
	case subscriberCommands:
		return c.Spec.RunsSubscribed()
	case withStale:
		return c.Lacks&frontend.Stale == 0
	case withLoading:
		return c.Lacks&frontend.Loading == 0
	case duringAsyncLoad:
		return c.Lacks&frontend.NoAsyncLoading != 0
	case withAllowBusy:
		return c.Lacks&frontend.AllowBusy == 0
	case duringRestore: // the others include all that start a snapshot, a role change or a slot migration
		return c.Flags&frontend.Admin == 0 || c.has(withLoading) || name == "SYNC" || name == "PSYNC" || strings.HasPrefix(name, "DATASET ")
	case keylessScripts:
		return c.Flags&(replicated|frontend.ReadOnly) == 0
	case unthrottled:
		return c.Control || c.Queued || c.Retried
	case addingNoGarbage:
		return c.has(unthrottled) || (!c.MayWriteDocuments && !c.Probe)
	case duringWritePause:
		return c.FromReplica || c.Hello || c.Flags&replicated == 0
	case duringFullPause: // otherwise the sentinels would report the server down
		return c.has(duringSilentPause) || c.Hello || c.FromSentinel && (name == "PING" || name == "INFO")
	case duringSilentPause: // an operator must be able to end it
		return c.FromReplica || name == "AUTH" || name == "HELLO" || name == "CLIENT UNPAUSE"
	}
	return false
}
