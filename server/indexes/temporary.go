package indexes

import (
	"math"
	"time"
)

// scheduleExpiry starts the idle timer of a temporary index.
func (s *Set) scheduleExpiry(ix *index) {
	timeout := time.Duration(ix.Temporary) * time.Second
	ix.lastUse = s.host.Mono()
	ix.stopTimer = s.host.After(timeout, func() { s.expireIfIdle(ix, timeout) })
}

// trackRole keeps temporary indexes from expiring by resetting their idle time while this server is a
// replica or paused. An index in use could look idle then: a replica does not see its master's queries,
// and a paused server may receive no queries.
func (s *Set) trackRole() {
	passive := !s.host.MayDelete()
	if passive || s.passive {
		s.activeSince = s.host.Mono()
	}
	if s.passive && !passive { // the writers of a new master do not pay for those of the old one
		s.gc.debt = 0
	}
	s.passive = passive
}

// Idle returns the time since an index was last used, or the maximum duration if it does not exist.
func (s *Set) Idle(name string) time.Duration {
	ix := s.byName[name]
	switch s.trackRole(); {
	case ix == nil:
		return math.MaxInt64
	case ix.scanning:
		return 0
	}
	return s.host.Mono() - max(ix.lastUse, s.activeSince)
}

// expireIfIdle drops an index and its documents if it has been idle for timeout on all shards.
// Otherwise it reschedules the check.
func (s *Set) expireIfIdle(ix *index, timeout time.Duration) {
	decide := func(shardIdle time.Duration) {
		if s.byName[ix.name] != ix {
			return
		}
		if left := timeout - min(s.Idle(ix.name), shardIdle); left > 0 {
			ix.stopTimer = s.host.After(left, func() { s.expireIfIdle(ix, timeout) })
			return
		}
		s.host.Changed(1, DB, []byte("FT.DROPINDEX"), []byte(ix.name))
		s.beginDrop(ix)
	}
	if s.Idle(ix.name) < timeout || !s.host.IdleOnShards(ix.name, decide) {
		decide(timeout)
	}
}
