package proxy

import (
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// A client that gives up closes its connection, and usually retries on another. Its request may then be waiting in
// three places. Package session drops what the proxy holds. This file handles the other two: the client's socket,
// while the proxy was stalled, and the server, which postpones writes during CLIENT PAUSE or flow control.

const (
	// minClientTimeout is the shortest wait after which a close may be a timeout.
	minClientTimeout = 5 * time.Millisecond
	// oneWayPatience is how long requests may be delayed whose client has closed without waiting for any reply.
	oneWayPatience = 500 * time.Millisecond
	// maxRestartTime is the age up to which input that arrived during a handover counts as current.
	maxRestartTime = 2 * time.Second
)

// hangup describes a client that sends nothing more.
type hangup struct {
	noticed bool
	waited  time.Duration // between its last input and its close
	peer    netpoll.Peer
}

// outdates reports whether input that has been unread for the given time must be dropped. inUse means that the
// client has waited for replies before.
func (h hangup) outdates(unreadFor time.Duration, inUse bool) bool {
	switch {
	case unreadFor < session.HalfCloseDelay:
		return false
	case h.waited >= session.HalfCloseDelay:
		return true
	case h.peer == netpoll.PeerReading:
		return false
	}
	return inUse || h.waited >= minClientTimeout || unreadFor >= oneWayPatience
}

// cancels reports whether to pass the close on to a server that has not replied for the given time. That server then
// treats the requests as those of a direct connection. unsent means that it does not have all of them.
func (h hangup) cancels(silence time.Duration, unsent bool) bool {
	waited, gone := min(h.waited, silence), h.peer == netpoll.PeerGone
	switch {
	case h.peer == netpoll.PeerReading:
		return !unsent && waited >= session.HalfCloseDelay // a local relay forwards a close as a half-close
	case unsent:
		return waited >= session.HalfCloseDelay || gone && silence >= oneWayPatience
	}
	return waited >= minClientTimeout || gone && silence >= minClientTimeout
}

// noticeHangup records the first sign of the client's close. waited is a lower bound from the proxy's own clock.
func (c *conn) noticeHangup(waited time.Duration) {
	if !c.hangup.noticed {
		c.hangup = hangup{noticed: true, waited: max(waited, netpoll.SilenceBeforeClose(c.client.Conn))}
	}
}

func (c *conn) inspectPeer() {
	if c.client.Conn == nil {
		c.hangup.peer = netpoll.PeerGone
	} else if c.hangup.peer != netpoll.PeerGone {
		c.hangup.peer = netpoll.PeerOf(c.client.Conn)
	}
}

// inputIsOutdated is called for input that has just been read from a client.
func (l *eventLoop) inputIsOutdated(c *conn) bool {
	if c.raw || !l.poller.HungUp(c.client.Conn) { // with CLIENT REPLY OFF, no client waits
		return false
	}
	c.noticeHangup(0)
	unreadFor, ok := netpoll.InputAge(c.client.Conn)
	if !ok {
		unreadFor = l.stall.justEnded(l.now())
	}
	if c.listenedAt != 0 {
		unreadFor = min(unreadFor, l.now()-c.listenedAt)
	} else if at := l.stall.tookOverAt; at != 0 && l.now()-at < oneWayPatience && unreadFor < maxRestartTime && c.hangup.waited < session.HalfCloseDelay {
		return false
	}
	if unreadFor >= session.HalfCloseDelay {
		c.inspectPeer()
	}
	replies, _ := c.session.Awaited()
	return c.hangup.outdates(unreadFor, replies > 0)
}

// mayCancel reports whether c has requests at its server, and its client has closed or could close unnoticed.
func (c *conn) mayCancel() bool { return (c.eof || c.client.paused) && session.Cancelable(c.session) }

// cancelIfAbandoned cancels the requests of a client that has stopped waiting for them.
func (l *eventLoop) cancelIfAbandoned(c *conn) {
	s := c.session
	if c.eof && l.route.draining && s.HeldFor() > 0 && c.hangup.waited >= minClientTimeout {
		if c.inspectPeer(); c.hangup.peer == netpoll.PeerGone {
			s.Close(session.Abandoned)
		}
	}
	silence := l.now() - max(c.sentAt, c.heardAt)
	if !c.mayCancel() || silence < minClientTimeout || !c.eof && !netpoll.PeerClosed(c.client.Conn) {
		return
	}
	if c.client.Conn != nil {
		c.noticeHangup(0)
	}
	if c.inspectPeer(); c.hangup.cancels(silence, !c.eof || session.HasUnsent(s)) {
		session.Cancel(s)
		l.touch(c)
	}
}

// loopStall is the last time that an event loop did not run when it should have.
type loopStall struct {
	length, endedAt time.Duration
	tookOverAt      time.Duration // when it continued a previous process, or 0
}

// observe takes the start times of two consecutive iterations, and the poll timeout between them.
func (s *loopStall) observe(previous, now, timeout time.Duration) {
	if timeout >= 0 && now-previous-timeout >= session.HalfCloseDelay {
		s.length, s.endedAt = now-previous, now
	}
}

// justEnded returns the length of a stall whose input is still being read, or 0.
func (s *loopStall) justEnded(now time.Duration) time.Duration {
	if now-s.endedAt < session.HalfCloseDelay {
		return s.length
	}
	return 0
}
