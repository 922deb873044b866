// Package expiry deletes expired keys and hash fields that no command accesses.
package expiry

import (
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/stats"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Cycle] needs from the server.
type Host interface {
	Allows(admission.Activity) bool
	// ExpireFields examines up to limit fields of a hash, and propagates the deletion of the expired ones.
	ExpireFields(db *keyspace.DB, key []byte, limit int)
	// Took reports an event to the latency monitor.
	Took(event string, d time.Duration)
}

// Cycle is active expiration. It belongs to the event loop.
type Cycle struct {
	Disabled bool // DEBUG SET-ACTIVE-EXPIRE 0

	host  Host
	cfg   *config.Config
	loop  *loop.Loop
	space *keyspace.Space
	stats *stats.Counters
	local localExpires
}

const (
	// expireSharePercent is the percentage of time the cycle may use at active-expire-effort 1. Each further
	// level adds 2.
	expireSharePercent = 25
	// localBudget limits the time for a writable replica's own keys.
	localBudget = time.Millisecond
)

// New returns a cycle for space.
func New(host Host, cfg *config.Config, l *loop.Loop, space *keyspace.Space, counters *stats.Counters) *Cycle {
	return &Cycle{host: host, cfg: cfg, loop: l, space: space, stats: counters}
}

// Run expires keys for a share of period, if the server's state allows it.
func (c *Cycle) Run(period time.Duration) {
	if c.Disabled {
		return
	}
	if len(c.local) > 0 && c.host.Allows(admission.LocalExpiry) {
		c.expireLocal(c.loop.Within(localBudget))
	}
	if !c.host.Allows(admission.Expiry) {
		return
	}
	start := c.loop.Mono()
	share := time.Duration(expireSharePercent + 2*(c.cfg.ActiveExpireEffort-1))
	more := c.loop.Within(period * share / 100)
	r := c.space.ActiveExpire(c.cfg.ActiveExpireEffort, more)
	c.expireFields(more)
	took := c.loop.Mono() - start
	c.stats.ExpireCycleUsec += uint64(took.Microseconds())
	c.host.Took("expire-cycle", took)
	if r.TimeUp {
		c.stats.ExpireCapReached++
	}
	current := 0.0
	if r.Sampled > 0 {
		current = float64(r.Expired) / float64(r.Sampled)
	}
	c.stats.ExpiredStalePerc = current*5 + c.stats.ExpiredStalePerc*0.95
}

const (
	// fieldSampleSize is the number of hashes with field TTLs sampled per round. fieldScanLimit is the
	// number of fields examined per hash.
	fieldSampleSize = 20
	fieldScanLimit  = 1000
	// fieldStalePercent is the tolerated percentage of hashes with expired fields.
	fieldStalePercent = 10
)

// expireFields actively expires hash fields. It keeps sampling each database while more than
// fieldStalePercent of the sampled hashes are stale.
func (c *Cycle) expireFields(more func() bool) {
	for i := range c.space.Databases() {
		db := c.space.DB(i)
		for db.Perishing() > 0 {
			listed := db.Perishing()
			due, sampled := db.Perished(nil, fieldSampleSize)
			// Also count the obsolete entries that Perished just dropped from the field TTL index,
			// because they dilute the sample.
			stale := len(due) + listed - db.Perishing()
			for _, key := range due {
				c.host.ExpireFields(db, key, fieldScanLimit)
				if !more() {
					return
				}
			}
			if stale*100 <= sampled*fieldStalePercent || !more() {
				break
			}
		}
	}
}

// localExpires is the set of keys given a TTL by clients of a writable replica. The master will never
// delete them, so the replica must.
type localExpires map[dbKey]struct{}

type dbKey struct {
	db  int
	key string
}

// TrackLocal records a key modified by a client of this replica, if the key has a TTL.
func (c *Cycle) TrackLocal(db int, key []byte) {
	if e, ok := c.space.DB(db).Stored(key); !ok || e.ExpireAt() == keyspace.NoExpire {
		return
	}
	if c.local == nil {
		c.local = make(localExpires)
	}
	c.local[dbKey{db, string(key)}] = struct{}{}
}

// expireLocal deletes the expired keys in localExpires and stops tracking keys that no longer have a
// TTL.
func (c *Cycle) expireLocal(more func() bool) {
	for k := range c.local {
		db, key := c.space.DB(k.db), []byte(k.key)
		db.Expire(key)
		if e, ok := db.Stored(key); !ok || e.ExpireAt() == keyspace.NoExpire {
			delete(c.local, k)
		}
		if !more() {
			return
		}
	}
}

// LocalKeys returns the number of keys that TrackLocal has recorded.
func (c *Cycle) LocalKeys() int { return len(c.local) }

// ForgetLocal is called when the dataset is replaced, or the server is promoted.
func (c *Cycle) ForgetLocal() { c.local = nil }
