package proxied

import (
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/resume"
)

// maxRetainedReceipt is the largest receipt buffer that is reused, in bytes.
const maxRetainedReceipt = 1 << 20

// Session is the state of a connection on which a proxy has attached a session.
type Session struct {
	// Redirected is set if the session's port belongs to no shard of the cluster, so that it may use no key.
	Redirected bool

	conn       Conn
	id         resume.ID
	generation int64

	numbering  bool
	acked      uint64         // the proxy has the replies to all requests below this number
	unrecorded resume.Pending // replies neither acknowledged by the proxy nor replicated yet
	counted    int            // the size of unrecorded, as included in Sessions.unrecordedBytes
	logged     bool           // the reply to the current request is already in unrecorded
	writesEnd  uint64         // the number after the last write, if only reads have followed before its receipt; or 0
}

// BeginRequest says whether the next request is a read after a write that has no receipt yet. The receipt includes
// such reads only if another write follows them.
func (r *Session) BeginRequest(readsAfterWrite bool) {
	if !readsAfterWrite {
		r.writesEnd = 0
	} else if r.writesEnd == 0 {
		r.writesEnd = r.unrecorded.Next()
	}
}

// Numbering reports whether requests come from the proxy's client, and so get sequence numbers. See
// [resume.Suspend].
func (r *Session) Numbering() bool { return r.numbering }

// RequestOrdinal returns the number of the current request plus 1, or 0 if it has none. r may be nil.
func (r *Session) RequestOrdinal() int64 {
	if r == nil || !r.numbering {
		return 0
	}
	return int64(r.unrecorded.Next()) + 1
}

// Memory returns the size in bytes of the replies that are neither acknowledged by the proxy nor
// replicated yet. r may be nil.
func (r *Session) Memory() int {
	if r == nil {
		return 0
	}
	return r.unrecorded.Memory()
}

// LogReply saves the reply to the current request, so that it can be replicated with the session's next
// write. Of this method, LogShared and LogMissing, only the first call per request has an effect.
func (r *Session) LogReply(reply []byte) {
	if r.numbering && !r.logged {
		r.unrecorded.Add(reply)
	}
	r.logged = true
}

// LogShared is like LogReply, but keeps references to the parts of the reply. They must never be modified.
func (r *Session) LogShared(parts ...[]byte) {
	if r.numbering && !r.logged {
		r.unrecorded.AddShared(parts...)
	}
	r.logged = true
}

// LogMissing is like LogReply for a reply that cannot be saved.
func (r *Session) LogMissing() {
	if r.numbering && !r.logged {
		r.unrecorded.AddMissing()
	}
	r.logged = true
}

// EndRequest is called after the current request has its reply.
func (r *Session) EndRequest() { r.logged = false }

// Account records that r's unrecorded replies take the given number of bytes.
func (p *Sessions) Account(r *Session, bytes int) {
	p.unrecordedBytes, r.counted = p.unrecordedBytes+int64(bytes-r.counted), bytes
}

// ApplyMarker handles a control line that a proxy sends between commands, for example to acknowledge
// replies or to set the next request number. It reports whether the line ends the session.
func (p *Sessions) ApplyMarker(r *Session, line []byte) (ended bool) {
	marker, n, ok := resume.ParseMarker(line)
	if !ok {
		return false
	}
	if marker != resume.Ack {
		p.host.Flush()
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
		p.Account(r, 0)
	}
	return marker == resume.End
}

// Record moves r's unacknowledged replies to the table. It returns the receipt, which must be propagated in
// one transaction with r's writes and is valid until the next call.
func (p *Sessions) Record(r *Session, user string) []byte {
	if failpoint.Enabled(failpoint.TrimWhenSent) {
		r.acked = max(r.unrecorded.Next(), 1) - 1
		r.unrecorded.Trim(r.acked)
	}
	replies := r.unrecorded.Flatten()
	if r.writesEnd > 0 {
		replies = new(replies.Before(r.writesEnd))
	}
	receipt := p.table.Record(p.message[:0], r.id, user, r.acked, replies, p.loop.TurnMono)
	r.unrecorded.Trim(replies.Next())
	if p.message = receipt; cap(receipt) > maxRetainedReceipt {
		p.message = nil
	}
	return receipt
}
