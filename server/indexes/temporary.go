package indexes

import (
	"time"
)

// endLater has a temporary index end, with its documents, when nobody has used it for its time.
func (s *Set) endLater(ix *index) {
	most := time.Duration(ix.Temporary) * time.Second
	ix.lastUse = s.host.Mono()
	ix.stopTimer = s.host.After(most, func() { s.endUnused(ix, most) })
}

// patienceTemporary is how long an index is left alone that may not be deleted for now.
const patienceTemporary = time.Second

// endUnused ends an index that was not used for most, or looks again later. Replicas wait for their master.
func (s *Set) endUnused(ix *index, most time.Duration) {
	left := ix.lastUse + most - s.host.Mono()
	if !s.host.MayDelete() || ix.scans {
		left = max(left, patienceTemporary)
	}
	if left <= 0 && s.deleteSome(ix, s.within(deletingSlice)) {
		s.host.Changed(1, DB, []byte("FT.DROPINDEX"), []byte(ix.name))
		s.removeIndex(ix)
		return
	}
	ix.stopTimer = s.host.After(max(left, 0), func() { s.endUnused(ix, most) })
}
