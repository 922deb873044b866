package indexes

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

const (
	// deleteBatch is the number of documents deleted between yield checks.
	deleteBatch = 16
	// deleteTimeSlice limits the time spent deleting per event-loop iteration.
	deleteTimeSlice = time.Millisecond
	// deleteRetryInterval is the retry delay while writes are paused.
	deleteRetryInterval = 100 * time.Millisecond
)

var errAbandoned = resp.NewError("The index was dropped, but the dataset or the server's replication role changed before all its documents were deleted")

// deletion is the state of an index whose documents are being deleted.
type deletion struct {
	excluded  map[string]bool // keys written after the drop, which the running scan must skip
	local     bool            // requested by a client of a writable replica
	abandoned bool
}

// dropWithDocuments implements FT.DROPINDEX DD. The deletion continues if the client disconnects.
func (s *Set) dropWithDocuments(ctx *command.Ctx, ix *index) {
	ctx.AddDirty(1)
	ctx.Effect([]byte("FT.DROPINDEX"), []byte(ix.name))
	ix.local = s.host.IsReplica()
	s.beginDrop(ix)
	s.host.InSlices(ctx, func(more func() bool) bool { return s.stepDrop(ix, more) }, func() error {
		if ix.abandoned {
			return errAbandoned
		}
		ctx.Out.Status("OK")
		return nil
	})
}

// beginDrop removes an index and starts deleting its documents, including those not yet indexed. The
// deletions are propagated as DEL. Documents written in the meantime are kept; see
// [Set.excludeFromDrop].
func (s *Set) beginDrop(ix *index) {
	s.unregister(ix)
	ix.KeepKeys()
	pending := s.changed
	for pending.next < len(pending.ends) {
		if key, _ := pending.pop(); ix.Wants(key) {
			// The indexed version of this key is stale, so queue the key to have its current value
			// checked.
			ix.Delete(key)
			ix.queued.add(key)
			ix.wrapped, ix.scanning = ix.wrapped || !ix.scanning, true
		}
	}
	if ix.stopTimer != nil {
		ix.stopTimer()
	}
	s.dropped = append(s.dropped, ix)
	s.scheduleDrop(ix, 0)
}

// excludeFromDrop exempts a key from deletion because it changed after the index was dropped.
func (s *Set) excludeFromDrop(ix *index, key []byte) {
	if ix.Delete(key); !ix.scanning || !ix.Wants(key) || ix.excluded[string(key)] {
		return
	}
	if _, exists := s.space.DB(DB).Stored(key); exists {
		if ix.excluded == nil {
			ix.excluded = map[string]bool{}
		}
		ix.excluded[string(key)] = true
	}
}

// scheduleDrop continues the deletion in the background. A server that has become a replica abandons
// it, because its master now controls the dataset.
func (s *Set) scheduleDrop(ix *index, wait time.Duration) {
	ix.stopTimer = s.host.After(wait, func() {
		switch {
		case s.host.IsReplica() && !ix.local:
			s.abandonDrops()
		case !s.host.MayDelete():
			s.scheduleDrop(ix, deleteRetryInterval)
		case !s.stepDrop(ix, s.timeSlice(deleteTimeSlice)):
			s.scheduleDrop(ix, 0)
		}
	})
}

// stepDrop deletes a dropped index's documents for one time slice and reports whether it has finished.
func (s *Set) stepDrop(ix *index, more func() bool) (done bool) {
	if !slices.Contains(s.dropped, ix) {
		return true
	}
	if ix.scanning {
		s.scanKeys(ix, more, func(key []byte) {
			e, exists := s.space.DB(DB).Stored(key)
			if exists && !ix.excluded[string(key)] && !ix.poisoned[string(key)] && s.readDocument(ix, e) && ix.Accepts(&s.doc) {
				s.deleteDocuments(ix, key)
			}
		})
		if ix.scanning {
			return false
		}
	}
	for proceed := true; ix.Len() > 0 && proceed; proceed = more() {
		s.deleteDocuments(ix, ix.First(deleteBatch)...)
	}
	if ix.Len() > 0 {
		return false
	}
	s.dropped = slices.DeleteFunc(s.dropped, func(o *index) bool { return o == ix })
	ix.release()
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

// abandonDrops cancels all pending document deletions after a dataset or role change.
func (s *Set) abandonDrops() {
	for _, ix := range s.dropped {
		ix.abandoned = true
		ix.release()
	}
	s.dropped = nil
}
