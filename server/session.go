package server

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/symptoms"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/compat"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/held"
	"github.com/vedette-ha/vedette/server/internal/proxied"
	"github.com/vedette-ha/vedette/server/internal/replay"
	"github.com/vedette-ha/vedette/server/internal/watch"
	"github.com/vedette-ha/vedette/server/node"
)

// class is the type of a session in client-output-buffer-limit and CLIENT KILL TYPE.
type class int

// Client classes, in the order of the client-output-buffer-limit table.
const (
	classNormal class = iota
	classReplica
	classPubSub
	classMaster // has no output limit
)

// session is the state of one client connection. It is owned by the event loop.
type session struct {
	srv  *Server
	id   uint64
	conn netpoll.Conn

	// Input and the current command.
	parser      resp.Parser
	in          []byte // bytes received and not yet executed; nil when there are none
	ahead       []byte // input buffered by readAhead in this iteration; only set if in is empty
	inputShared bool   // the executed part of c.in held a large command, and must not be modified
	sharedBytes int    // bytes being executed from the shared read buffer
	fetched     int    // an I/O thread may be reading a large argument into in[:fetched]
	turn        turn
	readPaused  bool
	resuming    bool
	yielded     bool // suspended to let other clients run; see yield
	ctx         command.Ctx
	payload     *command.Payload // pre-parsed for the next command; see parsesInBackground
	lastCmd     *command.Command
	pastLogin   bool          // the client has sent a command other than AUTH, even an invalid one
	scriptFlags command.Flags // flags of the script run by lastCmd, if any
	commands    commandCache

	// Output.
	outputBuffer
	pendingPushes []byte // push messages deferred until after the current reply
	outQueued     bool
	lastFsync     int // sequence number of the last fsync a reply waited for
	wantWrite     bool
	accessedKeys  bool // pending replies depend on key data; see noLoss
	// awaitsFullSync exempts held output from timeouts, because the in-sync replicas need a full sync
	// before they can acknowledge it.
	awaitsFullSync bool
	hold           held.Output[*session] // while it is held, it is in Server.held exactly once
	keyReads       held.Reads

	// Identity and authentication.
	attrs            frontend.ClientAttrs
	user             *acl.User
	authenticated    bool
	byOwnCertificate bool                  // the user is the one that the connection's certificate names
	wantsNames       bool                  // PROXY.TUNNEL has selected tunnel.VersionWithNames
	authDelayed      bool                  // the AUTH delay has elapsed; see throttleAuth
	unauthEntry      frontend.UnauthHandle // entry in Server.unauthenticated
	class            class
	monitor          bool
	sentinel         bool // the client published a sentinel hello message
	control          bool // a replication link or a sentinel; see schedule.go
	reserved         bool // in Server.reserve

	// Close state.
	closeAfterReply disconnect.Reason // if set, close once the output is sent
	closeASAP       disconnect.Reason // if set, close at the end of the iteration and discard the output
	closed          bool

	// Transactions, subscriptions and blocking.
	multi            *transaction
	inExec           bool // EXEC is running the queued commands
	execReplied      bool // EXEC already applied CLIENT REPLY to each reply
	execAccessedKeys bool // the reply to the last EXEC depends on keys
	watches          watch.Client
	subs             replay.Subscriber
	tracks           tracking.Mode
	blocked          *blocked
	retrying         *blocked // set while a blocked command is re-executed

	// Replication.
	peer       replication.Peer        // attributes announced with REPLCONF
	written    appendonly.Place        // replication and AOF position after the last write
	replica    *replication.Replica    // set while this is a replica's connection
	foreign    *compat.Replica         // set for a non-Vedette replica
	masterLink *replication.MasterConn // set while this is the master link
	imports    bool                    // the internal session of DATASET IMPORT

	cluster node.ClientState
	fanout  fanoutState

	// Connections from a proxy.
	resumable     *proxied.Session
	fullAtReply   int    // full.bytes at the start of the current reply
	sharedValue   []byte // the current reply, if ReplyShared wrote it and it is not logged yet
	pipelining    bool   // execute is running, and consume flushes the effects when it returns
	proxiedRemote bool   // the proxy's client is on another host

	// Counters and limits.
	created, lastActive int64 // Unix ms
	staleWriter         bool  // wrote here before a planned failover; see demotion
	netIn, netOut       uint64
	calls               uint64
	tcp                 symptoms.Conn
	readAt              time.Duration // time of the last read, as server uptime
	arrivedAt           time.Duration // estimated arrival of the input that is being executed, likewise
	softSince           int64         // when the soft output limit was exceeded, Unix ms; 0 if below
	share               sessionShare
}

// Addr returns the peer address as shown by CLIENT LIST.
func (c *session) Addr() string {
	if c == c.srv.scripts.caller {
		return "?:0"
	}
	if c.conn == nil {
		return ""
	}
	if c.conn.Unix() {
		return c.srv.cfg.UnixSocket + ":0"
	}
	return c.conn.RemoteAddr()
}

// Identity describes the client for log messages about its actions.
func (c *session) Identity() string {
	return fmt.Sprintf("id=%d addr=%s name=%s user=%s", c.id, c.Addr(), c.attrs.Name, c.user.Name())
}

type sessionSet = ordered.Map[*session, struct{}]

// sessionOf returns the session that is executing the command.
func sessionOf(ctx *command.Ctx) *session { return ctx.Session.(*session) }
