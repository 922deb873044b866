package server

import (
	"errors"
	"io"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// A client may close its sending side and keep reading, as `nc -N` does. Its replies may be held at that time, so
// its session stays until they are sent. TCP does not tell such a client from one that has left.

// readFailed ends the session after a read has returned err.
func (c *session) readFailed(err error) {
	if errors.Is(err, io.EOF) && c.delaysEOF() {
		return
	}
	if c.noteHangup(); !errors.Is(err, io.EOF) || !c.halfClose() {
		c.close(disconnect.PeerHangup)
	}
}

// halfClose is called when c's input has ended. If c has output to send, it stops c's commands, closes c after
// that output, and returns true. As in Redis, a blocked command gets no reply.
func (c *session) halfClose() bool {
	// A proxy never half-closes a session that it can resume. A migration source closes to abort the import.
	if c.pendingBytes() == 0 || !c.isClient() || c.resumable != nil || c.closeAfterReply == disconnect.Tunnel || c.isMigrationSource() {
		return false
	}
	c.cancelBlock()
	c.closeAfter(disconnect.PeerHangup)
	c.pauseRead(true)
	c.queueOutput()
	c.srv.halfClosed.Set(c, struct{}{})
	return true
}

// closeIfReset handles a read event while c's reads are paused. The poller repeats the event for a broken
// connection, so a session that will not read again must be closed here.
func (c *session) closeIfReset() {
	if c.srv.halfClosed.Has(c) && netpoll.Broken(c.conn) {
		c.close(disconnect.PeerHangup)
	}
}

// evictHalfClosed closes half-closed sessions, oldest first, until maxclients allows another client. Otherwise
// clients that time out and reconnect during a stall would use up all slots.
func (s *Server) evictHalfClosed() {
	for c := range s.halfClosed.All() {
		if s.regularSessions() < s.cfg.MaxClients {
			return
		}
		c.close(disconnect.PeerHangup)
	}
}
