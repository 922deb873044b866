package server

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/internal/symptoms"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/clients"
	"github.com/vedette-ha/vedette/server/internal/compat"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/held"
	"github.com/vedette-ha/vedette/server/internal/proxied"
	"github.com/vedette-ha/vedette/server/internal/watch"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/replies"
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
	pastLogin   bool             // the client has sent a command other than AUTH, even an invalid one
	scriptFlags command.Flags    // flags of the script run by lastCmd, if any
	lastName    []byte           // command name cached by lookup
	lastFound   *command.Command // top-level command for lastName

	// Output.
	full          fullBuffers // written before out.Buf
	out           resp.Writer
	pendingPushes []byte // push messages deferred until after the current reply
	sent          int    // bytes of the first buffer already sent
	fit           replies.Fit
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
	subs             frontend.Subscriptions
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
	readAt              time.Duration  // time of the last read, as server uptime
	arrivedAt           time.Duration  // estimated arrival of the input that is being executed, likewise
	softSince           int64          // when the soft output limit was exceeded, Unix ms; 0 if below
	charge              clients.Charge // in Server.buffers
}

// connect creates a session for nc, or rejects the connection.
func (s *Server) connect(nc net.Conn) {
	if s.loop.Stopped {
		nc.Close()
		return
	}
	reserved, err := s.admitConn(frontend.IsLocal(nc))
	if err != nil {
		s.signals.Connection(nc, err)
		frontend.Refuse(nc, err)
		return
	}
	c, names := s.newSession(), tlsconfig.ClientNamesOf(nc)
	conn, err := s.loop.Poller.Add(nc, c)
	if err != nil {
		s.log.Warn().Err(err).Msg("Failed to register a client connection with the poller")
		return
	}
	conn.SetKeepAlive(time.Duration(s.cfg.TCPKeepAlive) * time.Second)
	s.requests.symptoms.Connected(conn.RemoteAddr())
	s.start(c, conn, reserved, names, nil)
}

// admitConn returns the error for a new connection that must be rejected. reserved means that it exceeds
// maxclients, but fits into the reserve.
func (s *Server) admitConn(local bool) (reserved bool, err error) {
	s.fillFreeSlots()
	s.evictHalfClosed()
	switch full, denied := !s.canAcceptClient(), s.protected() && !local; {
	case full && (denied || !s.makeRoomInReserve()):
		err = frontend.ErrTooMany
	case denied:
		err = frontend.ErrProtected
	default:
		return full, nil
	}
	s.stats.RejectedConns++
	return false, err
}

// start registers the session of a connection that has been admitted. The last arguments are those of
// logInByCertificate.
func (s *Server) start(c *session, conn netpoll.Conn, reserved bool, names tlsconfig.ClientNames, voucher *session) {
	c.conn = conn
	s.addSession(c)
	c.logInByCertificate(names, voucher)
	if reserved {
		s.enterReserve(c)
	} else {
		s.stats.Connections++
		s.trackUnauthenticated(c)
	}
	if e := s.log.Debug(); e.Enabled() {
		e.Msgf("Accepted %s", c.Addr())
	}
}

// newSession returns an unregistered session with no connection.
func (s *Server) newSession() *session {
	c := &session{srv: s, id: s.sessions.NextID(), created: s.loop.TurnWall, lastActive: s.loop.TurnWall,
		fit: replies.NewFit()}
	c.ctx = command.Ctx{Out: &c.out, Lookups: &s.stats.Lookups, Space: s.space, DB: s.space.DB(0), Host: s, Opt: &s.opt, Streams: &s.streams, LZF: &s.lzf, Dumps: &s.dumps, Session: c}
	c.out.Room, c.hold.Client = c, c
	c.resetAuth()
	return c
}

