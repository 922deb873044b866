package lineage

import "slices"

// A branch is discontinuous if its first dataset is not the result of its parent's stream: after a restore, a failed
// replicated command, or a load without an exact offset. Its replication ID says so, because the ID survives every
// file format, and passes through older versions and Redis. A random ID that has the mark costs a full sync.
const (
	discontinuityMark = "d15c0417"
	discontinuityAt   = 16
)

// Discontinuous turns a new replication ID into that of a branch whose start no partial resync may cross.
func Discontinuous(id string) string {
	if len(id) != idLength {
		return id
	}
	return id[:discontinuityAt] + discontinuityMark + id[discontinuityAt+len(discontinuityMark):]
}

// Continuous returns the newest branches of c that form one replication stream.
func (c Chain) Continuous() Chain {
	if i := slices.IndexFunc(c, func(b Branch) bool { return len(b.ID) == idLength && b.ID == Discontinuous(b.ID) }); i >= 0 {
		return c[:i+1]
	}
	return c
}

// Continues returns the offset up to which the stream with the given ID is a prefix of d's, or false if d does not
// continue that stream.
func (d Dataset) Continues(id string) (end int64, ok bool) {
	i := d.Chain.Continuous().index(id)
	if i < 0 {
		return 0, false
	}
	return d.end(i), true
}

// ForkPoint returns the last position that d shares with master. ok reports whether d holds exactly the writes
// before it, so that the master's stream can be applied from there.
func (d Dataset) ForkPoint(master Dataset) (chain Chain, offset int64, ok bool) {
	for i, b := range d.Chain.Continuous() {
		if end, found := master.Continues(b.ID); found {
			offset = min(d.end(i), end)
			return d.Chain[i:], offset, d.Written <= offset && !d.Skipped
		}
	}
	return nil, 0, false
}
