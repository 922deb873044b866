package sentinel

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// session is one client of the sentinel port. Its goroutine reads, executes one command after the other and
// appends the replies to the outbox. Only that goroutine may use the fields, unless a comment says more.
type session struct {
	s      *Sentinel
	id     int64
	conn   net.Conn
	out    *outbox
	drop   context.CancelCauseFunc // ends the session from any goroutine, without waiting
	parser resp.Parser
	w      resp.Writer // the reply under construction
	opened time.Time

	user          *acl.User
	authenticated bool      // logged in; the default user may do without
	became        time.Time // when it became this user's
	said          frontend.Said
	leaving       bool                   // ends after the current reply
	expires       bool                   // reads have a deadline
	subs          frontend.Subscriptions // guarded by Sentinel.subscribers, for others
	tracking      tracking.Mode

	// handOver is set by a command that takes the connection away from the session. It may return a
	// connection, which then gets a new session.
	handOver func(conn net.Conn, first []byte) net.Conn
	unread   []byte // bytes read and not executed, for handOver

	stranger frontend.Stranger // guarded by clients.mu, as is loggedIn: authenticated, for others
	loggedIn bool
	stats    sessionStats
}

// sessionStats is what CLIENT LIST of other sessions shows of this one.
type sessionStats struct {
	mu       sync.Mutex // guards what follows
	user     *acl.User
	said     frontend.Said
	last     string // full name of the last command
	active   time.Time
	queued   int // bytes read and not yet executed
	resp     int
	tracking tracking.Mode
}

const (
	readChunk       = 16 << 10        // how much one read asks for
	longestArgument = 1 << 20         // no command of a sentinel needs a longer one; Redis allows 512 MB
	partingTimeout  = 5 * time.Second // for the last replies of a session
)

// errSessionDone ends a session once its replies are written: QUIT, a protocol
// error, a connection handed over.
var errSessionDone = errors.New("session done")

// errStranger ends the session of a client that has not logged in and sends too much, or does not read.
var errStranger = errors.New("it has not logged in")

// serve serves a connection. It returns when the client is gone or was killed, ctx has ended, or the
// connection was handed over.
func (s *Sentinel) serve(ctx context.Context, conn net.Conn) {
	for conn != nil {
		conn = s.serveSession(ctx, conn)
	}
}

// serveSession serves one client until it is gone. It returns a connection if that needs a new session: the
// one of a sentinel that has proved the cluster-secret.
func (s *Sentinel) serveSession(ctx context.Context, conn net.Conn) (next net.Conn) {
	ctx, drop := context.WithCancelCause(ctx)
	defer drop(nil)
	c := &session{s: s, conn: conn, out: newOutbox(), drop: drop, opened: time.Now()}
	c.stats.active, c.stats.resp = c.opened, 2
	c.startOver()
	if err := s.admit(c); err != nil {
		frontend.Refuse(conn, err)
		return nil
	}
	defer s.clients.remove(c)
	defer context.AfterFunc(ctx, c.kill)()

	var wg sync.WaitGroup
	wg.Go(func() { c.out.run(countWriter{conn, &s.stats.bytesOut, &s.stats.writes}) })
	err := c.readLoop(ctx)
	c.unsubscribeAll()
	if errors.Is(context.Cause(ctx), errSlowClient) {
		s.log.Warn().Str("client", c.remote()).Msg("subscriber is too slow, dropped")
	}
	if c.handOver == nil && !errors.Is(err, errSessionDone) {
		c.out.close(net.ErrClosed)
	}
	// The last replies are still written, unless the client does not read them in time.
	_ = conn.SetWriteDeadline(time.Now().Add(partingTimeout))
	c.out.finish()
	wg.Wait()
	if c.handOver == nil {
		conn.Close()
		return nil
	}
	_ = conn.SetDeadline(time.Time{})
	return c.handOver(conn, c.unread)
}

// countWriter counts what it writes, in bytes and in calls.
type countWriter struct {
	w     io.Writer
	n     *meter
	calls *atomic.Int64
}

func (c countWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n.add(int64(n))
	c.calls.Add(1)
	return n, err
}

// admit registers a new connection. If maxclients is reached or protected mode forbids it, it returns the
// error for the client.
func (s *Sentinel) admit(c *session) error {
	if s.protected() && !frontend.IsLocal(c.conn) {
		s.clients.reject()
		return frontend.ErrProtected
	}
	return s.clients.add(c, time.Since(s.started))
}

// kill ends the session from any goroutine. Nothing more is written.
func (c *session) kill() {
	c.out.close(net.ErrClosed)
	c.conn.Close()
}

// readLoop reads and executes commands until the session ends, and returns why it did.
func (c *session) readLoop(ctx context.Context) error {
	var buf []byte
	for {
		buf = room(buf, c.parser.Need())
		c.expire()
		n, err := c.conn.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		c.s.stats.bytesIn.add(int64(n))
		c.s.stats.reads.Add(1)
		used, execErr := c.executeAll(ctx, buf)
		if execErr != nil {
			c.unread = buf[used:]
			return execErr
		}
		if err != nil {
			return err
		}
		buf = append(buf[:0], buf[used:]...)
		if c.needsAuth() && max(len(buf), c.out.size()) > frontend.StrangerMost {
			return errStranger
		}
		c.noteActivity(len(buf))
	}
}

