package replication

import (
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/replication/internal/spool"
)

// Stream is a server's replication stream: the backlog and its replication IDs. It retains at least the
// last BacklogSize bytes, and more while a cursor needs them. It is owned by the event loop.
//
// A stream is inactive until a replica, the AOF or a master link needs it. An inactive stream discards
// appended bytes and does not advance its offset, so callers check Active before encoding a command.
type Stream struct {
	ring    ring
	size    int64 // repl-backlog-size
	active  bool
	cursors []*Cursor
	tail    unconfirmedTail
	large   largeCommands

	retention retention
	seeks     seekState

	id              ReplID
	id2             ReplID        // replication ID before the last promotion; "" if none
	id2End          Offset        // id2 is valid up to this offset
	chain           lineage.Chain // the replication ID and the earlier IDs it descends from
	controlStart    Offset        // start of the trailing PING and GETACK commands; see payloadEnd
	endsWithControl bool          // the stream ends with a PING or GETACK
	written         Offset        // offset after the last command that changed data
	mustSync        Offset        // offset after the last command for which SyncNext was called
	syncsNext       bool
	db              int // database of the last SELECT in the stream; -1 unknown

	// estimated is the replication ID given to data that was loaded from disk without an exact offset.
	// See RestoreAtLeast.
	estimated ReplID

	skipped   bool // a replicated command failed locally, first at offset skippedAt
	skippedAt Offset

	newID     func() ReplID
	onFraming func(at Offset, n int)
	onSeek    func(to Offset, db int)
	onJump    func(rewound bool)
}

// OnFraming registers fn to be called with the offset and length of each PING and GETACK that this
// server appends.
func (s *Stream) OnFraming(fn func(at Offset, n int)) { s.onFraming = fn }

// NewStream returns an inactive, empty stream with a new replication ID. backlogSize is in bytes. newID
// generates IDs and is NewReplID outside tests.
func NewStream(backlogSize int64, newID func() ReplID) *Stream {
	s := &Stream{size: backlogSize, newID: newID, db: -1}
	s.restartAt(0)
	s.Renew()
	return s
}

// Dataset returns the replication history and offsets of the data that the stream has produced.
func (s *Stream) Dataset() lineage.Dataset {
	return lineage.Dataset{Chain: s.chain, Offset: int64(s.ring.end), Written: int64(s.written),
		Skipped: s.skipped, SkippedAt: int64(s.skippedAt)}
}

// ID returns master_replid. ID2 returns master_replid2, or "" if it is unset.
func (s *Stream) ID() ReplID  { return s.id }
func (s *Stream) ID2() ReplID { return s.id2 }

// Offset returns master_repl_offset, the total number of bytes appended.
func (s *Stream) Offset() Offset { return s.ring.end }

// Active reports whether appended bytes are kept.
func (s *Stream) Active() bool { return s.active }

// Start returns the oldest offset in the backlog.
func (s *Stream) Start() Offset { return s.ring.first }

// Size returns repl-backlog-size and Memory the backlog's current memory usage, both in bytes.
func (s *Stream) Size() int64   { return s.size }
func (s *Stream) Memory() int64 { return s.ring.memory() + s.retention.memory() }

// DB returns the stream's selected database (repl-stream-db in a snapshot), or -1 if a SELECT will
// precede the next command.
func (s *Stream) DB() int { return s.db }

// Activate creates the backlog at the current offset. It is a no-op if the stream is active.
func (s *Stream) Activate() {
	if !s.active {
		s.active = true
		s.ring.reset(s.ring.end)
	}
}

// Deactivate frees the backlog but keeps the offset. It panics if a cursor is open.
func (s *Stream) Deactivate() {
	if len(s.cursors) > 0 {
		panic("replication: backlog freed while a cursor is open")
	}
	s.active = false
	s.ring.spare = nil
	s.restartAt(s.ring.end)
}

// restartAt discards all bytes, and what is known about them. The next byte has the given offset.
func (s *Stream) restartAt(at Offset) {
	s.ring.reset(at)
	s.retention.clear()
	s.seeks = seekState{selected: selection{-1, at}, gap: gap{span{at, at}, -1}}
	s.jumped(false)
}

// Append copies p verbatim into the stream. p holds encoded commands or bytes forwarded from the
// master.
func (s *Stream) Append(p []byte) {
	if !s.active || len(p) == 0 {
		return
	}
	s.endsWithControl = false
	s.add(p)
	s.endCommand(true)
}

// endCommand accounts for the command that has just been appended.
func (s *Stream) endCommand(changesData bool) {
	if changesData {
		s.written = s.ring.end
	}
	if s.syncsNext {
		s.mustSync, s.syncsNext = s.ring.end, false
	}
	if s.seeks.pinsNext {
		s.seeks.pinned, s.seeks.pinsNext = s.ring.end, false
	}
}

// SyncNext makes a replica that acknowledges only fsynced writes treat the next command or transaction likewise,
// even if it changes no data.
func (s *Stream) SyncNext() { s.syncsNext = true }

