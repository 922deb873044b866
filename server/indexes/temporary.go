package indexes

import (
	"math"
	"time"
)

// endLater schedules the expiry of a temporary index.
func (s *Set) endLater(ix *index) {
	most := time.Duration(ix.Temporary) * time.Second
	ix.lastUse = s.host.Mono()
	ix.stopTimer = s.host.After(most, func() { s.endUnused(ix, most) })
}

// noteRole restarts the idle time of temporary indexes while this server may not delete keys, and when that
// ends. A replica does not see the queries of its master, and a paused server may receive none.
func (s *Set) noteRole() {
	passive := !s.host.MayDelete()
	if passive || s.passive {
		s.activeSince = s.host.Mono()
	}
	s.passive = passive
}

// Idle returns for how long an index has not been used; the longest possible time if there is no such index.
func (s *Set) Idle(name string) time.Duration {
	ix := s.byName[name]
	switch s.noteRole(); {
	case ix == nil:
		return math.MaxInt64
	case ix.scans:
		return 0
	}
	return s.host.Mono() - max(ix.lastUse, s.activeSince)
}

// endUnused drops an index with its documents if it has been idle for most on all shards, or checks again later.
func (s *Set) endUnused(ix *index, most time.Duration) {
	decide := func(elsewhere time.Duration) {
		if s.byName[ix.name] != ix {
			return
		}
		if left := most - min(s.Idle(ix.name), elsewhere); left > 0 {
			ix.stopTimer = s.host.After(left, func() { s.endUnused(ix, most) })
			return
		}
		s.host.Changed(1, DB, []byte("FT.DROPINDEX"), []byte(ix.name))
		s.beginDrop(ix)
	}
	if s.Idle(ix.name) < most || !s.host.IdleOnShards(ix.name, decide) {
		decide(most)
	}
}
