package keyspace

// epochs numbers the snapshots of a dataset. Each cell stores the low byte of the epoch in which it was
// created or last recorded. While a snapshot is open, cells with an older epoch have yet to be
// recorded.
//
// One byte suffices as long as no cell falls 256 epochs behind. A completed snapshot brings every cell
// up to date, but an aborted one does not. After many consecutive aborts all cells are restamped:
// incrementally by Maintain, or synchronously if the next snapshot would wrap around.
type epochs struct {
	now    uint64      // epoch of the open or last snapshot
	oldest uint64      // lower bound on the epoch of every cell
	pass   restampPass // progress of updating all cells to the current epoch
}

type restampPass struct {
	active bool
	cursor uint64
	floor  uint64 // epoch at the start of the pass; becomes oldest when the pass ends
}

const (
	maxEpochSpread   = 255 // largest value of now-oldest that one byte can represent
	restampThreshold = 128 // value of now-oldest at which Maintain updates all cells' epochs
)

func (e *epochs) current() uint8 { return uint8(e.now) }

// begin advances the epoch (snapshot number) for a new snapshot. The result must be within
// maxEpochSpread of e.oldest, because cells store only its low byte.
func (e *epochs) begin() { e.now++ }

// complete records that every cell is stamped with the current epoch (snapshot number).
func (e *epochs) complete() {
	e.oldest = e.now
	e.pass = restampPass{}
}

// restamp stamps all cells with the current epoch (snapshot number) if their one-byte stamps are in
// danger of wrapping around, and reports whether work remains. It does nothing while a snapshot is
// open.
func (ds *dataset) restamp(more func() bool) bool {
	e := &ds.epochs
	if ds.snapshotPart != nil || (!e.pass.active && e.now-e.oldest < restampThreshold) {
		return false
	}
	if !e.pass.active {
		e.pass = restampPass{active: true, floor: e.now}
	}
	for ds.keys.count > 0 {
		var i uint64
		i, e.pass.cursor = ds.keys.next(e.pass.cursor)
		ds.stampBucket(i)
		if e.pass.cursor == 0 {
			break
		}
		if !more() {
			return true
		}
	}
	e.oldest = e.pass.floor
	e.pass = restampPass{}
	return false
}

func (ds *dataset) stampBucket(i uint64) {
	t := &ds.keys
	for b := t.at(i); ; b = t.over.at(b.next) {
		for _, ref := range b.refs {
			if ref != 0 {
				ds.arena.cell(ref).setEpoch(ds.epochs.current())
			}
		}
		if b.next == 0 {
			return
		}
	}
}
