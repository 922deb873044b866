package dict

import (
	"math/bits"
	"math/rand/v2"
)

// maxLookahead is the number of random values that can be peeked. It covers about ten calls to Random,
// each of which consumes several.
const maxLookahead = 128

// Draws is a [rand.Source] with lookahead, backed by the runtime's generator. The zero value is ready
// to use. It is not safe for concurrent use.
type Draws struct {
	ring     [maxLookahead]uint64
	at       uint // ring position of the next value
	buffered uint // values peeked but not yet consumed
}

// Uint64 implements [rand.Source].
func (d *Draws) Uint64() uint64 {
	if d.buffered == 0 {
		return rand.Uint64()
	}
	x := d.ring[d.at%maxLookahead]
	d.at++
	d.buffered--
	return x
}

// peek returns the i-th upcoming value without consuming it. i must be less than maxLookahead.
func (d *Draws) peek(i uint) uint64 {
	for ; d.buffered <= i; d.buffered++ {
		d.ring[(d.at+d.buffered)%maxLookahead] = rand.Uint64()
	}
	return d.ring[(d.at+i)%maxLookahead]
}

// Random returns a uniformly random entry, or nil, nil if the table is empty.
func (d *Dict) Random(r rand.Source) (key, val []byte) {
	if d.count == 0 {
		return nil, nil
	}
	for {
		if i, n, ok := d.randomPosition(r.Uint64()); ok {
			p := d.pages.at(i)
			e := p.entryAt(p.seek(n))
			return p.key(e), p.val(e)
		}
	}
}

// randomPosition performs one round of rejection sampling: it maps the random value x to a page group
// and a position in it, and reports whether that position holds an entry. The mapping barely depends on
// the page count, so the page that WarmDraws prefetched for x is usually still the one selected after
// the table has changed.
func (d *Dict) randomPosition(x uint64) (page uint64, pos int, taken bool) {
	groups := d.pages.groups()
	i := x & (1<<bits.Len64(groups-1) - 1)
	if i >= groups {
		return 0, 0, false
	}
	k, pos, taken := d.pages.group(i).at(int(x >> 32 * uint64(d.pages.maxGroupCount) >> 32))
	return i*groupPages + uint64(k), pos, taken
}

// WarmDraws prefetches the pages of the next n entries that Random will return with r, as far as the
// lookahead allows.
func (d *Dict) WarmDraws(r *Draws, n int) (sink byte) {
	var pages [maxPrefetch]*page
	return prefetch(d.predictPages(r, pages[:0:min(n, maxPrefetch)]))
}

// predictPages appends the pages that the next calls to Random will select, until dst is full or the
// lookahead is exhausted.
func (d *Dict) predictPages(r *Draws, dst []*page) []*page {
	for i := uint(0); i < maxLookahead && len(dst) < cap(dst); i++ {
		if at, _, ok := d.randomPosition(r.peek(i)); ok {
			dst = append(dst, d.pages.at(at))
		}
	}
	return dst
}
