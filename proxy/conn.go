package proxy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/tunnel"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

const (
	// lingerTimeout is how long a session waits for the former master to reply to requests that cannot
	// safely be resent to the new one.
	lingerTimeout = 250 * time.Millisecond
	// closeTimeout is how long a connection that is ending may make no progress.
	closeTimeout = 2 * time.Second
	// closeCheckInterval is how often a stalled client whose input is paused is checked for a close.
	closeCheckInterval = 25 * time.Millisecond
)

// conn is a client connection together with its upstream connection. Times are eventLoop.now readings.
type conn struct {
	session        *session.Session
	client, server *socket
	local          bool // the client is on this host
	secured        bool // the client uses TLS
	clientAddr     string
	host           netip.Addr // of clientAddr
	symptoms       connSymptoms

	addr       string             // the data server that is connected, being dialed, or to be tried first
	cancelDial context.CancelFunc // set during a dial of its own connection
	attempt    int                // identifies the latest dial
	attempting bool               // a dial or handshake is running and counts toward maxAttempts
	attemptAt  time.Duration
	heardAt    time.Duration // when the server last sent data, or the dial began
	sentAt     time.Duration // when data was first sent after that; 0 if none was
	served     bool          // the client has had a usable upstream connection

	waiting      bool // the client has no usable upstream connection now
	subscriber   bool // the client is waiting, and has subscriptions or has asked for one
	waitingAt    time.Duration
	leaving      bool // clients are no longer routed to addr
	changesShard bool // nor to its shard
	eof          bool // the client has sent everything
	raw          bool // the session has forwarded untracked bytes
	// upstreamErr is how the upstream connection has ended, while the session still waits for a marker.
	upstreamErr error

	hangup     hangup
	listenedAt time.Duration // when the client was last read, or its backpressure ended; 0 before that
	stop       *session.Stop // nil before the shutdown

	updatedAt time.Duration
	buffered  int // this connection's share of loopStats.BufferedBytes
	dirty     bool
	trimmed   bool
	removed   bool
}

// socket is one side of a conn. Conn is nil while it is closed.
type socket struct {
	netpoll.Conn
	owner           *conn           // nil for one of eventLoop.closing
	tunnel          *upstreamTunnel // set if Conn is, or last was, a stream
	paused, blocked bool
}

func (s *socket) open(poller *netpoll.Poller, nc net.Conn, owner *conn) error {
	c, err := poller.Add(nc, s)
	if err == nil {
		*s = socket{Conn: c, owner: owner}
		c.SetKeepAlive(keepAlive)
	}
	return err
}

func (s *socket) close() {
	if s.Conn != nil {
		s.Close()
		s.Conn = nil
	}
}

func (s *socket) reset() {
	if s.Conn != nil {
		netpoll.Reset(s.Conn)
		s.Conn = nil
	}
}

// flush writes as much of b as the socket accepts. After an error it discards b: the next read reports
// the failure, after any data that the peer sent before.
func (s *socket) flush(b *session.Buffer) {
	if s.Conn == nil {
		b.Discard(b.Len())
		return
	}
	if b.Len() > 0 {
		n, err := s.Write(b.Bytes())
		if err != nil && !errors.Is(err, netpoll.ErrAgain) {
			n = b.Len()
		}
		b.Discard(n)
	}
	if blocked := b.Len() > 0; blocked != s.blocked {
		s.blocked = blocked
		s.WantWrite(blocked)
	}
}

func (s *socket) pause(on bool) {
	if s.Conn != nil && on != s.paused {
		s.paused = on
		s.PauseRead(on)
	}
}

// touch schedules eventLoop.update for c at the end of the event-loop iteration. Batching the writes there
// wakes clients and servers less often.
func (l *eventLoop) touch(c *conn) {
	if !c.dirty {
		c.dirty, l.dirty = true, append(l.dirty, c)
	}
}

