package server

import (
	"errors"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/replies"
)

// class is the type of a session in client-output-buffer-limit and CLIENT KILL TYPE.
type class int

// The classes, in the order of client-output-buffer-limit's table.
const (
	classNormal class = iota
	classReplica
	classPubSub
	classMaster // never limited
)

// session is one connection and all the server knows of it. It belongs to the loop.
type session struct {
	srv  *Server
	id   uint64
	conn netpoll.Conn

	// What it sends, and the command that runs.
	parser      resp.Parser
	in          []byte // bytes received and not yet executed; nil when there are none
	ahead       []byte // bytes in Server.ahead, which come first; only within a turn, and while in is empty
	gives       bool   // the command that runs may keep its memory
	given       bool   // the command has kept it: in must not be written to
	lent        int    // bytes of the loop's buffer that are being executed
	fetched     int    // up to where a thread may be reading into in; no more than a large argument needs
	resuming    bool
	yielded     bool // it is in Server.yielded: see yield
	ctx         command.Ctx
	payload     *command.Payload // of the command that runs next: see readsAside
	lastCmd     *command.Command
	scriptFlags command.Flags    // of the script that lastCmd runs, if it runs one
	lastWord    []byte           // the first word of the last command that was looked up
	lastFound   *command.Command // what it names; a container, if it is one

	// What it is sent.
	full      fullBuffers // written before out.Buf
	out       resp.Writer
	aside     []byte // pushes to this session that wait for the reply to its own command
	sent      int    // how much the socket has taken of the first buffer
	fit       replies.Fit
	outQueued bool
	flushed   int // the last flush that an answer waited for: see pace.Flushes
	wantWrite bool
	touched   bool // a command has used keys: see noLoss

	// Output that waits: see holding.
	// While held, it is in Server.held once, and sent <= free <= due <= outputEnd(): nothing
	// beyond free is written, whatever the socket takes.
	held      bool
	free, due int              // up to where output may be written, and once rests is safe
	rests     appendonly.Place // the writes that the output up to due depends on
	heldAt    time.Duration    // since when, since the server started

	// Who it is.
	said          frontend.Said
	user          *acl.User
	authenticated bool              // as user
	hasWaited     bool              // its password may be looked at now: see mustWait
	stranger      frontend.Stranger // its place in Server.strangers, until it has logged in
	class         class
	monitor       bool
	sentinel      bool // it has published a greeting, as only sentinels do

	// How it ends.
	leaves ending // not goesOn: the session ends once its output is written
	doomed ending // not goesOn: it ends with the turn, and its output is not written
	closed bool

	// What it is in the middle of.
	multi        *transaction
	inExec       bool // EXEC is running the queue
	execReplied  bool // EXEC has run it, and applied CLIENT REPLY to each reply
	execTouched  bool // the reply to the last EXEC depends on keys
	watches      []*watchedKey
	watchDirty   bool // a watched key changed: nothing is watched until EXEC has failed
	subs         frontend.Subscriptions
	watchedBytes int // of the keys in watches
	tracks       tracking.Mode
	blocked      *blocked
	again        *blocked // the wait whose command runs again

	// Replication.
	peer    replication.Peer        // what REPLCONF has told
	written appendonly.Place        // how far the stream and the append-only file were after its last write
	replica *replication.Replica    // set while this is a replica's connection
	foreign *foreignReplica         // of a replica that is not Vedette
	upload  *replication.MasterConn // set while this is the connection to our master

	cluster node.ClientState
	fanout  fanoutState

	// Counters and limits.
	created, lastActive int64 // Unix ms
	staleWriter         bool  // it wrote to this server before a planned failover: see demotion
	netIn, netOut       uint64
	calls               uint64
	readAt              time.Duration // when the last bytes came, since the server started
	softSince           int64         // when the soft output limit was first exceeded, Unix ms; 0 not
	counted             int           // bytes that this session is counted with in Server.buffers
	countedAs           *int64
	countedEvictable    bool
	bucket              *holders // of Server.buffers that it is in
}

// connect makes nc a session, or refuses it.
func (s *Server) connect(nc net.Conn) {
	if s.loop.Stopped {
		nc.Close()
		return
	}
	if !s.hasRoom() {
		s.refuse(nc, frontend.ErrTooMany)
		return
	}
	if s.protected() && !frontend.IsLocal(nc) {
		s.refuse(nc, frontend.ErrProtected)
		return
	}
	c := s.newSession()
	conn, err := s.loop.Poller.Add(nc, c)
	if err != nil {
		s.log.Warn().Err(err).Msg("A connection of a client cannot be used")
		return
	}
	c.conn = conn
	conn.SetKeepAlive(time.Duration(s.cfg.TCPKeepAlive) * time.Second)
	s.stats.connections++
	s.addSession(c)
	s.enter(c)
	s.log.Debug().Msgf("Accepted %s", c.addr())
}

func (s *Server) refuse(nc net.Conn, why error) {
	s.stats.rejectedConns++
	frontend.Refuse(nc, why)
}

// newSession is a session with no connection and no place in the table yet.
func (s *Server) newSession() *session {
	s.lastSessionID++
	c := &session{srv: s, id: s.lastSessionID, created: s.loop.TurnWall, lastActive: s.loop.TurnWall,
		fit: replies.NewFit()}
	c.ctx = command.Ctx{Out: &c.out, Lookups: &s.lookups, Space: s.space, DB: s.space.DB(0), Host: s, Opt: &s.opt, Streams: &s.streams, LZF: &s.lzf, Dumps: &s.dumps, Session: c}
	c.out.Room = c
	c.startOver()
	return c
}

func (s *Server) addSession(c *session) {
	s.sessions.Set(c.id, c)
	c.account()
}

