package zset

import (
	"hash/maphash"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Set is a large sorted set. It implements [keyspace.Object]. It is not safe for concurrent use, but
// another goroutine may use a snapshot returned by Freeze.
type Set struct {
	gen    uint64
	seed   maphash.Seed
	n      int
	root   *inner
	leaves paged[byte]
	index  index

	free []uint32 // unused leaf IDs
	// freeGen is the copy-on-write generation that owns free. Other generations must copy free before
	// appending.
	freeGen uint64

	leafBytes int64 // capacity of all leaves
	inners    int
}

var _ keyspace.Object = (*Set)(nil)

// New returns an empty Set.
func New() *Set {
	z := &Set{gen: 1, freeGen: 1, seed: maphash.MakeSeed()}
	z.root = z.newInner(false)
	z.root.n = 1
	z.root.ids[0] = z.newLeaf(newLeaf(0, z.gen))
	return z
}

// Kind returns [keyspace.ZSet].
func (z *Set) Kind() keyspace.Kind { return keyspace.ZSet }

// Encoding returns [keyspace.Skiplist] for compatibility with Redis.
func (z *Set) Encoding() keyspace.Encoding { return keyspace.Skiplist }

// Len returns the number of members.
func (z *Set) Len() int { return z.n }

// setBytes is the approximate size of the Set struct.
const setBytes = 256

// MemoryUsage returns the bytes used. Nothing is sampled.
func (z *Set) MemoryUsage(int) int64 {
	return setBytes + z.leafBytes + z.index.bytes + z.leaves.bytes() + z.index.pages.bytes() +
		int64(z.inners)*innerBytes + 4*int64(cap(z.free))
}

// FreeEffort returns the number of members, as Redis does.
func (z *Set) FreeEffort() int { return z.Len() }

// Freeze returns a copy-on-write snapshot in constant time.
func (z *Set) Freeze() keyspace.Object {
	z.gen++
	frozen := *z
	return &frozen
}

// Place is the result of [Set.Locate], valid until the next modification.
type Place struct {
	Found bool
	Score float64 // valid only if Found

	hash uint32
	tag  byte
	leaf uint32
	pos  int
}

// Locate looks a member up.
func (z *Set) Locate(member []byte) Place {
	h := maphash.Bytes(z.seed, member)
	p := Place{hash: uint32(h >> 32), tag: byte(h)}
	for _, entry := range z.index.candidates(p.hash) {
		id := uint32(entry)
		l := leaf(z.leaves.get(int(id)))
		if i := l.find(member, p.tag); i >= 0 {
			p.Found, p.leaf, p.pos, p.Score = true, id, i, l.score(i)
			return p
		}
	}
	return p
}

// Warm implements [keyspace.Warmer]. It loads what lookups of members will read into the CPU cache, in
// stages: index pages, then leaf headers, then the one-byte member hashes.
func (z *Set) Warm(members [][]byte) (sink byte) {
	var (
		hashes [keyspace.WarmMax]uint32
		leaves [keyspace.WarmMax]leaf
	)
	members = members[:min(len(members), keyspace.WarmMax)]
	for i, m := range members {
		hashes[i] = uint32(maphash.Bytes(z.seed, m) >> 32)
		sink ^= z.index.prefetch(hashes[i])
	}
	for i := range members {
		if entries := z.index.candidates(hashes[i]); len(entries) > 0 {
			leaves[i] = leaf(z.leaves.get(int(uint32(entries[0]))))
		}
	}
	for _, l := range leaves[:len(members)] {
		if l != nil {
			sink ^= l[0]
		}
	}
	for _, l := range leaves[:len(members)] {
		if l != nil {
			if tags := l.tags(l.len()); len(tags) > 0 {
				sink ^= tags[0] ^ tags[len(tags)-1]
			}
		}
	}
	return sink
}

// Score returns the score of a member.
func (z *Set) Score(member []byte) (float64, bool) {
	p := z.Locate(member)
	return p.Score, p.Found
}

// Set adds member or updates its score. score must not be NaN.
func (z *Set) Set(member []byte, score float64) { z.SetAt(z.Locate(member), member, score) }

// SetAt is like [Set.Set] but reuses the result of Locate.
func (z *Set) SetAt(p Place, member []byte, score float64) {
	if p.Found {
		if z.setInPlace(p, score) {
			return
		}
		z.removeFromTree(p, member) // reinsertion below updates the index
	} else {
		z.n++
	}
	z.addToTree(p, newKey(score, member))
}

func (z *Set) addToTree(p Place, k key) {
	if right := z.insert(z.mutableRoot(), &k, p, bothEdges); right != nil {
		z.growRoot(right)
	}
}

// Of builds a Set from members in any order; descending order is fastest. ok is false if a member is
// duplicated.
func Of(members [][]byte, scores []float64) (z *Set, ok bool) {
	z = New()
	for i, m := range slices.Backward(members) {
		p := z.Locate(m)
		if p.Found {
			return nil, false
		}
		z.n++
		k := newKey(scores[i], m)
		k.leafCap = maxLeafBytes // preallocate for the appends that follow
		z.addToTree(p, k)
	}
	z.trimLast()
	return z, true
}

// trimLast releases the spare capacity of the last leaf.
func (z *Set) trimLast() {
	nd := z.root
	for nd.children != nil {
		nd = nd.children[nd.n-1]
	}
	id := nd.ids[nd.n-1]
	l := leaf(z.leaves.get(int(id)))
	z.setLeaf(id, l.slice(0, l.len(), z.gen))
}

// setInPlace updates a score without moving the entry, and reports whether it could. The order and the
// leaf's first entry must not change.
func (z *Set) setInPlace(p Place, score float64) bool {
	l := leaf(z.leaves.get(int(p.leaf)))
	if math.Float64bits(p.Score) == math.Float64bits(score) {
		return true
	}
	if p.pos == 0 || p.pos == l.len()-1 || !(l.score(p.pos-1) < score && score < l.score(p.pos+1)) {
		return false
	}
	if l.gen() != z.gen {
		l = l.slice(0, l.len(), z.gen)
		z.setLeaf(p.leaf, l)
	}
	l.setScore(p.pos, score)
	return true
}

// Delete removes member and reports whether it existed.
func (z *Set) Delete(member []byte) bool {
	p := z.Locate(member)
	if p.Found {
		z.remove(p, member)
	}
	return p.Found
}

// DeleteAt is like [Set.Delete] but reuses the result of a successful Locate.
func (z *Set) DeleteAt(p Place, member []byte) { z.remove(p, member) }

func (z *Set) remove(p Place, member []byte) {
	z.index.remove(p.hash, p.leaf, z.gen)
	z.removeFromTree(p, member)
	z.n--
}

// removeFromTree removes member from its leaf but leaves its index entry.
func (z *Set) removeFromTree(p Place, member []byte) {
	k := newKey(p.Score, member)
	z.delete(z.mutableRoot(), &k, p.pos)
	z.collapseRoot()
}

// updateIndex adds or updates the index entry of p's member to point to leaf.
func (z *Set) updateIndex(p Place, leaf uint32) {
	if p.Found {
		z.index.move(p.hash, p.leaf, leaf, z.gen)
		return
	}
	z.index.add(p.hash, leaf, z.gen)
}

// collapseRoot reduces the tree height while the root has a single inner child.
func (z *Set) collapseRoot() {
	for z.root.children != nil && z.root.n == 1 {
		z.root = z.root.children[0]
		z.inners--
	}
}

// DeleteRange removes the members with ranks in [from, to).
func (z *Set) DeleteRange(from, to int) {
	for from < to {
		n := z.deleteRun(z.mutableRoot(), from, to-from)
		z.n -= n
		to -= n
		z.collapseRoot()
	}
}

func (z *Set) hash(member []byte) uint32 { return uint32(maphash.Bytes(z.seed, member) >> 32) }

// Scan visits at least count members, if that many remain, and returns the next cursor. A scan starts
// and ends with cursor zero. A member that exists for the whole scan is visited at least once, even if
// the set changes between calls.
func (z *Set) Scan(from uint32, count int, visit func(member []byte, score float64)) uint32 {
	last := uint64(0)
	first := true
	return z.index.scan(from, count, func(entry uint64) {
		if !first && entry == last {
			return // hash collision within a leaf; both members were already visited
		}
		first, last = false, entry
		l := leaf(z.leaves.get(int(uint32(entry))))
		n := l.len()
		for i := range n {
			if m := l.member(n, i); z.hash(m) == uint32(entry>>32) {
				visit(m, l.score(i))
			}
		}
	})
}

func (z *Set) newLeaf(l leaf) uint32 {
	z.leafBytes += int64(cap(l))
	if last := len(z.free) - 1; last >= 0 {
		id := z.free[last]
		z.free = z.free[:last]
		z.leaves.set(int(id), l, z.gen)
		return id
	}
	z.leaves.push(l, z.gen)
	return uint32(z.leaves.n - 1)
}

func (z *Set) setLeaf(id uint32, l leaf) {
	z.leafBytes += int64(cap(l) - cap(z.leaves.get(int(id))))
	z.leaves.set(int(id), l, z.gen)
}

func (z *Set) dropLeaf(id uint32) {
	z.setLeaf(id, nil)
	if z.freeGen != z.gen {
		z.free = append([]uint32(nil), z.free...)
		z.freeGen = z.gen
	}
	z.free = append(z.free, id)
}

// reindex updates the index for entries [from, to) of l, which have moved to a different leaf ID.
func (z *Set) reindex(l leaf, from, to int, old, now uint32) {
	n := l.len()
	for i := from; i < to; i++ {
		z.index.move(z.hash(l.member(n, i)), old, now, z.gen)
	}
}
