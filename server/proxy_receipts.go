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
	// numbering is set while requests come from the proxy's client, and so get sequence numbers. See
	// [resume.Suspend].
	numbering  bool
	acked      uint64     // the proxy has the replies to all requests below this number
	unrecorded resume.Log // replies neither acknowledged by the proxy nor replicated yet
	counted    int        // the size of unrecorded, as included in proxySessions.unrecordedBytes

	logged     bool // the reply to the current request is already in unrecorded
	fullBytes  int  // session.full.bytes at the start of the current reply
	pipelining bool // session.execute is running, and flushes the effects when it returns
}

// memory returns the size in bytes of the replies that are neither acknowledged by the proxy nor
// replicated yet. r may be nil.
func (r *resumableSession) memory() int {
	if r == nil {
		return 0
	}
	return r.unrecorded.Memory()
}

// account records that r's unrecorded replies take the given number of bytes.
func (p *proxySessions) account(r *resumableSession, bytes int) {
	p.unrecordedBytes, r.counted = p.unrecordedBytes+int64(bytes-r.counted), bytes
}

var pingName = []byte("PING")

// maxSharedReceiptBytes limits the size of the pipelined writes that are propagated with a single
// receipt, the replicated record of their replies.
const maxSharedReceiptBytes = 32 << 10

// applyMarker handles a control line that a proxy sends between commands, for example to acknowledge
// replies or to set the next request number.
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
		p.table.Acknowledge(r.id, n)
	case resume.Next:
		r.acked, r.numbering = n, true
		r.unrecorded.Reset(n)
	case resume.Suspend:
		r.numbering = false
	case resume.End:
		p.table.End(r.id)
		delete(p.attached, r.id)
		p.account(r, 0)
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

// logReply saves the reply that starts at output position mark, so that it can be replicated with the
// session's next write. It does so once per request.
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

// callResumable executes a command of a proxy session and saves its reply before its writes are
// propagated. It reports whether propagation may wait, so that the replies to pipelined writes are
// replicated in one message (a receipt).
func (s *Server) callResumable(c *session, cmd *command.Command, args [][]byte, mark int) (deferFlush bool) {
	r, e := c.resumable, &s.effects
	// depth > 0 means that a script is busy. No other command can write then, so no reply is saved.
	if !r.numbering || e.depth > 0 {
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
		// The command writes in several steps, as MIGRATE does. Record its reply as missing, so that
		// the proxy does not resend it after a failover.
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

// flushWithReceipt propagates the pending commands of a proxy session. If they change data, the
// session's unacknowledged replies (its receipt) are propagated in the same transaction.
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
		if cap(p.message) > maxRetainedScratch {
			p.message = nil
		}
	}
	grew := s.flushEffects()
	if grew {
		c.Wrote()
	}
	return grew
}

// handleStreamMessage handles an internal message, which is carried as the argument of a PING from the
// master, the AOF or an RDB file.
func (s *Server) handleStreamMessage(message []byte) {
	if resume.IsMessage(message) {
		s.proxies.table.Apply(message, s.loop.TurnMono)
	} else {
		s.handleSlotMessage(string(message))
	}
}

// ranTableMessage reports whether the session's last command only updated the table of proxy sessions.
func (c *session) ranTableMessage() bool {
	return c.lastCmd.Name == "PING" && len(c.ctx.Args) == 2 && resume.IsMessage(c.ctx.Args[1])
}

// datasetAux returns the RDB aux fields that belong to the dataset: those of indexAux, and the table of
// proxy sessions.
func (s *Server) datasetAux() []persist.Aux {
	aux := s.indexAux()
	for message := range s.proxies.table.Snapshot() {
		aux = append(aux, persist.Aux{Key: rdb.AuxSessions, Value: string(resp.AppendCommand(nil, pingName, message))})
	}
	return aux
}