func (l *eventLoop) handle(s *socket, ev netpoll.Event) {
	c := s.owner
	if c == nil {
		l.closing.drain(s, l.readBuf)
		return
	}
	if l.touch(c); !ev.Readable {
		return
	}
	switch n, err := s.Read(l.readBuf); {
	case err == nil && s == c.client && l.inputIsOutdated(c) && !session.IsQuit(l.readBuf[:n]):
		c.session.Close(session.Abandoned)
	case err == nil && s == c.client:
		c.listenedAt = l.now()
		c.session.FromClient(l.readBuf[:n])
	case err == nil:
		c.heardAt, c.sentAt = l.now(), 0
		l.nameSlowRequest(c)
		c.session.FromServer(l.readBuf[:n])
	case errors.Is(err, netpoll.ErrAgain):
	case s == c.server && c.session.Linger():
		s.close()
		c.upstreamErr = err
	case s == c.server:
		l.upstreamEnded(c, err)
	default:
		if l.noteClientEnd(c, err); !c.session.Idle() {
			c.session.NoteSilence(netpoll.SilenceBeforeClose(s.Conn))
			c.noticeHangup(l.now() - cmp.Or(c.listenedAt, l.now()))
		}
		// After a half-close, the client still reads. TLS can report that EOF twice.
		if !errors.Is(err, io.EOF) || c.eof && netpoll.Broken(s.Conn) {
			s.close()
		}
		c.eof = true
		c.session.ClientEOF()
		l.cancelIfAbandoned(c)
	}
}

// upstreamEnded tells c's session why its upstream connection has ended.
func (l *eventLoop) upstreamEnded(c *conn, err error) {
	switch c.server.close(); {
	case errors.Is(err, tunnel.ErrBudget):
		c.session.Close(session.BufferLimit)
	case errors.Is(err, tunnel.ErrBroken):
		c.session.TunnelFailed()
	case errors.Is(err, net.ErrClosed): // by package relay, not by the server
		c.session.Leave(false)
	default:
		c.session.Disconnected()
	}
	l.detached(c, "the server closed the connection")
}

// update flushes c's output, and then closes, pauses or redials its sockets as the session's state
// requires.
func (l *eventLoop) update(c *conn) {
	s := c.session
	if c.removed {
		return
	}
	c.updatedAt, c.trimmed = l.now(), false
	if s.LingerEnded() {
		l.upstreamEnded(c, c.upstreamErr)
	}
	awaitsHandover := c.stop != nil && l.stop.update(c, l.now())
	switch {
	case c.server.Conn == nil || s.Phase() != session.Detached:
	case s.Cause() != "":
		l.detached(c, s.Cause())
	default: // the session wants a new connection, although nothing has failed
		c.server.reset()
		l.stopDialing(c)
	}
	if c.leaving && l.mayLeave(c) {
		l.leave(c)
	}
	if s.Phase() == session.Detached {
		l.setWaiting(c, true)
		l.shareFailure(c)
	}
	c.raw = c.raw || s.Phase() == session.Passthrough
	if c.sentAt == 0 && s.ToServer.Len() > 0 {
		c.sentAt = l.now()
	}
	c.server.flush(&s.ToServer)
	c.client.flush(&s.ToClient)
	if c.eof && s.Phase() == session.Passthrough && s.ToServer.Len() == 0 {
		c.forwardEOF()
	} else if session.Canceled(s) && c.server.Conn != nil { // a session that lingers for a marker has none
		c.server.TryCloseWrite()
	}
	if l.shared.LowOnMemory {
		s.Trim()
	}
	l.account(c)
	l.timeRequests(c)
	switch s.Phase() {
	case session.Closed:
		l.stopDialing(c)
		if l.closeUpstream(c); s.ToClient.Len() == 0 {
			l.remove(c)
			return
		}
	case session.Detached:
		if !awaitsHandover {
			l.enqueue(c)
		}
	case session.Handshaking:
		l.setWaiting(c, true)
	default:
		if c.waiting {
			l.established(c)
		}
	}
	if s.NeedsProcess() {
		l.processes.waiting.Set(c, struct{}{})
	}
	if c.client.paused {
		c.listenedAt = l.now()
	}
	c.client.pause(!s.WantsInput())
	c.server.pause(!s.WantsReplies())
	l.schedule(c)
}

// schedule sets the time at which runTimers attends to c.
func (l *eventLoop) schedule(c *conn) {
	at := c.session.WakeAt()
	if next := l.now() + closeCheckInterval; (c.session.WatchesForClose() || c.mayCancel()) && (at == 0 || next < at) {
		at = next
	}
	if at != 0 {
		l.timers.Set(c, at)
	} else if l.timers.Len() > 0 {
		l.timers.Delete(c)
	}
}

