package zset

import "math/bits"

// index maps member hashes to leaf IDs. It is an array of pages that grows by linear hashing: page i
// splits into i and n+i. Each page holds, sorted, all hashes with a common bit prefix; the reversed
// prefix is the page number. The whole index can thus be traversed in hash order, and a hash serves as
// a scan cursor.
//
// The first word of a page is its copy-on-write generation. The others are hash<<32 | leaf ID.
type index struct {
	pages paged[uint64]
	count int
	bytes int64 // capacity of all pages
}

// pageTarget is the average number of entries per page above which the index grows.
const pageTarget = 192

const hashBits = 32

// pageOf returns the page where hash belongs, and how many leading bits its
// hashes share.
func (x *index) pageOf(hash uint32) (page, shared int) {
	n := x.pages.n
	level := bits.Len(uint(n)) - 1 // 1<<level <= n
	r := int(bits.Reverse32(hash))
	if i := r & (2<<level - 1); i < n {
		return i, level + 1
	}
	i := r & (1<<level - 1)
	return i, level
}

// interpolate estimates the position of hash among the n entries of a page, assuming a uniform
// distribution.
func interpolate(hash uint64, n, shared int) int {
	return int(hash << shared & (1<<hashBits - 1) * uint64(n) >> hashBits)
}

// lowerBound returns the index of the first entry that is at least v.
func lowerBound(entries []uint64, v uint64, shared int) int {
	n := len(entries)
	if n == 0 {
		return 0
	}
	i := interpolate(v>>32, n, shared)
	for i < n && entries[i] < v {
		i++
	}
	for i > 0 && entries[i-1] >= v {
		i--
	}
	return i
}

// candidates returns the index entries with the given hash; usually there is at most one.
func (x *index) candidates(hash uint32) []uint64 {
	if x.pages.n == 0 {
		return nil
	}
	p, shared := x.pageOf(hash)
	entries := x.pages.get(p)[1:]
	i := lowerBound(entries, uint64(hash)<<32, shared)
	j := i
	for j < len(entries) && uint32(entries[j]>>32) == hash {
		j++
	}
	return entries[i:j]
}

// prefetch loads the estimated position of hash into the CPU cache.
func (x *index) prefetch(hash uint32) byte {
	if x.pages.n == 0 {
		return 0
	}
	p, shared := x.pageOf(hash)
	entries := x.pages.get(p)[1:]
	if len(entries) == 0 {
		return 0
	}
	return byte(entries[interpolate(uint64(hash), len(entries), shared)])
}

// mutable returns page p for writing, copying it first if it is shared.
func (x *index) mutable(p int, gen uint64) []uint64 {
	page := x.pages.get(p)
	if page[0] != gen {
		page = x.newPage(page[1:], gen)
		x.replace(p, page, gen)
	}
	return page
}

// newPage returns a page with a copy of entries and some spare capacity.
func (x *index) newPage(entries []uint64, gen uint64) []uint64 {
	n := len(entries) + 1
	page := append([]uint64(nil), make([]uint64, n+n/16+2)...)[:n]
	page[0] = gen
	copy(page[1:], entries)
	return page
}

func (x *index) replace(p int, page []uint64, gen uint64) {
	x.bytes += 8 * int64(cap(page)-cap(x.pages.get(p)))
	x.pages.set(p, page, gen)
}

// add records that a member with the given hash is in leaf.
func (x *index) add(hash, leaf uint32, gen uint64) {
	if x.pages.n == 0 {
		x.pages.push(x.newPage(nil, gen), gen)
		x.bytes += 8 * int64(cap(x.pages.get(0)))
	}
	p, shared := x.pageOf(hash)
	page := x.mutable(p, gen)
	v := uint64(hash)<<32 | uint64(leaf)
	i := 1 + lowerBound(page[1:], v, shared)
	n := len(page)
	if n == cap(page) {
		page = x.newPage(page[1:], gen)
		x.bytes += 8 * int64(cap(page)-n)
	}
	page = page[:n+1]
	copy(page[i+1:], page[i:n])
	page[i] = v
	x.pages.set(p, page, gen)
	x.count++
	if x.count > x.pages.n*pageTarget {
		x.split(gen)
	}
}

// remove deletes one entry with the given hash and leaf.
func (x *index) remove(hash, leaf uint32, gen uint64) {
	p, shared := x.pageOf(hash)
	page := x.mutable(p, gen)
	i := 1 + lowerBound(page[1:], uint64(hash)<<32|uint64(leaf), shared)
	page = page[:i+copy(page[i:], page[i+1:])]
	if len(page) < cap(page)/2 {
		page = x.newPage(page[1:], gen)
	}
	x.replace(p, page, gen)
	x.count--
	if x.pages.n > 1 && x.count < x.pages.n*pageTarget/4 {
		x.merge(gen)
	}
}

// move updates the leaf ID of one entry with the given hash.
func (x *index) move(hash, from, to uint32, gen uint64) {
	p, shared := x.pageOf(hash)
	page := x.mutable(p, gen)
	i := 1 + lowerBound(page[1:], uint64(hash)<<32|uint64(from), shared)
	v := uint64(hash)<<32 | uint64(to)
	for ; i+1 < len(page) && page[i+1] < v && uint32(page[i+1]>>32) == hash; i++ {
		page[i] = page[i+1]
	}
	for ; i > 1 && page[i-1] > v && uint32(page[i-1]>>32) == hash; i-- {
		page[i] = page[i-1]
	}
	page[i] = v
}

// split splits the next page in linear hashing order.
func (x *index) split(gen uint64) {
	n := x.pages.n
	level := bits.Len(uint(n)) - 1
	if level >= hashBits {
		return
	}
	p := n - 1<<level
	old := x.pages.get(p)
	cut := 1
	for cut < len(old) && old[cut]>>(63-level)&1 == 0 {
		cut++
	}
	upper := x.newPage(old[cut:], gen)
	x.replace(p, x.newPage(old[1:cut], gen), gen)
	x.pages.push(upper, gen)
	x.bytes += 8 * int64(cap(upper))
}

// merge undoes the last split.
func (x *index) merge(gen uint64) {
	last := x.pages.n - 1
	level := bits.Len(uint(last)) - 1
	p := last - 1<<level
	low, high := x.pages.get(p), x.pages.get(last)
	both := x.newPage(append(append(make([]uint64, 0, len(low)+len(high)), low[1:]...), high[1:]...), gen)
	x.bytes -= 8 * int64(cap(high))
	x.pages.pop(gen)
	x.replace(p, both, gen)
}

// scan visits at least count entries in hash order, starting at hash from, and never stops between
// equal hashes. It returns the hash to resume from, or zero at the end.
func (x *index) scan(from uint32, count int, visit func(entry uint64)) uint32 {
	for x.pages.n > 0 {
		p, shared := x.pageOf(from)
		entries := x.pages.get(p)[1:]
		for i := lowerBound(entries, uint64(from)<<32, shared); i < len(entries); i++ {
			if h := uint32(entries[i] >> 32); count <= 0 && h != from {
				return h
			}
			from = uint32(entries[i] >> 32)
			visit(entries[i])
			count--
		}
		if shared == 0 {
			return 0
		}
		from = (from>>(hashBits-shared) + 1) << (hashBits - shared)
		if from == 0 {
			return 0
		}
		if count <= 0 {
			return from
		}
	}
	return 0
}
