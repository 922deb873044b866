package series

import (
	"maps"
	"slices"
)

// Backfill adds many late samples to a series, and rewrites each chunk once instead of once per
// sample. The series must not be changed otherwise before Flush, and does not show the samples
// until then.
type Backfill struct {
	s       *Series
	changed map[int][]Sample // unpacked chunks, by their number
	held    int              // samples in changed

	// The chunk that was unpacked last, for a sample that was then refused.
	unchanged   []Sample
	unchangedAt int
}

// Backfill begins a backfill.
func (s *Series) Backfill() *Backfill { return &Backfill{s: s, changed: make(map[int][]Sample)} }

// Late reports whether t is before the newest sample.
func (s *Series) Late(t int64) bool { return s.n > 0 && t < s.last.Time }

// CheckNewest returns the error of Add for a sample that is not late.
func (s *Series) CheckNewest(new Sample, p Policy) (err error) {
	if s.n > 0 && new.Time == s.last.Time {
		_, err = p.choose(s.last.Value, new.Value)
	}
	return err
}

// Add is [Series.Add] for a late sample.
func (b *Backfill) Add(new Sample, p Policy) error {
	if new.Time < b.s.begin() {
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
		b.changed[i], b.held, b.unchanged = all, b.held+len(all)-had, nil
	}
	return err
}

// Held returns the number of unpacked samples that wait for Flush.
func (b *Backfill) Held() int { return b.held }

// Flush stores the samples. The backfill can continue afterwards.
func (b *Backfill) Flush() {
	if b.unchanged = nil; b.held == 0 {
		return
	}
	b.s.own()
	for _, i := range slices.Backward(slices.Sorted(maps.Keys(b.changed))) {
		b.s.put(i, b.changed[i])
	}
	b.changed, b.held = make(map[int][]Sample), 0
}
