package sentinel

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// session is one client connection. Its goroutine reads and executes commands sequentially and appends
// the replies to the outbox. Fields are owned by that goroutine unless noted otherwise.
type session struct {
	s      *Sentinel
	id     int64
	conn   net.Conn
	host   netip.Addr // of the client
	out    *outbox
	drop   context.CancelCauseFunc // ends the session from any goroutine, without waiting
	parser resp.Parser
	w      resp.Writer // the reply under construction
	opened time.Time

	user            *acl.User
	authenticated   bool      // not required if the default user has no password
	userSetAt       time.Time // start of the authentication timeout
	attrs           frontend.ClientAttrs
	closeAfterReply bool
	hasDeadline     bool                   // a read deadline is set
	subs            frontend.Subscriptions // other goroutines must hold Sentinel.subscribers.mu
	tracking        tracking.Mode

	// hijack is set by a command that takes over the connection. If it returns a connection, a new
	// session serves that.
	hijack func(conn net.Conn, first []byte) net.Conn
	unread []byte // unprocessed input, passed to hijack

	unauthEntry frontend.UnauthHandle // guarded by clients.mu, as is loggedIn, a copy of authenticated
	loggedIn    bool
	stats       sessionStats

	reserved bool        // was in clients.reserve when it last checked
	refused  atomic.Bool // must leave the reserve; set by any goroutine
}

// sessionStats holds the session state that other goroutines read, mainly for CLIENT LIST.
type sessionStats struct {
	mu       sync.Mutex // guards what follows
	user     *acl.User
	attrs    frontend.ClientAttrs
	last     string // full name of the last command
	active   time.Time
	queued   int // bytes read and not yet executed
	resp     int
	tracking tracking.Mode
}

const (
	readChunk         = 16 << 10        // bytes per read
	maxArgLen         = 1 << 20         // enough for any sentinel command; Redis allows 512 MB
	finalFlushTimeout = 5 * time.Second // write deadline for a closing session's replies
)

// errSessionDone ends a session after its replies are flushed, as for QUIT, a protocol error or a
// hijacked connection.
var errSessionDone = errors.New("session done")

// errUnauthenticatedLimit closes an unauthenticated session whose input or output buffer grows too
// large.
var errUnauthenticatedLimit = errors.New("unauthenticated client exceeded its buffer limit")

// serve serves a connection until it is closed or hijacked, or ctx is canceled.
func (s *Sentinel) serve(ctx context.Context, conn net.Conn) {
	for conn != nil {
		conn = s.serveSession(ctx, conn)
	}
}

// serveSession runs one session. After a peer passes cluster-secret authentication, it returns the
// authenticated connection, which needs a new session.
func (s *Sentinel) serveSession(ctx context.Context, conn net.Conn) (next net.Conn) {
	ctx, drop := context.WithCancelCause(ctx)
	defer drop(nil)
	c := &session{s: s, conn: conn, out: newOutbox(), drop: drop, opened: time.Now()}
	c.host = fairshare.HostOf(address(conn.RemoteAddr()))
	c.stats.active, c.stats.resp = c.opened, 2
	c.resetUser()
	if err := s.admit(c); err != nil {
		s.signals.Connection(conn, err)
		frontend.Refuse(conn, err)
		return nil
	}
	defer s.clients.remove(c)
	c.logInByCertificate()
	defer context.AfterFunc(ctx, c.kill)()

	var wg sync.WaitGroup
	wg.Go(func() { c.out.run(countWriter{conn, &s.stats.bytesOut, &s.stats.writes}) })
	err := c.readLoop(ctx)
	c.unsubscribeAll()
	if errors.Is(context.Cause(ctx), errSlowClient) {
		s.log.Warn().Str("client", c.remote()).Msg("disconnected a slow subscriber")
	}
	if c.hijack == nil && !errors.Is(err, errSessionDone) {
		c.out.close(net.ErrClosed)
	}
	// Flush the remaining replies, with a deadline in case the client is not reading.
	_ = conn.SetWriteDeadline(time.Now().Add(finalFlushTimeout))
	c.out.finish()
	wg.Wait()
	if c.hijack == nil {
		conn.Close()
		return nil
	}
	_ = conn.SetDeadline(time.Time{})
	return c.hijack(conn, c.unread)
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

// readLoop reads and executes commands, and returns the error that ended the session.
func (c *session) readLoop(ctx context.Context) error {
	var buf []byte
	for {
		buf = growReadBuffer(buf, c.parser.Need())
		c.setReadDeadline()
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
			if err = c.readFailed(err); err != nil {
				return err
			}
		}
		buf = append(buf[:0], buf[used:]...)
		if c.needsAuth() && max(len(buf), c.out.size()) > frontend.MaxUnauthBuffer {
			return errUnauthenticatedLimit
		}
		c.recordQueued(len(buf))
	}
}