// Written returns the offset after the last bytes that change data.
func (s *Stream) Written() Offset { return s.written }

// AppendMessages appends commands that are replicated but change no data, such as PUBLISH.
func (s *Stream) AppendMessages(p []byte) {
	written := s.written
	s.Append(p)
	s.written = written
}

// AppendEffect appends the encoded write command p for database db, preceded by a SELECT if another
// database is selected.
func (s *Stream) AppendEffect(db int, p []byte) {
	if !s.active {
		return
	}
	if db != s.db {
		var b [48]byte
		s.Append(appendSelect(b[:0], db))
		s.SetDB(db)
	}
	s.Append(p)
}

// SetDB records the database selected by bytes passed to Append. -1 forces a SELECT before the next
// AppendEffect.
func (s *Stream) SetDB(db int) {
	if s.db = db; db >= 0 && db != s.seeks.selected.db {
		s.seeks.selected = s.selectionFromHere(db)
	}
}

// appendControl appends a PING or GETACK, neither of which changes data.
func (s *Stream) appendControl(p string) {
	if !s.active {
		return
	}
	if !s.endsWithControl {
		s.endsWithControl, s.controlStart = true, s.ring.end
	}
	if s.onFraming != nil {
		s.onFraming(s.ring.end, len(p))
	}
	s.add([]byte(p))
}

// Ping adds a PING, which changes no data.
func (s *Stream) Ping() { s.appendControl(pingFrame) }

// payloadEnd returns the stream offset excluding trailing PING and GETACK commands. A replica that has
// acknowledged it has all the data.
func (s *Stream) payloadEnd() Offset {
	if s.endsWithControl {
		return s.controlStart
	}
	return s.ring.end
}

func (s *Stream) add(p []byte) {
	if s.ring.append(p) {
		s.trim()
	}
}

// trim frees the blocks that neither the backlog nor a cursor needs.
func (s *Stream) trim() {
	keep := s.tail.limit(s.ring.end-Offset(s.size), s.ring.end, s.large)
	from := s.retention.neededFrom()
	for _, c := range s.cursors {
		needed := c.neededFrom()
		if from = min(from, needed); c.catchUp == nil {
			keep = min(keep, needed)
		}
	}
	s.retention.trim(&s.ring, keep, from)
}

// Resize sets repl-backlog-size, in bytes. Shrinking trims the backlog immediately; a larger backlog
// fills as writes arrive.
func (s *Stream) Resize(size int64) {
	s.size = size
	s.trim()
}

// Adopt takes over the master's replication ID and offset after a full sync, and clears the backlog and
// the secondary ID. It panics if a cursor is open.
func (s *Stream) Adopt(id ReplID, at Offset) {
	if len(s.cursors) > 0 {
		panic("replication: Adopt called while a cursor is open")
	}
	s.resetHistory(id)
	s.tail, s.large = unconfirmedTail{}, nil
	s.active, s.endsWithControl, s.written, s.db = true, false, at, -1
	s.restartAt(at)
}

// Restore resumes from the replication ID and offset saved in a snapshot. A replica keeps the ID. A
// master gets a new one and keeps the saved ID as its secondary ID, so that its replicas can partially
// resync.
func (s *Stream) Restore(id ReplID, at Offset, asMaster bool) {
	s.RestoreDataset(lineage.FromInfo(string(id), "", int64(at), 0), asMaster)
}

// RestoreDataset is like Restore, for persistence files that record the whole replication history d.
func (s *Stream) RestoreDataset(d lineage.Dataset, asMaster bool) {
	own := s.id
	s.Adopt(ReplID(d.Chain.ID()), Offset(d.Offset))
	s.chain, s.written, s.skipped, s.skippedAt = d.Chain, Offset(d.Written), d.Skipped, Offset(d.SkippedAt)
	s.seeks.gap.start, s.seeks.selected = s.written, s.selectionFromHere(-1)
	if asMaster {
		s.branch(own)
	}
}

// RestoreAtLeast is like RestoreDataset for persistence files that may contain writes made after d was
// recorded. Those writes take at least extra bytes of the stream. As the exact offset is unknown, the
// data gets a new replication ID that descends from d. It can be compared with other datasets, but
// cannot be the basis of a partial resync.
func (s *Stream) RestoreAtLeast(d lineage.Dataset, extra int64) {
	s.id = s.id.discontinuous()
	s.RestoreDataset(d, true)
	s.id2, s.id2End, s.estimated = "", 0, s.id
	if extra > 0 {
		s.written = Offset(d.Offset + extra)
	}
	s.restartAt(Offset(d.Offset + max(extra, 0)))
}

// Shift switches to a new replication ID, as on promotion. The previous ID becomes the secondary ID,
// valid for partial resyncs up to the current offset.
func (s *Stream) Shift() {
	s.branch(s.newID())
	s.db = -1
}

