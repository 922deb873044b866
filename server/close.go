package server

import (
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// close closes the session immediately and removes all references to it.
func (c *session) close(reason disconnect.Reason) {
	if c.closed {
		return
	}
	s := c.srv
	s.stats.Disconnections[reason]++
	c.noteClose(reason)
	level, text := reason.LogLine()
	if e := s.log.WithLevel(level); e.Enabled() {
		e = e.Str("client", c.Addr()).Str("why", reason.String()).Int("bytes", c.memory())
		if c.lastCmd != nil {
			e = e.Str("command", c.lastCmd.Full)
		}
		e.Msg(text)
	}
	c.closed = true
	s.sessions.Delete(c.id)
	c.hold.Close()
	s.unauthenticated.Remove(&c.unauthEntry)
	s.halfClosed.Delete(c)
	c.releaseShare()
	if c.control {
		s.sched.control.Delete(c)
	}
	if c.reserved {
		c.reserved = false
		s.reserve.Remove(c)
	}
	c.cancelBlock()
	s.watches.Reset(&c.watches)
	s.pubsub.UnsubscribeAll(c)
	s.tracker.SetMode(c, tracking.Mode{})
	s.removeMonitor(c)
	s.replicationClosed(c)
	c.endMigrationImport()
	s.restores.DiscardUpload(uploader{c}, "the client disconnected")
	if c.resumable != nil {
		s.proxies.Detach(c.resumable, s.proxyEnding(reason))
	}
	if c.conn != nil {
		c.conn.Close()
	}
	s.collector.Release(c.memory())
	c.in, c.out.Buf, c.full, c.multi = nil, nil, fullBuffers{}, nil
	c.account()
	s.cmdMono = s.loop.Mono() // exclude the cleanup from the next command's duration
}

// closeAfter closes the session once its output is sent. No further commands are executed.
func (c *session) closeAfter(reason disconnect.Reason) {
	if c.closeAfterReply == disconnect.None {
		c.closeAfterReply = reason
	}
}