func (s *Server) addSession(c *session) {
	c.id = s.sessions.Add(c)
	c.account()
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

// readBuffer returns the buffer for the next read. If the session has no pending input, that is the
// shared buffer and fresh is true. Otherwise it is the spare capacity of c.in.
func (c *session) readBuffer(shared []byte) (buf []byte, fresh bool) {
	if len(c.in) == 0 && !c.isBlocked() {
		return shared, true
	}
	if len(c.in) < c.fetched {
		return c.in[len(c.in):c.fetched], false
	}
	minFree := readSize / 4
	if c.masterLink != nil {
		minFree = readSize // larger reads mean fewer ACKs for the master's clients to wait on
	}
	// Grow by 50%, so that a command with many small arguments is not copied once per packet.
	need := len(c.in) + max(minFree, len(c.in)/2)
	if n := c.parser.Need(); n > len(c.in) {
		minFree, need = min(minFree, n-len(c.in)), c.preallocSize(n)
	}
	if cap(c.in)-len(c.in) < minFree {
		c.growInput(need)
	}
	if end := min(c.parser.Need(), cap(c.in)); end-len(c.in) >= netpoll.ReceiveMin {
		c.fetched = end
		return c.in[len(c.in):end], false
	}
	return c.in[len(c.in):cap(c.in)], false
}

// read reads available input into buf, which must come from readBuffer.
func (c *session) read(buf []byte) (int, error) {
	if len(c.in) >= c.fetched {
		if c.isMigrationSource() {
			buf = buf[:min(len(buf), migrationChunkSize)]
		}
		return c.conn.Read(buf)
	}
	n, err := c.conn.Receive(buf)
	if n == len(buf) {
		c.fetched = 0
	}
	return n, err
}

// preallocSize returns the buffer capacity for a large argument that ends at byte n. A client's
// declared length is allocated in steps. Lengths from the master or a migration source are trusted.
func (c *session) preallocSize(n int) int {
	if n >= minLargeSize {
		n = largeCapacity(n)
	}
	if c.parser.ArgumentStart() >= minLargeSize {
		n = max(n, 2*len(c.in)) // more large arguments may follow
	}
	if c.isMigrationSource() || c.masterLink != nil {
		return n
	}
	return rope.NextCapacity(len(c.in), n)
}

func (c *session) growInput(n int) {
	larger := rope.Append(c.srv.allocBuffer(n), c.in)
	c.srv.recycle(c.in)
	c.in = larger
}

// consume executes the complete commands in fresh, or in c.in if fresh is nil, and buffers the
// remainder.
func (c *session) consume(fresh []byte) {
	buf := fresh
	if fresh == nil {
		buf = c.in
	}
	c.sharedBytes = len(fresh)
	resumable := c.resumable != nil
	c.pipelining = resumable
	used := c.execute(buf)
	if resumable {
		c.pipelining = false
		c.srv.flushEffects()
	}
	c.sharedBytes = 0
	if c.closed {
		return
	}
	c.retainInput(buf[used:], fresh != nil)
	c.queueOutput()
	if c.out.Buf != nil && len(c.out.Buf) == 0 {
		c.releaseOutput() // no command had a reply
	}
	c.account()
}

// retainInput stores unexecuted input in c.in.
func (c *session) retainInput(rest []byte, fresh bool) {
	shared := c.inputShared
	c.inputShared = false
	switch {
	case len(rest) >= minLargeSize && !fresh: // moving it after every command would take quadratic time
		c.in = rest
	case shared:
		c.in = append([]byte(nil), rest...)
	case len(rest) == 0:
		c.srv.recycle(c.in)
		c.in = nil
	case fresh:
		size := max(len(rest), min(c.parser.Need(), readSize))
		c.in = append(c.srv.allocBuffer(size), rest...)
	case len(rest) < len(c.in):
		c.in = append(c.in[:0], rest...)
	}
}

// execute runs the complete commands in buf and returns the number of bytes consumed.
func (c *session) execute(buf []byte) (used int) {
	if c.srv.threads == 0 || c.sharedBytes == 0 { // after an I/O thread's read, the cached clock is still current
		c.srv.cmdMono = c.srv.loop.Mono()
	}
	prefetched := 0 // number of upcoming commands whose keys are prefetched
	for !c.closed && c.closeAfterReply == disconnect.None && c.closeASAP == disconnect.None && !c.isBlocked() && !c.yielded && !c.srv.loop.Stopped {
		if c.srv.sliceOver() && used < len(buf) && c.preempts() {
			return used
		}
		args, n, err := c.parser.Next(buf[used:], c.limits())
		if err != nil {
			c.protocolError(err)
			return len(buf)
		}
		if n == 0 {
			c.ctx.Args = nil // do not pin the last command's memory while idle
			return used
		}
		if prefetched--; prefetched <= 0 && used+n < len(buf) {
			prefetched = c.prefetch(buf[used:])
		}
		if len(args) > 0 && n >= minLargeSize {
			c.runLarge(args, buf[used:], n)
		} else if len(args) > 0 {
			c.run(args)
		} else if c.resumable != nil && c.srv.proxies.ApplyMarker(c.resumable, buf[used:used+n]) {
			c.resumable, c.pipelining = nil, false
		}
		if c.isBlocked() && c.blocked.kind == blockedPaused {
			return used // the command is parsed again when the pause ends
		}
		if c.class != classNormal {
			c.streamed(buf[used:used+n], len(args) > 0)
		}
		used += n
	}
	return used
}

// limits returns the protocol limits, which are stricter for unauthenticated clients.
func (c *session) limits() *resp.Limits {
	if c.class == classMaster {
		return &c.srv.limitsStream
	}
	if c.authSatisfied() {
		return &c.srv.limits
	}
	return &c.srv.limitsNoAuth
}

func (c *session) protocolError(err error) {
	var pe *resp.ProtocolError
	if errors.As(err, &pe) {
		if !c.wantsNoReply() {
			c.out.Error("ERR " + pe.Error())
		}
		c.srv.stats.ErrorReply("ERR")
		c.srv.signals.Protocol(c.example(), pe)
	}
	c.closeAfter(disconnect.ProtocolError)
	c.in, c.fetched = nil, 0
	c.queueOutput()
}

// queryLimitOK closes the session and returns false if its pending input exceeds the limit. The
// parser's argument index counts too, because for many short arguments it is larger than the data.
func (c *session) queryLimitOK() bool {
	trusted := c.masterLink != nil && !c.isBlocked() // the master link is exempt unless it is blocked
	if limit := c.srv.cfg.ClientQueryBufferLimit; limit > 0 && int64(len(c.in)+c.parser.Held()) > limit && !trusted {
		c.close(disconnect.QueryLimit)
		return false
	}
	if c.exceedsUnauthLimit(len(c.in)) {
		c.close(disconnect.QueryLimit)
		return false
	}
	return true
}

type sessionSet = ordered.Map[*session, struct{}]
