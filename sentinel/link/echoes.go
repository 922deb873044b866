package link

import (
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

const (
	// An identical hello message counts as a duplicate for one to two times dedupWindow. That is less
	// than HelloPeriod, so the sender's next hello gets through.
	dedupWindow = HelloPeriod / 4
	// maxDedupEntries limits each of the two sets of recent hello messages in [Echoes]. It is enough
	// for 8,000 masters.
	maxDedupEntries = 1 << 14
)

// Echoes deduplicates hello messages, using two generations of recently seen payloads. Duplicates arise
// because sentinels publish on every node and a master's messages also propagate to its replicas. It is
// safe for concurrent use, and the zero value is ready to use.
type Echoes struct {
	mu                sync.Mutex // guards what follows
	current, previous map[string]struct{}
	rotatedAt         time.Time
}

// Is records payload and reports whether it is a recent duplicate. Messages in which a master requests
// an in-sync set change or a failover never count as duplicates, because the master awaits a response
// to each.
func (e *Echoes) Is(payload []byte, at time.Time) bool {
	if string(payload) == parse.WishNote || string(payload) == lineage.NoteHandover || string(payload) == lineage.NoteFiles {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if at.Sub(e.rotatedAt) >= dedupWindow || len(e.current) >= maxDedupEntries {
		e.rotate(at)
	}
	if _, ok := e.current[string(payload)]; ok {
		return true
	}
	if _, ok := e.previous[string(payload)]; ok {
		return true
	}
	e.current[string(payload)] = struct{}{}
	return false
}

// rotate starts a new set of recently seen payloads and discards the expired sets.
func (e *Echoes) rotate(at time.Time) {
	if e.current == nil {
		e.current, e.previous = map[string]struct{}{}, map[string]struct{}{}
	}
	if at.Sub(e.rotatedAt) < 2*dedupWindow {
		e.current, e.previous = e.previous, e.current
	} else {
		clear(e.previous)
	}
	clear(e.current)
	e.rotatedAt = at
}
