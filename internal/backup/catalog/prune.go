package catalog

import (
	"slices"
	"time"
)

// Retention says which backups to keep. A backup stays if either rule keeps it, and the newest always
// does.
type Retention struct {
	For  time.Duration // keep this period restorable
	Last int           // keep this many backups
}

// Pruning lists what a retention policy deletes, oldest first.
type Pruning struct {
	Kept     []*Backup
	Backups  []*Backup
	Segments []*Segment
}

// Prune applies a retention policy. Every time from the oldest kept backup on stays restorable.
func (c *Catalog) Prune(keep Retention, now time.Time) Pruning {
	if len(c.Backups) == 0 {
		return Pruning{}
	}
	first := max(0, len(c.Backups)-max(1, keep.Last))
	cutoff := now.Add(-keep.For)
	for keep.For > 0 && first > 0 && c.needed(first-1, cutoff) {
		first--
	}
	if l := c.Loss(); l != nil {
		first = min(first, slices.Index(c.Backups, l.backup))
	}
	p := Pruning{Kept: c.Backups[first:], Backups: c.Backups[:first]}
	// The stream after the oldest kept backup may continue an older one, if a failover abandoned the
	// branch of the kept one.
	for len(p.Backups) > 0 && !c.keepsRanges(p.Kept) {
		first--
		p.Kept, p.Backups = c.Backups[first:], c.Backups[:first]
	}
	redundant := map[*Segment]bool{}
	for _, s := range c.redundant {
		redundant[s] = true
	}
	for _, s := range c.Segments {
		if redundant[s] || !slices.ContainsFunc(p.Kept, func(b *Backup) bool { return b.needs(s) }) {
			p.Segments = append(p.Segments, s)
		}
	}
	return p
}

// needed reports whether the i-th backup, which is not the newest, is the base of a time after cutoff.
func (c *Catalog) needed(i int, cutoff time.Time) bool {
	return !c.Backups[i].Time.Before(cutoff) || len(c.Segments) > 0 && c.Backups[i+1].Time.After(cutoff)
}

// keepsRanges reports whether kept suffices for every restorable time from its oldest backup on.
func (c *Catalog) keepsRanges(kept []*Backup) bool {
	for _, r := range c.runs {
		for _, s := range r.segments {
			from, ok := r.restorableFrom(s)
			if from = later(from, kept[0].Time); !ok || from.After(s.To) {
				continue
			}
			// A kept snapshot may be a moment ahead of the stream that was received by its time.
			if !slices.ContainsFunc(r.bases, func(b base) bool { return slices.Contains(kept, b.backup) && !b.Time.After(from) }) {
				return false
			}
		}
	}
	return true
}

// needs reports whether s was received after b was taken, or continues one of its snapshots. A snapshot
// from a lagging replica is older than its time.
func (b *Backup) needs(s *Segment) bool {
	return slices.ContainsFunc(b.Shards, func(snap Snapshot) bool {
		return !s.To.Add(MaxPause).Before(snap.Time) || s.End > snap.Offset && onHistory(&snap, s.Dataset())
	})
}
