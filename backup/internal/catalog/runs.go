package catalog

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// run is an unbroken sequence of segments with one replication ID. A failover or a gap starts a new run.
type run struct {
	segments []*Segment // ordered by offset and by time; neighbors may overlap
	parent   *run       // the run that holds the stream just before this one; nil after a gap
	bases    []base     // the snapshots from which the stream leads into this run, oldest first
}

// base is a snapshot with its backup.
type base struct {
	*Snapshot
	backup *Backup
}

func (r *run) first() *Segment { return r.segments[0] }
func (r *run) last() *Segment  { return r.segments[len(r.segments)-1] }

// written returns the end of r's last write, or 0 if it has none.
func (r *run) written() (offset int64) {
	for _, s := range r.segments {
		offset = max(offset, s.Written)
	}
	return offset
}

// upTo returns r's replication history up to offset.
func (r *run) upTo(offset int64) lineage.Dataset {
	return lineage.Dataset{Chain: r.first().Lineage, Offset: offset}
}

// connect groups ordered segments into runs, and links each run to its parent and its snapshots.
func connect(segments []*Segment, backups []*Backup) (runs []*run, coveredBy map[*Segment]*Segment) {
	open := map[string]*run{} // the latest run of each replication ID
	coveredBy = map[*Segment]*Segment{}
	for _, s := range segments {
		r := open[s.Lineage.ID()]
		switch {
		case r != nil && r.last().covers(s):
			coveredBy[s] = r.last()
		case r != nil && r.first().Start <= s.Start && s.Start <= r.last().End && r.last().End <= s.End:
			r.segments = append(r.segments, s)
		default:
			r = &run{segments: []*Segment{s}, parent: parentOf(runs, s)}
			open[s.Lineage.ID()], runs = r, append(runs, r)
		}
	}
	for _, r := range runs {
		for _, b := range backups {
			for i := range b.Shards {
				if r.continues(&b.Shards[i]) {
					r.bases = append(r.bases, base{&b.Shards[i], b})
				}
			}
		}
	}
	return runs, coveredBy
}

// parentOf returns the latest run that holds the stream up to the start of s, or nil.
func parentOf(runs []*run, s *Segment) *run {
	for _, r := range slices.Backward(runs) {
		shared, related := lineage.Shared(r.upTo(r.last().End), lineage.Dataset{Chain: s.Lineage, Offset: s.Start})
		if related && r.first().Start <= s.Start && shared == s.Start {
			return r
		}
	}
	return nil
}

// continues reports whether r and its ancestors hold the stream from the snapshot s on, or will if r
// grows.
func (r *run) continues(s *Snapshot) bool {
	for end := int64(math.MaxInt64); r != nil; r, end = r.parent, min(end, r.first().Start) {
		if r.first().Start <= s.Offset && onHistory(s, r.upTo(end)) {
			return true
		}
	}
	return false
}

// onHistory reports whether the stream of d passes through the snapshot s. It ignores the ancestors of
// s, which a Redis Cluster node keeps even when it is reset and emptied.
func onHistory(s *Snapshot, d lineage.Dataset) bool {
	shared, related := lineage.Shared(lineage.Dataset{Chain: lineage.Root(s.Lineage.ID()), Offset: s.Offset}, d)
	return related && shared == s.Offset
}

// Tips returns the last segment of each run, newest first. Recording can continue from any of them.
func (c *Catalog) Tips() (tips []*Segment) {
	for _, r := range c.recorded {
		tips = append(tips, r.last())
	}
	slices.SortStableFunc(tips, func(a, b *Segment) int { return b.To.Compare(a.To) })
	return tips
}

// UnbrokenFrom returns the offset at which the run of tip starts. tip must be an element of [Catalog.Tips].
func (c *Catalog) UnbrokenFrom(tip *Segment) int64 {
	return c.recorded[slices.IndexFunc(c.recorded, func(r *run) bool { return r.last() == tip })].first().Start
}

// LacksSnapshot reports whether the latest segments with the replication ID id continue no snapshot.
// Nothing that follows them is then restorable until the next backup. gap is their [Segment.Gap].
func (c *Catalog) LacksSnapshot(id string) (gap string, lacks bool) {
	for _, r := range slices.Backward(c.runs) {
		if r.first().Lineage.ID() == id {
			return r.first().Gap, len(r.bases) == 0
		}
	}
	return "", false
}

// Missing returns the segments whose predecessor is needed, and was stored, but is not in the catalog.
func (c *Catalog) Missing() (after []*Segment) {
	for _, r := range c.recorded {
		if s := r.first(); r.parent == nil && s.Gap == "" && c.hasSnapshotBefore(s) {
			after = append(after, s)
		}
	}
	return after
}

// hasSnapshotBefore reports whether a snapshot whose stream is kept lies on the history of s before its
// start.
func (c *Catalog) hasSnapshotBefore(s *Segment) bool {
	return slices.ContainsFunc(c.Backups, func(b *Backup) bool {
		return !c.IsThinned(b) && slices.ContainsFunc(b.Shards, func(snap Snapshot) bool { return snap.Offset < s.Start && onHistory(&snap, s.Dataset()) })
	})
}
