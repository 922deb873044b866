package indexes

import (
	"container/heap"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
)

// An expired hash field is invisible immediately but may be deleted much later; a replica waits for its
// master to delete it. Each index therefore tracks every document's next field expiry, and a query
// first reindexes the documents that are due.

// fieldTimers is a min-heap with one timer for each hash that has field TTLs.
type fieldTimers struct {
	timers []*fieldTimer
	byKey  map[string]*fieldTimer
}

type fieldTimer struct {
	key   string
	at    int64 // Unix ms
	index int
}

func (t *fieldTimers) Len() int           { return len(t.timers) }
func (t *fieldTimers) Less(i, j int) bool { return t.timers[i].at < t.timers[j].at }

func (t *fieldTimers) Swap(i, j int) {
	t.timers[i], t.timers[j] = t.timers[j], t.timers[i]
	t.timers[i].index, t.timers[j].index = i, j
}

func (t *fieldTimers) Push(x any) {
	timer := x.(*fieldTimer)
	if t.byKey == nil {
		t.byKey = map[string]*fieldTimer{}
	}
	timer.index, t.byKey[timer.key] = len(t.timers), timer
	t.timers = append(t.timers, timer)
}

func (t *fieldTimers) Pop() any {
	last := len(t.timers) - 1
	delete(t.byKey, t.timers[last].key)
	if t.timers[last], t.timers = nil, t.timers[:last]; last == 0 {
		*t = fieldTimers{}
	}
	return nil
}

// set schedules the timer for key, or removes it if at is keyspace.NoExpire.
func (t *fieldTimers) set(key []byte, at int64) {
	switch timer := t.byKey[string(key)]; {
	case timer == nil && at != keyspace.NoExpire:
		heap.Push(t, &fieldTimer{key: string(key), at: at})
	case timer == nil:
	case at == keyspace.NoExpire:
		heap.Remove(t, timer.index)
	default:
		timer.at = at
		heap.Fix(t, timer.index)
	}
}

// nextFieldExpiry returns a lower bound on the next field expiry time in e, or keyspace.NoExpire.
func nextFieldExpiry(e keyspace.Entry, now int64) int64 {
	h, ok := e.Object().(*hash.Hash)
	switch {
	case !ok:
		return keyspace.NoExpire
	case !h.Due(now):
		return h.NextExpire()
	}
	next := int64(keyspace.NoExpire)
	for field := range h.All() {
		if at := h.ExpireAt(field); at >= now && (next == keyspace.NoExpire || at < next) {
			next = at
		}
	}
	return next
}

// hasLiveFields reports whether the hash e is visible to clients.
func hasLiveFields(e keyspace.Entry, now int64) bool {
	h, ok := e.Object().(*hash.Hash)
	return !ok || h.Expiring() < h.Len() || h.Live(now) > 0
}

// expireFields reindexes documents with a field that expired before now. It returns false if it
// yielded.
func (s *Set) expireFields(ix *index, now int64, more func() bool) (done bool) {
	for t := &ix.fieldTimers; t.Len() > 0 && t.timers[0].at < min(now, s.space.Now()); {
		if s.reindex(ix, []byte(t.timers[0].key)); !more() {
			return false
		}
	}
	return true
}