// branch forks the replication history under the new ID id. If a replicated command failed locally, the
// fork point is that command, and the old ID is invalid for partial resyncs.
func (s *Stream) branch(id ReplID) {
	if !s.skipped {
		s.switchID(id)
		return
	}
	id = id.discontinuous()
	chain := s.chain.Fork(string(id), int64(s.skippedAt))
	s.resetHistory(id)
	s.chain = chain
}

func (id ReplID) discontinuous() ReplID { return ReplID(lineage.Discontinuous(string(id))) }

// unshift reverts to the secondary ID if nothing was appended under the current ID.
func (s *Stream) unshift() {
	if s.id2 != "" && s.id2End == s.ring.end && len(s.chain) > 1 {
		s.id, s.id2, s.id2End, s.chain = s.id2, "", 0, s.chain[1:]
	}
}

// switchID makes id the replication ID and the previous one the secondary ID.
func (s *Stream) switchID(id ReplID) {
	s.id, s.id2, s.id2End = id, s.id, s.ring.end
	s.chain = s.chain.Fork(string(id), int64(s.ring.end))
}

// Renew starts an unrelated replication history, with a new ID and no secondary ID.
func (s *Stream) Renew() { s.resetHistory(s.newID()) }

func (s *Stream) resetHistory(id ReplID) {
	s.id, s.id2, s.id2End, s.chain, s.skipped = id, "", 0, lineage.Root(string(id)), false
}

// secondOffset returns second_repl_offset, the one-based offset of the first byte not covered by ID2,
// or -1.
func (s *Stream) secondOffset() int64 {
	if s.id2 == "" {
		return -1
	}
	return int64(s.id2End) + 1
}

// Cursor is a consumer's read position in a Stream. The stream retains all bytes from that position on.
type Cursor struct {
	s   *Stream
	pos Offset

	remote bool   // its consumer is a replica or an observer
	acked  Offset // what that consumer is known to have
	// catchUp is set while the consumer reads retained bytes, which are not part of its output buffer.
	catchUp *spool.Reader
}

// Open returns a cursor at offset from, or false if the offset is outside the backlog or the stream is
// inactive. The caller must close the cursor.
func (s *Stream) Open(from Offset) (*Cursor, bool) {
	if from < s.ring.first {
		return nil, false
	}
	return s.open(from, false)
}

// open is like Open, but also accepts a retained offset.
func (s *Stream) open(from Offset, remote bool) (*Cursor, bool) {
	if !s.active || from < s.oldest() || from > s.ring.end {
		return nil, false
	}
	c := &Cursor{s: s, pos: from, remote: remote, acked: from}
	if from < s.ring.first {
		c.beginCatchUp()
	}
	s.cursors = append(s.cursors, c)
	return c, true
}

// Next returns up to one block of unread bytes, or none at the end of the stream. They are valid until
// the stream is next modified.
func (c *Cursor) Next() []byte {
	if c.pos < c.s.ring.first {
		return c.catchUp.At(c.s.retention.spool, int64(c.pos)) // if nil, Options.Wake follows
	}
	p, _ := c.s.ring.at(c.pos)
	return p
}

// CopyTo appends the next n bytes, at most those that Next returns, to b and advances. b may share them
// with the stream.
func (c *Cursor) CopyTo(b *rope.Buffer, n int) {
	if p, shared := c.s.ring.at(c.pos); shared {
		b.Share(p[:n])
	} else {
		b.Append(p[:n])
	}
	c.Advance(n)
}

// Advance moves past n bytes.
func (c *Cursor) Advance(n int) {
	c.pos += Offset(n)
	if c.pos > c.s.ring.end {
		panic("replication: cursor moved past the end of the stream")
	}
	if c.catchUp != nil && c.pos >= c.s.ring.first && c.Lag() <= c.s.size {
		c.catchUp = nil
	}
	if c.pos-c.s.ring.first >= blockSize {
		c.s.trim()
	}
}

// Pos returns the offset of the next byte. Lag returns the number of unread bytes.
func (c *Cursor) Pos() Offset { return c.pos }
func (c *Cursor) Lag() int64  { return int64(c.s.ring.end - c.pos) }

// Close releases the backlog pinned by the cursor. A closed cursor must not be used.
func (c *Cursor) Close() {
	i := slices.Index(c.s.cursors, c)
	if i < 0 {
		panic("replication: cursor closed twice")
	}
	c.s.cursors = slices.Delete(c.s.cursors, i, i+1)
	c.s.trim()
}

const (
	pingFrame   = "*1\r\n$4\r\nPING\r\n"
	getAckFrame = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n"
	probeFrame  = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$5\r\nPROBE\r\n"
	leaseFrame  = "*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$5\r\nLEASE\r\n"
)

func appendSelect(b []byte, db int) []byte {
	n := strconv.Itoa(db)
	b = append(b, "*2\r\n$6\r\nSELECT\r\n$"...)
	b = strconv.AppendInt(b, int64(len(n)), 10)
	b = append(b, "\r\n"...)
	b = append(b, n...)
	return append(b, "\r\n"...)
}
