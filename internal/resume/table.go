package resume

import (
	"crypto/sha256"
	"time"

	"github.com/vedette-ha/vedette/internal/ordered"
)

const (
	// Retention is how long a session's replies are kept after its last write.
	Retention = 5 * time.Minute
	// The oldest large replies are dropped once they take more than maxmemory divided by memoryShare, within
	// these limits. The other entries are as small as a connection's own state.
	memoryShare                  = 8
	minTableBytes, maxTableBytes = 1 << 20, 64 << 20
	// maxOrphans is the number of expired sessions without a connection at which a master purges them.
	maxOrphans = 10_000
	// entryBytes estimates the memory of an entry without its replies.
	entryBytes = 160
)

// ID identifies a session or a table.
type ID [12]byte

// SessionID derives a session's ID from the secret that the proxy has chosen. Only the ID is
// replicated, so a reader of the AOF or of MONITOR cannot take over a session.
func SessionID(secret []byte) ID {
	sum := sha256.Sum256(secret)
	return ID(sum[:])
}

// Table holds the stored replies of all proxy sessions that have written. The zero value is empty and
// has no ID. Times are readings of the caller's monotonic clock. A Table is not safe for concurrent
// use.
type Table struct {
	id      ID
	entries ordered.Map[ID, *entry]
	bytes   int64
	// large holds the entries with more than maxIdleCapacity of replies, least recently written first.
	large      ordered.Map[ID, *entry]
	largeBytes int64
	maxMemory  uint64 // the server's setting; 0 means none
	// released holds the sessions whose large replies the master has dropped, but the replicas still have.
	released ordered.Map[ID, struct{}]
	// unsent holds table updates that are replicated with the next write of any session. Propagated on
	// their own, they would make an idle or partitioned master look as if it had accepted writes.
	unsent []byte
}

type entry struct {
	user    string
	replies Log
	updated time.Duration
}

// ID returns the table ID, or the zero ID if there is none.
func (t *Table) ID() ID { return t.id }

// Len returns the number of sessions.
func (t *Table) Len() int { return t.entries.Len() }

// Memory returns the estimated size of the table in bytes.
func (t *Table) Memory() int64 { return t.bytes }

// Clear forgets all sessions and the table ID. Call it when the dataset is replaced.
func (t *Table) Clear() { *t = Table{maxMemory: t.maxMemory} }

// Demote discards the records that a master has not propagated yet.
func (t *Table) Demote() { t.unsent, t.released = nil, ordered.Map[ID, struct{}]{} }

// SetMaxMemory limits the table according to the server's maxmemory.
func (t *Table) SetMaxMemory(bytes uint64) {
	t.maxMemory = bytes
	t.evict()
}

func (t *Table) limit() int64 {
	if t.maxMemory == 0 {
		return maxTableBytes
	}
	return int64(min(max(t.maxMemory/memoryShare, minTableBytes), maxTableBytes))
}

// Begin assigns the table ID and returns the message to propagate. Having an ID means that a table has
// missed no update. Only the next message from Record repeats the ID. If later ones did, a replica that
// missed a message would regain the ID and appear complete.
func (t *Table) Begin(id ID) []byte {
	t.id, t.unsent = id, appendRecord(t.unsent, recordTable, id)
	return appendRecord([]byte(messagePrefix), recordTable, id)
}

// Record moves replies into a session's entry, drops those before acked, and appends the message to
// propagate to dst.
func (t *Table) Record(dst []byte, id ID, user string, acked uint64, replies *Log, now time.Duration) []byte {
	dst = append(append(dst, messagePrefix...), t.unsent...)
	dst = appendReceipt(dst, id, user, acked, replies)
	t.store(id, acked, replies, now).user, t.unsent = user, nil
	t.released.Delete(id)
	replies.Reset(replies.next)
	return dst
}

func (t *Table) store(id ID, acked uint64, replies *Log, now time.Duration) *entry {
	e := t.entries.Get(id)
	if e == nil {
		e = new(entry)
		t.entries.Set(id, e)
		t.bytes += entryBytes
	}
	t.large.Delete(id) // to move it to the end
	t.change(id, e, func(l *Log) {
		l.Trim(acked)
		l.extend(replies)
	})
	e.updated = now
	t.evict()
	return e
}

func (e *entry) isLarge() bool { return e.replies.Memory() > maxIdleCapacity }

