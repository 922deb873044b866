package indexes

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/command"
)

const (
	// dropAtOnce is how many documents are deleted between looks at the clock.
	dropAtOnce = 16
	// deletingSlice is how long documents are deleted in one turn.
	deletingSlice = time.Millisecond
)

// dropWithDocuments deletes an index, and then its documents, which replicas are told one by one. That goes on
// if the client leaves. A document that is written meanwhile stays: see [Set.Touch].
func (s *Set) dropWithDocuments(ctx *command.Ctx, ix *index) {
	s.followAll()
	s.unlist(ix)
	ix.KeepKeys()
	s.dropped = append(s.dropped, ix)
	ctx.AddDirty(1)
	ctx.Effect([]byte("FT.DROPINDEX"), []byte(ix.name))
	if ix.stopTimer != nil {
		ix.stopTimer()
	}
	s.dropLater(ix, 0)
	s.host.InSlices(ctx, func(more func() bool) bool { return s.drop(ix, more) }, func() error {
		ctx.Out.Status("OK")
		return nil
	})
}

// dropLater goes on deleting the documents of a dropped index.
func (s *Set) dropLater(ix *index, wait time.Duration) {
	ix.stopTimer = s.host.After(wait, func() {
		if !s.host.MayDelete() {
			s.dropLater(ix, patienceTemporary)
		} else if !s.drop(ix, s.within(deletingSlice)) {
			s.dropLater(ix, 0)
		}
	})
}

// drop deletes documents of a dropped index, and reports whether that is over.
func (s *Set) drop(ix *index, more func() bool) (done bool) {
	i := slices.Index(s.dropped, ix)
	if i < 0 {
		return true
	}
	if !s.deleteSome(ix, more) {
		return false
	}
	s.dropped = slices.Delete(s.dropped, i, i+1)
	ix.end()
	return true
}

// forgetDropped deletes no more documents of dropped indexes: the keys are others by now.
func (s *Set) forgetDropped() {
	for _, ix := range s.dropped {
		ix.end()
	}
	s.dropped = nil
}

// deleteSome deletes documents of an index until more returns false, and reports whether none is left.
func (s *Set) deleteSome(ix *index, more func() bool) (done bool) {
	for goesOn := true; ix.Len() > 0 && goesOn; goesOn = more() {
		keys := ix.First(dropAtOnce)
		s.host.Delete(keys)
		for _, key := range keys {
			ix.Delete(key)
		}
	}
	return ix.Len() == 0
}