// growReadBuffer returns buf with capacity for the next read. An idle connection shrinks to one chunk.
// For a large argument, buf grows only as data arrives, so a declared length alone allocates nothing.
func growReadBuffer(buf []byte, need int) []byte {
	if cap(buf) > readChunk*2 && len(buf) < readChunk && need == 0 {
		buf = append(make([]byte, 0, readChunk), buf...)
	}
	if cap(buf)-len(buf) >= readChunk/4 {
		return buf
	}
	return slices.Grow(buf, max(readChunk, min(need-len(buf), len(buf))))
}

// executeAll runs the complete commands in buf and returns the number of bytes consumed. Their replies
// are batched.
func (c *session) executeAll(ctx context.Context, buf []byte) (used int, err error) {
	for err == nil {
		limits := resp.DefaultLimits()
		limits.BulkMax = maxArgLen
		limits.Unauthenticated = c.needsAuth()
		args, n, perr := c.parser.Next(buf[used:], &limits)
		used += n
		switch {
		case perr != nil:
			c.w.Error("ERR " + perr.Error())
			c.s.signals.Protocol(c.example(), perr)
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
	defer c.resetReplyBuffer()
	return c.out.reply(c.w.Buf)
}

// resetReplyBuffer empties the reply buffer, releasing it if it has grown large.
func (c *session) resetReplyBuffer() {
	if c.w.Buf = c.w.Buf[:0]; cap(c.w.Buf) > maxPendingReplyBytes {
		c.w.Buf = nil
	}
}

// execute runs one command, and drops its reply after CLIENT REPLY OFF or SKIP.
func (c *session) execute(ctx context.Context, args [][]byte) error {
	before := len(c.w.Buf)
	err := c.dispatch(ctx, args)
	if c.attrs.Reply.Silent() {
		c.w.Buf = c.w.Buf[:before]
	}
	c.attrs.Reply = c.attrs.Reply.Next()
	if err == nil && c.closeAfterReply {
		err = errSessionDone
	}
	return err
}

// dispatch looks up and runs a command. Command errors are written as replies; a returned error closes
// the session.
func (c *session) dispatch(ctx context.Context, args [][]byte) error {
	c.s.stats.commands.add(1)
	cmd, err := c.s.table.Find(args)
	if cmd == nil && resp.IsHTTP(args[0]) {
		c.warnOfHTTP()
		return errSessionDone
	}
	if refusal := c.reviewCommand(cmd, args, err); refusal != nil {
		err = refusal
	}
	if err == nil {
		err = c.allowed(cmd, args)
	}
	if err == nil && !runsInPause(cmd) {
		err = c.waitWhilePaused(ctx)
	}
	executed := err == nil
	if executed {
		if cmd.Full == "sentinel|raft" && !quorum.IsProof(args) {
			c.s.listeners.Prefer(c.host)
		}
		c.recordCommand(cmd.Full)
		c.tracking.Caching = c.tracking.Caching && strings.HasPrefix(cmd.Full, "client|")
		err = cmd.Run(ctx, c, args)
	}
	if err == nil || errors.Is(err, errSessionDone) {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx) // shutdown or a killed client is not a command error
	}
	c.s.stats.errors.Add(1)
	if forClient, ok := errors.AsType[*resp.Error](err); ok {
		c.noteError(cmd, args, executed, forClient)
		c.w.Error(forClient.Error())
		return nil
	}
	c.s.log.Error().Err(err).Str("cmd", cmd.Full).Str("client", c.conn.RemoteAddr().String()).Msg("a command failed")
	c.w.Error(resp.ErrInternal.Error())
	return nil
}

// warnOfHTTP logs a rate-limited warning that a client sent an HTTP request; see [resp.IsHTTP].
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
	if err := c.checkACL(cmd, args); err != nil {
		return err
	}
	if !c.w.RESP3 && c.subs.Count() > 0 && !cmd.RunsSubscribed() {
		return resp.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / "+
			"(P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.Full)
	}
	return nil
}

func (c *session) recordCommand(full string) {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.last, c.stats.active = full, time.Now()
}

func (c *session) recordQueued(queued int) {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.queued = queued
}