func (l *eventLoop) runTimers() {
	if l.timers.Len() == 0 || l.now()-l.timersRanAt < timerResolution {
		return
	}
	l.timersRanAt = l.now()
	for c, at := range l.timers.All() {
		if at > l.now() {
			continue
		}
		if l.cancelIfAbandoned(c); c.mayCancel() && c.session.WakeAt() == 0 && !c.session.WatchesForClose() {
			l.schedule(c) // without an update, which would count as progress
			continue
		}
		if c.session.WatchesForClose() && c.client.Conn != nil && netpoll.PeerClosed(c.client.Conn) {
			c.session.NoteSilence(netpoll.SilenceBeforeClose(c.client.Conn))
			c.session.ClientClosed()
		}
		c.session.Wake()
		l.touch(c)
	}
}

// forwardEOF passes the client's EOF to the server for a session that forwards raw bytes, where only
// the server knows whether replies are outstanding. If the half-close is not possible, the session ends
// after closeTimeout.
func (c *conn) forwardEOF() {
	if c.client.Conn == nil {
		// The client is gone. Close now, because MONITOR output could keep the idle timeout from
		// expiring.
		c.session.Close(session.ClientClosed)
	} else if c.server.Conn != nil {
		c.server.TryCloseWrite()
	}
}

// mayLeave reports whether c should now give up a server to which clients are no longer routed.
func (l *eventLoop) mayLeave(c *conn) bool {
	s := c.session
	if l.readOnly && s.BlocksServer() {
		return false // its request would block the next replica too
	}
	movable := s.CanMove() && (!c.changesShard || s.Quiet())
	return c.waiting || movable || l.now()-l.dialer.routedAt >= lingerTimeout
}

// leave disconnects c from a server to which clients are no longer routed.
func (l *eventLoop) leave(c *conn) {
	if c.changesShard {
		session.LeaveShard(c.session)
	}
	c.session.Leave(l.route.draining)
	c.server.reset()
	l.stopDialing(c)
	c.leaving, c.changesShard = false, false
	c.session.Hold(l.route.draining)
}

func (l *eventLoop) applyTimeouts(c *conn) {
	s, idle := c.session, l.now()-c.updatedAt
	switch {
	case c.waiting && l.now()-c.waitingAt >= l.opts.HoldTimeout, s.HeldFor() >= l.opts.HoldTimeout:
		s.Expire(l.obstacle())
		l.setWaiting(c, false)
	case c.attempting && l.now()-c.attemptAt >= attemptTimeout:
		s.Leave(false)
		l.detached(c, "no response")
	case c.eof && idle >= closeTimeout && s.Phase() == session.Passthrough,
		(c.eof || s.Phase() == session.Closed) && idle >= l.opts.HoldTimeout:
		s.Close(session.ClientClosed)
		c.client.close()
	case s.EndVisit():
		c.addr = ""
	case !c.leaving && !l.shareFailure(c):
		return
	}
	l.touch(c)
}

func (l *eventLoop) remove(c *conn) {
	l.stopDialing(c)
	l.setWaiting(c, false)
	c.server.close()
	c.client.close()
	l.conns.Delete(c)
	l.port.hosts.with(func(h *fairshare.Hosts) { h.Remove(c.host) })
	l.stop.awaited.Delete(c)
	l.release()
	l.timers.Delete(c)
	l.symptoms.clients.Collect(c.clientAddr, &c.symptoms.waits)
	c.removed = true
	l.stats.BufferedBytes -= c.buffered
	reason := c.session.Reason()
	l.stats.Closed[reason]++
	if c.session.SentTLSHandshake() {
		const text = "a TLS handshake on a plaintext port"
		signals.Of(&l.opts.Log).Record(info.SignalUnexpectedTLS, info.SignalProbe, info.Example{Client: c.session.ClientAddr(), Text: text})
		// A warning would be a second signal, which can degrade the deployment.
		l.sampledLog.Info().Str("client", c.session.ClientAddr()).Msg("Closed a client connection after " + text)
	} else if !slices.Contains([]session.Reason{session.ClientClosed, session.ServerClosed, session.Shutdown}, reason) {
		l.sampledLog.Warn().Str("client", c.session.ClientAddr()).Str("reason", string(reason)).Msg("Closed a client connection")
	}
}
