package quorum

import "sync/atomic"

// minFreeBytes is the free space below which the disk counts as full. It fits a few Raft entries, or
// one with many masters.
const minFreeBytes = 64 << 10

// diskSpace tracks free space, to detect a full disk before a write fails.
type diskSpace struct {
	full     atomic.Bool
	free     atomic.Uint64 // bytes at the last check; 0 if unknown or none
	checking atomic.Bool   // a check is in progress and may be hung
}

// checkDiskSpace refreshes the free space in the background.
func (q *Quorum) checkDiskSpace() {
	free := q.cfg.Store.free
	if free == nil || q.diskSpace.checking.Swap(true) {
		return
	}
	go func() { // not awaited, because a hung disk would block shutdown
		defer q.diskSpace.checking.Store(false)
		bytes, known := free()
		q.diskSpace.full.Store(known && bytes < minFreeBytes)
		q.diskSpace.free.Store(bytes)
		if known && q.cfg.SawRoom != nil {
			q.cfg.SawRoom(int64(bytes))
		}
	}()
}

// storeFault returns the current fault of the Raft store, if any.
func (q *Quorum) storeFault() StoreTrouble {
	t := q.cfg.Store.writes.fault()
	if err := q.cfg.Store.lost(); t.Kind == "" && err != nil {
		return StoreTrouble{StoreFailing, err.Error()}
	}
	if t.Kind == "" && q.diskSpace.full.Load() {
		return StoreTrouble{StoreFull, "less than 64 KiB are free"}
	}
	return t
}