// eachSession calls fn for every session in the order they came.
func (s *Server) eachSession(fn func(*session)) {
	for _, c := range s.sessions.All() {
		if !c.closed {
			fn(c)
		}
	}
}

// addr is the peer as CLIENT LIST shows it.
func (c *session) addr() string {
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

// readBuffer is where the next bytes go: the loop's shared buffer when nothing is
// waiting (fresh), else behind what is.
func (c *session) readBuffer(shared []byte) (buf []byte, fresh bool) {
	if len(c.in) == 0 && !c.isBlocked() {
		return shared, true
	}
	if len(c.in) < c.fetched {
		return c.in[len(c.in):c.fetched], false
	}
	least := readSize / 4
	if c.upload != nil {
		least = readSize // each read may cost an acknowledgement, for which the master's clients wait
	}
	// Half as much again, or a command of many small words would be copied once for
	// every packet.
	need := len(c.in) + max(least, len(c.in)/2)
	if n := c.parser.Need(); n > len(c.in) {
		least, need = min(least, n-len(c.in)), c.believed(n)
	}
	if cap(c.in)-len(c.in) < least {
		c.growInput(need)
	}
	if end := min(c.parser.Need(), cap(c.in)); end-len(c.in) >= netpoll.ReceiveMin {
		c.fetched = end
		return c.in[len(c.in):end], false
	}
	return c.in[len(c.in):cap(c.in)], false
}

// read reads what has arrived into buf, which is from readBuffer.
func (c *session) read(buf []byte) (int, error) {
	if len(c.in) >= c.fetched {
		if c.receives() {
			buf = buf[:min(len(buf), moveSlice)]
		}
		return c.conn.Read(buf)
	}
	n, err := c.conn.Receive(buf)
	if n == len(buf) {
		c.fetched = 0
	}
	return n, err
}

// believes limits the room made in advance for a big argument: it is at most this many times the bytes
// that have arrived. So a client that only claims a great length costs little memory.
const believes = 32

// believed is how much room there should be for a big argument that ends after n bytes. Other servers
// say the truth, and their data need not be copied.
func (c *session) believed(n int) int {
	if n >= largeMin {
		n = largeRoom(n)
	}
	if c.receives() || c.upload != nil {
		return n
	}
	return min(n, max(believes*len(c.in), len(c.in)+readSize))
}

func (c *session) growInput(n int) {
	larger := append(c.srv.roomFor(n), c.in...)
	c.srv.recycle(c.in)
	c.in = larger
}

// consume executes the complete commands in fresh, or in what is waiting, and
// keeps the rest.
func (c *session) consume(fresh []byte) {
	buf := fresh
	if fresh == nil {
		buf = c.in
	}
	c.lent = len(fresh)
	used := c.execute(buf)
	c.lent = 0
	if c.closed {
		return
	}
	c.keep(buf[used:], fresh != nil)
	c.queueOutput()
	if c.out.Buf != nil && len(c.out.Buf) == 0 {
		c.releaseOutput() // no command had a reply
	}
	c.account()
}

// keep stores the unexecuted rest of a buffer.
func (c *session) keep(rest []byte, fresh bool) {
	if c.given { // a value has the memory now
		c.in, c.given = slices.Clone(rest), false
		return
	}
	switch {
	case len(rest) == 0:
		c.srv.recycle(c.in)
		c.in = nil
	case fresh:
		size := max(len(rest), min(c.parser.Need(), readSize))
		c.in = append(c.srv.roomFor(size), rest...)
	case len(rest) < len(c.in):
		c.in = append(c.in[:0], rest...)
	}
}

// execute runs the complete commands in buf and returns how many bytes they took.
func (c *session) execute(buf []byte) (used int) {
	if c.srv.threads == 0 || c.lent == 0 { // threads have read: that took no time since the last command
		c.srv.cmdMono = c.srv.loop.Mono()
	}
	warm := 0 // how many of the next commands find their keys in the cache
	for !c.closed && c.leaves == goesOn && c.doomed == goesOn && !c.isBlocked() && !c.yielded && !c.srv.loop.Stopped {
		args, n, err := c.parser.Next(buf[used:], c.limits())
		if err != nil {
			c.protocolError(err)
			return len(buf)
		}
		if n == 0 {
			c.ctx.Args = nil // an idle session does not keep the memory of its last command
			return used
		}
		if warm--; warm <= 0 && used+n < len(buf) {
			warm = c.warm(buf[used:])
		}
		if len(args) > 0 {
			c.give(buf, used, n)
			c.run(args)
			c.takeBack()
		}
		if c.isBlocked() && c.blocked.kind == blockedPaused {
			return used // run again, from its bytes, when the pause ends
		}
		if c.class != classNormal {
			c.streamed(buf[used:used+n], len(args) > 0)
		}
		used += n
	}
	return used
}

// limits are tighter for those who have not said who they are.
func (c *session) limits() *resp.Limits {
	if c.mayAct() {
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
		c.srv.stats.errorReply("ERR")
	}
	c.closeAfter(byProtocol)
	c.in, c.fetched = nil, 0
	c.queueOutput()
}

// queryLimitOK closes a session that has more unexecuted bytes than allowed, with what it
// takes to know where the arguments of a big command are: many short ones take more than
// their bytes.
func (c *session) queryLimitOK() bool {
	trusted := c.upload != nil && !c.isBlocked() // our master, unless it waits for the end of a pause
	if limit := c.srv.cfg.ClientQueryBufferLimit; limit > 0 && int64(len(c.in)+c.parser.Held()) > limit && !trusted {
		c.close(byQueryLimit)
		return false
	}
	if c.tooMuch(len(c.in)) {
		c.close(byQueryLimit)
		return false
	}
	return true
}
