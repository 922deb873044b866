package series

import (
	"maps"
	"slices"
)

// Backfill batches out-of-order samples so that each chunk is rewritten once instead of once per
// sample. The samples become visible at Flush; until then the series must not be modified in any other
// way.
type Backfill struct {
	s        *Series
	changed  map[int][]Sample // decoded, modified chunks by index
	buffered int              // samples in changed

	// unchanged caches the last chunk that was decoded for a sample that Add then rejected, to avoid
	// decoding it again. unchangedAt is the chunk's index.
	unchanged   []Sample
	unchangedAt int
}

// Backfill starts a batch of out-of-order insertions into s.
func (s *Series) Backfill() *Backfill { return &Backfill{s: s, changed: make(map[int][]Sample)} }

// Late reports whether t is before the newest sample.
func (s *Series) Late(t int64) bool { return s.n > 0 && t < s.last.Time }

// CheckNewest returns the error that Add would return for a sample at or after the newest timestamp.
func (s *Series) CheckNewest(new Sample, p Policy) (err error) {
	if s.n > 0 && new.Time == s.last.Time {
		_, err = p.resolve(s.last.Value, new.Value)
	}
	return err
}

// Add is like [Series.Add] but buffers the sample, which must be older than the newest one.
func (b *Backfill) Add(new Sample, p Policy) error {
	if new.Time < b.s.retentionStart() {
		return ErrOld
	}
	i := b.s.chunkOf(new.Time)
	all, open := b.changed[i]
	had := len(all)
	if !open {
		if b.unchanged == nil || b.unchangedAt != i {
			b.unchanged, b.unchangedAt = b.s.chunks[i].samples(), i
		}
		all = b.unchanged
	}
	all, _, err := upsert(all, new, p)
	if err == nil {
		b.changed[i], b.buffered, b.unchanged = all, b.buffered+len(all)-had, nil
	}
	return err
}

// Held returns the number of decoded samples buffered until Flush.
func (b *Backfill) Held() int { return b.buffered }

// Flush writes the buffered out-of-order samples to the series. More samples may be added afterwards.
func (b *Backfill) Flush() {
	if b.unchanged = nil; b.buffered == 0 {
		return
	}
	b.s.unshare()
	for _, i := range slices.Backward(slices.Sorted(maps.Keys(b.changed))) {
		b.s.rewriteChunk(i, b.changed[i])
	}
	b.changed, b.buffered = make(map[int][]Sample), 0
}
