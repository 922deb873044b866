package indexes

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

const (
	// dropAtOnce is how many documents are deleted between looks at the clock.
	dropAtOnce = 16
	// deletingSlice is how long documents are deleted in one turn.
	deletingSlice = time.Millisecond
	// deletingRetry is how long deletion waits while writes are paused.
	deletingRetry = 100 * time.Millisecond
)

var errAbandoned = resp.NewError("The index was dropped, but the dataset or the role changed before all its documents were deleted")

// deletion is the state of an index whose documents are being deleted.
type deletion struct {
	spared    map[string]bool // keys written since, while the scan is running
	local     bool            // a client of a writable replica has asked for it
	abandoned bool
}

// dropWithDocuments implements DD. The deletion continues if the client disconnects.
func (s *Set) dropWithDocuments(ctx *command.Ctx, ix *index) {
	ctx.AddDirty(1)
	ctx.Effect([]byte("FT.DROPINDEX"), []byte(ix.name))
	ix.local = s.host.IsReplica()
	s.beginDrop(ix)
	s.host.InSlices(ctx, func(more func() bool) bool { return s.drop(ix, more) }, func() error {
		if ix.abandoned {
			return errAbandoned
		}
		ctx.Out.Status("OK")
		return nil
	})
}

// beginDrop removes an index and starts to delete its documents, including those that it has not indexed yet.
// Replicas receive a DEL for them. A document that is written meanwhile stays: see [Set.spare].
func (s *Set) beginDrop(ix *index) {
	s.unlist(ix)
	ix.KeepKeys()
	pending := s.changed
	for pending.next < len(pending.ends) {
		if key, _ := pending.take(); ix.Wants(key) {
			ix.Delete(key) // its current value decides
			ix.queued.add(key)
			ix.wrapped, ix.scans = ix.wrapped || !ix.scans, true
		}
	}
	if ix.stopTimer != nil {
		ix.stopTimer()
	}
	s.dropped = append(s.dropped, ix)
	s.dropLater(ix, 0)
}

// spare excludes a key from the deletion, because it has changed since the index was dropped.
func (s *Set) spare(ix *index, key []byte) {
	if ix.Delete(key); !ix.scans || !ix.Wants(key) || ix.spared[string(key)] {
		return
	}
	if _, there := s.space.DB(DB).Stored(key); there {
		if ix.spared == nil {
			ix.spared = map[string]bool{}
		}
		ix.spared[string(key)] = true
	}
}

// dropLater continues the deletion in the background. A server that has become a replica abandons it: the
// keys are its master's now.
func (s *Set) dropLater(ix *index, wait time.Duration) {
	ix.stopTimer = s.host.After(wait, func() {
		switch {
		case s.host.IsReplica() && !ix.local:
			s.forgetDropped()
		case !s.host.MayDelete():
			s.dropLater(ix, deletingRetry)
		case !s.drop(ix, s.within(deletingSlice)):
			s.dropLater(ix, 0)
		}
	})
}

// drop deletes documents of a dropped index, and reports whether that is finished.
func (s *Set) drop(ix *index, more func() bool) (done bool) {
	if !slices.Contains(s.dropped, ix) {
		return true
	}
	if ix.scans {
		s.walk(ix, more, func(key []byte) {
			e, there := s.space.DB(DB).Stored(key)
			if there && !ix.spared[string(key)] && !ix.poisoned[string(key)] && s.readDocument(ix, e) && ix.Accepts(&s.doc) {
				s.deleteDocuments(ix, key)
			}
		})
		if ix.scans {
			return false
		}
	}
	for goesOn := true; ix.Len() > 0 && goesOn; goesOn = more() {
		s.deleteDocuments(ix, ix.First(dropAtOnce)...)
	}
	if ix.Len() > 0 {
		return false
	}
	s.dropped = slices.DeleteFunc(s.dropped, func(o *index) bool { return o == ix })
	ix.end()
	return true
}

// deleteDocuments deletes keys, except those of slots that this node does not serve.
func (s *Set) deleteDocuments(ix *index, keys ...[]byte) {
	for _, key := range keys {
		ix.Delete(key)
	}
	if hidden := s.space.DB(DB).HiddenKeys(); hidden != nil {
		keys = slices.DeleteFunc(keys, hidden)
	}
	s.host.Delete(keys)
}

// forgetDropped abandons all deletions: the keys are not the same any more.
func (s *Set) forgetDropped() {
	for _, ix := range s.dropped {
		ix.abandoned = true
		ix.end()
	}
	s.dropped = nil
}