// change applies edit to the replies of an entry, and accounts for their memory.
func (t *Table) change(id ID, e *entry, edit func(*Log)) {
	before := int64(e.replies.Memory())
	if e.isLarge() {
		t.largeBytes -= before
	}
	edit(&e.replies)
	after := int64(e.replies.Memory())
	if t.bytes += after - before; e.isLarge() {
		t.largeBytes += after
		t.large.Set(id, e)
	} else if before > maxIdleCapacity {
		t.large.Delete(id)
	}
}

// dropReplies keeps only the request number of a session's last write.
func dropReplies(l *Log) { *l = Log{first: l.next, next: l.next} }

// evict drops large stored replies until they fit the limit. It starts with the sessions that have more than an
// equal share of it, and among those with the oldest, which have most likely reached their clients.
func (t *Table) evict() {
	if t.largeBytes <= t.limit() {
		return
	}
	target := t.limit() * 3 / 4
	share := target / int64(t.large.Len()) // the entries within it fit the target together
	for id, e := range t.large.All() {
		if t.largeBytes > target && int64(e.replies.Memory()) > share {
			t.change(id, e, dropReplies)
		}
	}
}

// Acknowledge drops a session's stored replies before request n. Replicas drop them with the session's
// next write, or with [Table.Releases].
func (t *Table) Acknowledge(id ID, n uint64) {
	if e := t.entries.Get(id); e != nil {
		if e.isLarge() && n > e.replies.first {
			t.released.Set(id, struct{}{})
		}
		t.change(id, e, func(l *Log) { l.Trim(n) })
	}
}

// Releases returns the message that makes replicas drop the large replies that the master has dropped, or
// nil if there are none. The message is not a write, and losing it is harmless.
func (t *Table) Releases() []byte {
	if t.released.Len() == 0 {
		return nil
	}
	message := []byte(messagePrefix)
	for id := range t.released.All() {
		if e := t.entries.Get(id); e == nil {
			message = appendRecord(message, recordDelete, id)
		} else {
			message = appendReceipt(message, id, e.user, e.replies.first, &Log{first: e.replies.next, next: e.replies.next})
		}
	}
	t.released = ordered.Map[ID, struct{}]{}
	return message
}

// Replies returns a session's stored replies, concatenated, starting at request number from. If known
// is true, no request after these replies has changed the dataset. next is the number after the
// session's last recorded request, or 0.
//
// table is the table ID that the session was last given. If it still matches, a session without an
// entry is known not to have written.
func (t *Table) Replies(id, table ID, user string, from uint64) (replies []byte, next uint64, known bool) {
	e := t.entries.Get(id)
	if e == nil {
		return nil, 0, table == t.id && table != ID{}
	}
	if e.user != user && from < e.replies.next {
		return nil, 0, false
	}
	replies, known = e.replies.from(from)
	return replies, e.replies.next, known
}

// End deletes a session that will not be resumed. The deletion is replicated with the next write of any
// session.
func (t *Table) End(id ID) {
	if t.large.Has(id) {
		t.released.Set(id, struct{}{})
	}
	if t.delete(id) {
		t.unsent = appendRecord(t.unsent, recordDelete, id)
	}
}

func (t *Table) delete(id ID) bool {
	if e := t.entries.Get(id); e != nil {
		t.change(id, e, dropReplies)
		t.bytes -= entryBytes
	}
	return t.entries.Delete(id)
}

// Expire drops replies that are older than [Retention]. Each session's entry remains as a tombstone,
// which keeps the request number of its last write.
func (t *Table) Expire(now time.Duration) {
	for id, e := range t.entries.All() {
		if now-e.updated >= Retention {
			t.change(id, e, dropReplies)
		}
	}
}

// Purge deletes expired sessions without a connection once there are maxOrphans of them. It then
// replaces the table ID with newID, so that a purged session is not mistaken for one that never wrote.
// Only a master calls it.
func (t *Table) Purge(now time.Duration, connected func(ID) bool, newID ID) {
	var orphans []ID
	for id, e := range t.entries.All() {
		if now-e.updated >= Retention && !connected(id) {
			orphans = append(orphans, id)
		}
	}
	if len(orphans) < maxOrphans {
		return
	}
	t.id, t.unsent = newID, appendRecord(t.unsent, recordTable, newID)
	for _, id := range orphans {
		t.End(id)
	}
}
