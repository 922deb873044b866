package indexes

import "time"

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

// endUnused drops an index with its documents if it has been idle for most, or checks again later.
func (s *Set) endUnused(ix *index, most time.Duration) {
	s.noteRole()
	left := max(ix.lastUse, s.activeSince) + most - s.host.Mono()
	if ix.scans {
		left = most
	}
	if left > 0 {
		ix.stopTimer = s.host.After(left, func() { s.endUnused(ix, most) })
		return
	}
	s.host.Changed(1, DB, []byte("FT.DROPINDEX"), []byte(ix.name))
	s.beginDrop(ix)
}
