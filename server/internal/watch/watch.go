// Package watch implements WATCH: it finds out whether a key has changed before a client's EXEC.
package watch

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Client holds the watches of one session. The zero value has none.
type Client struct {
	watches  []*watch
	keyBytes int
	failed   bool
}

// watchSize is the approximate overhead of a watch in bytes.
const watchSize = 192

// Len returns the number of watched keys.
func (c *Client) Len() int { return len(c.watches) }

// Memory estimates their size in bytes.
func (c *Client) Memory() int { return len(c.watches)*watchSize + c.keyBytes }

// Failed reports whether a watched key is known to have changed, so that the next EXEC fails.
func (c *Client) Failed() bool { return c.failed }

type watch struct {
	db      int
	key     string
	expired bool // already expired at WATCH time, so deleting it is not a change
}

type watchers = ordered.Map[*Client, *watch]

// Table maps keys to the clients that watch them. It belongs to the event loop.
type Table struct {
	space *keyspace.Space
	byDB  []map[string]*watchers
}

// NewTable returns an empty table.
func NewTable(space *keyspace.Space) *Table {
	return &Table{space: space, byDB: make([]map[string]*watchers, space.Databases())}
}

// Len returns the number of watched keys.
func (t *Table) Len() (n int) {
	for _, keys := range t.byDB {
		n += len(keys)
	}
	return n
}

// Add watches a key, unless c's EXEC is already certain to fail.
func (t *Table) Add(c *Client, db int, key []byte) {
	if c.failed {
		return
	}
	if t.byDB[db] == nil {
		t.byDB[db] = make(map[string]*watchers)
	}
	watching := t.byDB[db][string(key)]
	if watching == nil {
		watching = new(watchers)
		t.byDB[db][string(key)] = watching
	}
	if !watching.Has(c) {
		w := &watch{db: db, key: string(key), expired: t.hasExpired(db, key)}
		watching.Set(c, w)
		c.watches, c.keyBytes = append(c.watches, w), c.keyBytes+len(key)
	}
}

// hasExpired reports whether a key has expired but has not been deleted yet.
func (t *Table) hasExpired(db int, key []byte) bool {
	e, ok := t.space.DB(db).Stored(key)
	return ok && e.Expired()
}

// Reset removes c's watches, and forgets a failure.
func (t *Table) Reset(c *Client) {
	for _, w := range c.watches {
		if watching := t.byDB[w.db][w.key]; watching.Delete(c) && watching.Len() == 0 {
			delete(t.byDB[w.db], w.key)
		}
	}
	*c = Client{}
}

func (t *Table) fail(c *Client) {
	t.Reset(c)
	c.failed = true
}

// Changed reports whether one of c's keys has changed or expired since WATCH.
func (t *Table) Changed(c *Client) bool {
	return c.failed || slices.ContainsFunc(c.watches, func(w *watch) bool { return !w.expired && t.hasExpired(w.db, []byte(w.key)) })
}

// Touch is called after a key has changed.
func (t *Table) Touch(db int, key []byte) {
	if len(t.byDB[db]) > 0 {
		t.touch(db, key, false)
	}
}

// Expiring is called before an expired key is deleted.
func (t *Table) Expiring(db int, key []byte) { t.touch(db, key, true) }

func (t *Table) touch(db int, key []byte, expiring bool) {
	watching := t.byDB[db][string(key)]
	if watching == nil {
		return
	}
	exists := false
	if !expiring {
		_, exists = t.space.DB(db).Stored(key)
	}
	for c, w := range watching.All() {
		if w.expired && !exists {
			w.expired = false
		} else {
			t.fail(c)
		}
	}
}

// Replacing is called before a database's contents are replaced by next, or flushed if next is nil. A watch fails
// if its key is live in either.
func (t *Table) Replacing(db int, next *keyspace.DB) {
	for key, watching := range t.byDB[db] {
		_, inOld := t.space.DB(db).Stored([]byte(key))
		var e keyspace.Entry
		inNew := false
		if next != nil {
			e, inNew = next.Stored([]byte(key))
		}
		for c, w := range watching.All() {
			if inNew && !e.Expired() || inOld && !w.expired {
				t.fail(c)
			} else {
				w.expired = inNew
			}
		}
	}
}

// Moved fails the watches of keys that another cluster node now serves.
func (t *Table) Moved(elsewhere func(key string) bool) {
	for key, watching := range t.byDB[0] {
		if elsewhere(key) {
			for c := range watching.All() {
				t.fail(c)
			}
		}
	}
}