// room returns buf with space for the next read. An idle connection keeps one chunk. For a big argument buf
// grows as its bytes arrive: a length that is only announced costs no memory.
func room(buf []byte, need int) []byte {
	if cap(buf) > readChunk*2 && len(buf) < readChunk && need == 0 {
		buf = append(make([]byte, 0, readChunk), buf...)
	}
	if cap(buf)-len(buf) >= readChunk/4 {
		return buf
	}
	return slices.Grow(buf, max(readChunk, min(need-len(buf), len(buf))))
}

// executeAll runs the complete commands at the start of buf, and returns how many bytes they took. Their
// replies are sent together.
func (c *session) executeAll(ctx context.Context, buf []byte) (used int, err error) {
	for err == nil {
		limits := resp.DefaultLimits()
		limits.BulkMax = longestArgument
		limits.Unauthenticated = c.needsAuth()
		args, n, perr := c.parser.Next(buf[used:], &limits)
		used += n
		switch {
		case perr != nil:
			c.w.Error("ERR " + perr.Error())
			err = errSessionDone
		case len(args) > 0:
			err = c.execute(ctx, args)
		case n == 0:
			return used, c.flush()
		}
		if len(c.w.Buf) > readChunk {
			err = errors.Join(err, c.flush())
		}
	}
	return used, errors.Join(err, c.flush())
}

// flush hands the replies so far to the outbox.
func (c *session) flush() error {
	if len(c.w.Buf) == 0 {
		return nil
	}
	defer c.flushed()
	return c.out.reply(c.w.Buf)
}

// flushed makes room for the next replies.
func (c *session) flushed() {
	if c.w.Buf = c.w.Buf[:0]; cap(c.w.Buf) > outboxReplies {
		c.w.Buf = nil
	}
}

// execute runs one command, and drops its reply after CLIENT REPLY OFF or SKIP.
func (c *session) execute(ctx context.Context, args [][]byte) error {
	before := len(c.w.Buf)
	err := c.dispatch(ctx, args)
	if c.said.Reply.Silent() {
		c.w.Buf = c.w.Buf[:before]
	}
	c.said.Reply = c.said.Reply.Next()
	if err == nil && c.leaving {
		err = errSessionDone
	}
	return err
}

// dispatch finds and runs the command. An error it returns ends the session; errors
// for the client are written.
func (c *session) dispatch(ctx context.Context, args [][]byte) error {
	c.s.stats.commands.add(1)
	cmd, err := c.s.table.Find(args)
	if cmd == nil && resp.IsHTTP(args[0]) {
		c.warnOfHTTP()
		return errSessionDone
	}
	if err == nil {
		err = c.allowed(cmd, args)
	}
	if err == nil && !runsInPause(cmd) {
		err = c.waitOut(ctx)
	}
	if err == nil {
		c.noteCommand(cmd.Full)
		c.tracking.Caching = c.tracking.Caching && strings.HasPrefix(cmd.Full, "client|")
		err = cmd.Run(ctx, c, args)
	}
	if err == nil || errors.Is(err, errSessionDone) {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx) // the sentinel ends, or the client was killed: nothing has failed
	}
	c.s.stats.errors.Add(1)
	var forClient *resp.Error
	if errors.As(err, &forClient) {
		c.w.Error(forClient.Error())
		return nil
	}
	c.s.log.Error().Err(err).Str("cmd", cmd.Full).Str("client", c.conn.RemoteAddr().String()).Msg("a command failed")
	c.w.Error(resp.ErrInternal.Error())
	return nil
}

// warnOfHTTP logs that a client speaks HTTP: see [resp.IsHTTP].
func (c *session) warnOfHTTP() {
	last, now := c.s.httpWarned.Load(), time.Now()
	if last != nil && now.Sub(*last) < resp.HTTPWarningPeriod || !c.s.httpWarned.CompareAndSwap(last, &now) {
		return
	}
	c.s.log.Warn().Msgf(resp.HTTPWarning, c.conn.RemoteAddr())
}

// allowed returns an error for the client if the session may not run this command now.
func (c *session) allowed(cmd *command, args [][]byte) error {
	if cmd.Full == "sentinel|raft" && quorum.IsProof(args) {
		return nil
	}
	if !cmd.Has(frontend.NoAuth) && c.needsAuth() {
		return resp.ErrNoAuth
	}
	if err := c.permitted(cmd, args); err != nil {
		return err
	}
	if !c.w.RESP3 && c.subs.Count() > 0 && !cmd.RunsSubscribed() {
		return resp.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / "+
			"(P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.Full)
	}
	return nil
}

func (c *session) noteCommand(full string) {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.last, c.stats.active = full, time.Now()
}

func (c *session) noteActivity(queued int) {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.queued = queued
}
