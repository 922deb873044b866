package node

import "time"

// Without an append-only file, migrated keys are on disk only in the source's RDB file. A crash would lose them at
// the target, and bring stale copies back at the source. So both shards save after a migration, the target first.

// resaveDelay is how long a shard that has lost slots delays its RDB save, to cover further migrations
// and to let the target save first.
const resaveDelay = 2 * time.Second

// resave tracks the slot changes that make the RDB file out of date.
type resave struct {
	gained bool
	lostAt time.Time // when a slot was last lost; zero if none
}

// TakeResave reports whether a snapshot should start now because slots have migrated. The caller must start it.
func (n *Node) TakeResave() bool {
	r := &n.resave
	if r.gained {
		r.gained = false
		return true
	}
	if r.lostAt.IsZero() || n.loop.Now().Sub(r.lostAt) < resaveDelay || len(n.migration.queue)+len(n.outdated) > 0 {
		return false
	}
	r.lostAt = time.Time{}
	return true
}
