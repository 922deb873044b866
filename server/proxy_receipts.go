package server

import (
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/proxy/resume"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist"
)

// resumableSession is the state of a connection on which a proxy has attached a session.
type resumableSession struct {
	id         resume.ID
	generation int64
	numbering  bool       // requests come from the proxy's client; see [resume.Suspend]
	acked      uint64     // the proxy has the replies to the requests before this one
	unrecorded resume.Log // replies that are neither acknowledged nor in a receipt

	logged     bool // the reply to the current request is already in unrecorded
	fullBytes  int  // session.full.bytes at the start of the current reply
	pipelining bool // session.execute is running, and flushes the effects when it returns
}

// memory returns the size of the unrecorded replies in bytes. r may be nil.
func (r *resumableSession) memory() int {
	if r == nil {
		return 0
	}
	return r.unrecorded.Memory()
}

var pingName = []byte("PING")

// maxSharedReceiptBytes limits the effects of a pipeline that share one receipt.
const maxSharedReceiptBytes = 32 << 10

// applyMarker handles a line without a command from a proxy.
func (c *session) applyMarker(line []byte) {
	r, p := c.resumable, &c.srv.proxies
	marker, n, ok := resume.ParseMarker(line)
	if !ok {
		return
	}
	if marker != resume.Ack {
		c.srv.flushEffects()
	}
	switch marker {
	case resume.Ack:
		r.acked = n
		r.unrecorded.Trim(n)
	case resume.Next:
		r.acked, r.numbering = n, true
		r.unrecorded.Reset(n)
	case resume.Suspend:
		r.numbering = false
	case resume.End:
		p.table.End(r.id)
		delete(p.attached, r.id)
		c.resumable = nil
	}
}

// startReply prepares the output buffer and returns the position at which the next reply starts.
func (c *session) startReply() (mark int) {
	c.borrowOutput()
	if c.resumable != nil {
		c.resumable.fullBytes = c.full.bytes
	}
	return len(c.out.Buf)
}

// logReply adds the reply that starts at mark to the session's unrecorded replies, once per request.
func (c *session) logReply(mark int) {
	r := c.resumable
	switch {
	case !r.numbering || r.logged:
	case c.full.bytes != r.fullBytes || mark >= len(c.out.Buf): // the reply spans buffers, or comes later
		r.unrecorded.AddMissing()
	default:
		r.unrecorded.Add(c.out.Buf[mark:])
	}
	r.logged = true
}

// callResumable executes a command of a resumable session and logs its reply before the effects are
// flushed. It reports whether the flush may wait, so that a pipeline of writes shares one receipt.
func (s *Server) callResumable(c *session, cmd *command.Command, args [][]byte, mark int) (deferFlush bool) {
	r, e := c.resumable, &s.effects
	if !r.numbering || e.depth > 0 { // while a script is busy, no other command can write
		s.call(c, cmd, args)
		return false
	}
	deferFlush = r.pipelining && isPlainWrite(cmd) && len(e.stream.buf) < maxSharedReceiptBytes
	if !deferFlush || e.owner != c {
		s.flushEffects()
	}
	e.owner = c
	s.call(c, cmd, args)
	switch {
	case failpoint.Enabled(failpoint.ReadsNotRecorded) && !e.wrote && !c.awaitsReply():
		r.unrecorded.Add(nil)
		r.logged = true
	case !c.awaitsReply():
		c.logReply(mark)
	case c.blocked.kind != blockedKeys && cmd.Has(command.Write):
		// The command writes in several steps, as MIGRATE does. A missing reply prevents a resend.
		c.logReply(mark)
		e.wrote = true
	}
	return deferFlush
}

// isPlainWrite reports whether cmd only modifies keys, and so does not depend on earlier effects having
// reached the replication stream.
func isPlainWrite(cmd *command.Command) bool {
	return cmd.Has(command.Write) && !cmd.Has(frontend.Blocking) && cmd.Added == nil &&
		(cmd.Has(command.Fast) || cmd.Name == "SET" || cmd.Name == "DEL" || cmd.Name == "SETEX" || cmd.Name == "MSET")
}

// flushWithReceipt flushes the effects of a resumable session. If they change data, the session's
// receipt joins them in one transaction.
func (s *Server) flushWithReceipt() bool {
	e, p := &s.effects, &s.proxies
	c, wrote := e.owner, e.wrote
	e.owner, e.wrote = nil, false
	if r := c.resumable; wrote && !failpoint.Enabled(failpoint.NoReceipts) {
		if failpoint.Enabled(failpoint.ReceiptNotAtomic) {
			s.flushEffects()
		}
		if failpoint.Enabled(failpoint.TrimWhenSent) {
			r.acked = max(r.unrecorded.Next(), 1) - 1
			r.unrecorded.Trim(r.acked)
		}
		p.message = p.table.Record(p.message[:0], r.id, c.user.Name(), r.acked, &r.unrecorded, s.loop.TurnMono)
		s.propagate(toAll, max(e.stream.db, 0), pingName, p.message)
	}
	grew := s.flushEffects()
	if grew {
		c.Wrote()
	}
	return grew
}

// handleStreamMessage handles the argument of a PING from the master, the AOF or an RDB file.
func (s *Server) handleStreamMessage(message []byte) {
	if resume.IsMessage(message) {
		s.proxies.table.Apply(message, s.loop.TurnMono)
	} else {
		s.handleSlotMessage(string(message))
	}
}

// ranTableMessage reports whether the session's last command only updated the session table.
func (c *session) ranTableMessage() bool {
	return c.lastCmd.Name == "PING" && len(c.ctx.Args) == 2 && resume.IsMessage(c.ctx.Args[1])
}

// datasetAux returns the RDB aux fields that belong to the dataset: definitions and the session table.
func (s *Server) datasetAux() []persist.Aux {
	aux := s.indexAux()
	for message := range s.proxies.table.Snapshot() {
		aux = append(aux, persist.Aux{Key: rdb.AuxSessions, Value: string(resp.AppendCommand(nil, pingName, message))})
	}
	return aux
}
