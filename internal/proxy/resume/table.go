package resume

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/ordered"
)

const (
	// Retention is how long a session's replies are kept after its last write.
	Retention = 5 * time.Minute
	// maxTableBytes is the table size above which the oldest large replies are dropped.
	maxTableBytes = 64 << 20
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
func (t *Table) Clear() { *t = Table{} }

// Demote discards the records that a master has not propagated yet.
func (t *Table) Demote() { t.unsent = nil }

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
	t.bytes -= int64(e.replies.Memory())
	e.replies.Trim(acked)
	e.replies.extend(replies)
	t.bytes += int64(e.replies.Memory())
	if e.updated = now; t.bytes > maxTableBytes && e.replies.Memory() > maxIdleCapacity {
		t.evict()
	}
	return e
}

// evict drops large stored replies until the table fits in three quarters of maxTableBytes. It starts
// with the oldest, which have most likely reached their clients.
func (t *Table) evict() {
	var large []*entry
	for _, e := range t.entries.All() {
		if e.replies.Memory() > maxIdleCapacity {
			large = append(large, e)
		}
	}
	slices.SortStableFunc(large, func(a, b *entry) int { return cmp.Compare(a.updated, b.updated) })
	for ; len(large) > 0 && t.bytes > maxTableBytes*3/4; large = large[1:] {
		t.trim(large[0], large[0].replies.next)
	}
}

// Acknowledge drops a session's stored replies before request n. Replicas drop them when the session's
// next write is replicated.
func (t *Table) Acknowledge(id ID, n uint64) {
	if e := t.entries.Get(id); e != nil {
		t.trim(e, n)
	}
}

func (t *Table) trim(e *entry, n uint64) {
	t.bytes -= int64(e.replies.Memory())
	e.replies.Trim(n)
	t.bytes += int64(e.replies.Memory())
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
	if t.delete(id) {
		t.unsent = appendRecord(t.unsent, recordDelete, id)
	}
}

func (t *Table) delete(id ID) bool {
	if e := t.entries.Get(id); e != nil {
		t.bytes -= entryBytes + int64(e.replies.Memory())
	}
	return t.entries.Delete(id)
}

// Expire drops replies that are older than [Retention]. Each session's entry remains as a tombstone,
// which keeps the request number of its last write.
func (t *Table) Expire(now time.Duration) {
	for _, e := range t.entries.All() {
		if now-e.updated >= Retention {
			t.bytes -= int64(e.replies.Memory())
			e.replies = Log{first: e.replies.next, next: e.replies.next}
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
