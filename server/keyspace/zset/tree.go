package zset

import (
	"bytes"
	"encoding/binary"
	"unsafe"
)

// fanout is the maximum number of children of an inner node.
const fanout = 64

// inner is an internal tree node whose children are either leaf IDs or inner nodes. For each child it
// stores the entry count of the subtree, and the score and member prefix of its first entry.
type inner struct {
	gen      uint64
	n        int
	children *[fanout]*inner // nil: the children are leaves
	ids      [fanout]uint32
	counts   [fanout]uint32
	scores   [fanout]float64
	prefix   [fanout]uint64
}

const innerBytes = int64(unsafe.Sizeof(inner{}))

// key is the sort key of an entry.
type key struct {
	score   float64
	prefix  uint64 // prefixOf(member)
	member  []byte
	leafCap int // capacity hint for a leaf reallocated to append this key; 0 for the default
}

func newKey(score float64, member []byte) key {
	return key{score: score, prefix: prefixOf(member), member: member}
}

// prefixOf returns the first eight bytes of member as a big-endian integer. Unequal prefixes compare
// like their members.
func prefixOf(member []byte) uint64 {
	if len(member) >= 8 {
		return binary.BigEndian.Uint64(member)
	}
	var p [8]byte
	copy(p[:], member)
	return binary.BigEndian.Uint64(p[:])
}

func (z *Set) newInner(hasInnerChildren bool) *inner {
	z.inners++
	nd := &inner{gen: z.gen}
	if hasInnerChildren {
		nd.children = new([fanout]*inner)
	}
	return nd
}

// mutable returns nd for writing, or a copy if nd is shared.
func (z *Set) mutable(nd *inner) *inner {
	if nd.gen == z.gen {
		return nd
	}
	clone := *nd
	clone.gen = z.gen
	if nd.children != nil {
		children := *nd.children
		clone.children = &children
	}
	return &clone
}

func (z *Set) mutableRoot() *inner {
	z.root = z.mutable(z.root)
	return z.root
}

func (z *Set) mutableChild(nd *inner, i int) *inner {
	nd.children[i] = z.mutable(nd.children[i])
	return nd.children[i]
}

// first returns the first member below child i.
func (z *Set) first(nd *inner, i int) []byte {
	for nd.children != nil {
		nd, i = nd.children[i], 0
	}
	l := leaf(z.leaves.get(int(nd.ids[i])))
	return l.member(l.len(), 0)
}

// findChild returns the index of the child whose range contains k.
func (z *Set) findChild(nd *inner, k *key) int {
	lo, hi := 1, nd.n // when the search ends, the child is lo-1
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if z.startsAfter(nd, mid, k) {
			hi = mid
		} else {
			lo = mid + 1
		}
	}
	return lo - 1
}

// startsAfter reports whether the first entry of child i comes after k.
func (z *Set) startsAfter(nd *inner, i int, k *key) bool {
	if s := nd.scores[i]; s != k.score {
		return s > k.score
	}
	if p := nd.prefix[i]; p != k.prefix {
		return p > k.prefix
	}
	return bytes.Compare(z.first(nd, i), k.member) > 0
}

// updateFirstKey caches the first entry of leaf l, which is child i.
func (nd *inner) updateFirstKey(i int, l leaf) {
	if n := l.len(); n > 0 {
		nd.scores[i], nd.prefix[i] = l.score(0), prefixOf(l.member(n, 0))
	}
}

// setChild sets child i to an inner node and caches its count and first key.
func (nd *inner) setChild(i int, child *inner) {
	nd.children[i] = child
	nd.scores[i], nd.prefix[i] = child.scores[0], child.prefix[0]
	nd.counts[i] = child.total()
}

func (nd *inner) total() uint32 {
	sum := uint32(0)
	for _, c := range nd.counts[:nd.n] {
		sum += c
	}
	return sum
}

// edges records whether a node is the leftmost or rightmost of its level. Edge leaves are not split in
// half, so sequential inserts leave full leaves.
type edges uint8

const (
	leftEdge edges = 1 << iota
	rightEdge
	bothEdges = leftEdge | rightEdge
)

// of returns whether child i of nd is the leftmost or rightmost node of its level, given the same flags
// e for nd.
func (e edges) of(nd *inner, i int) edges {
	if i > 0 {
		e &^= leftEdge
	}
	if i < nd.n-1 {
		e &^= rightEdge
	}
	return e
}

// growRoot adds a new root above the old root and right, which was split off it.
func (z *Set) growRoot(right *inner) {
	root := z.newInner(true)
	root.n = 2
	root.setChild(0, z.root)
	root.setChild(1, right)
	z.root = root
}

// insert adds k to the subtree of nd and to the index. nd must not be shared. If nd splits, insert
// returns the new right sibling.
func (z *Set) insert(nd *inner, k *key, p Place, e edges) *inner {
	i := z.findChild(nd, k)
	if nd.children == nil {
		return z.insertLeaf(nd, i, k, p, e.of(nd, i))
	}
	child := z.mutableChild(nd, i)
	right := z.insert(child, k, p, e.of(nd, i))
	if right == nil {
		nd.scores[i], nd.prefix[i] = child.scores[0], child.prefix[0]
		nd.counts[i]++
		return nil
	}
	nd.setChild(i, child)
	in, at, split := z.makeGap(nd, i+1)
	in.setChild(at, right)
	return split
}

// insertLeaf handles insert when child i of nd is a leaf.
func (z *Set) insertLeaf(nd *inner, i int, k *key, p Place, e edges) *inner {
	id := nd.ids[i]
	l := leaf(z.leaves.get(int(id)))
	pos, n := l.search(k), l.len()
	if n == 0 || len(l)+entryHead+len(k.member) <= maxLeafBytes {
		z.put(nd, i, l, pos, k, p)
		return nil
	}
	if pos == n && (n == 1 || e&rightEdge != 0) {
		return z.insertAsNewLeaf(nd, i+1, k, p)
	}
	if pos == 0 && (n == 1 || e&leftEdge != 0) {
		return z.insertAsNewLeaf(nd, i, k, p)
	}
	cut := l.middle()
	left, right := l.slice(0, cut, z.gen), l.slice(cut, n, z.gen)
	z.setLeaf(id, left)
	nd.counts[i] = uint32(cut)
	newID := z.newLeaf(right)
	z.reindex(right, 0, n-cut, id, newID)
	in, at, split := z.makeGap(nd, i+1)
	in.ids[at], in.counts[at] = newID, uint32(n-cut)
	in.updateFirstKey(at, right)
	if pos > cut {
		z.put(in, at, right, pos-cut, k, p)
		return split
	}
	if split != nil && i >= nd.n {
		nd, i = split, i-nd.n
	}
	z.put(nd, i, left, pos, k, p)
	return split
}

// put inserts k at index pos of leaf l, which is child i of nd.
func (z *Set) put(nd *inner, i int, l leaf, pos int, k *key, p Place) {
	l = l.inserted(pos, k, p.tag, z.gen)
	id := nd.ids[i]
	z.setLeaf(id, l)
	z.updateIndex(p, id)
	nd.counts[i]++
	if pos == 0 {
		nd.updateFirstKey(i, l)
	}
}

// insertAsNewLeaf creates a leaf that holds only k and inserts it into nd at index at.
func (z *Set) insertAsNewLeaf(nd *inner, at int, k *key, p Place) *inner {
	l := newLeaf(leafHead+entryHead+len(k.member), z.gen).inserted(0, k, p.tag, z.gen)
	id := z.newLeaf(l)
	z.updateIndex(p, id)
	in, at, split := z.makeGap(nd, at)
	in.ids[at], in.counts[at] = id, 1
	in.updateFirstKey(at, l)
	return split
}

// middle returns where to split a leaf of at least two entries.
func (l leaf) middle() int {
	n := l.len()
	half := (len(l) - leafHead) / 2
	size := 0
	for i := range n - 1 {
		if size += l.sizeOf(n, i, i+1); size > half {
			return max(i, 1)
		}
	}
	return n - 1
}

// makeGap opens a gap for a child at index at of nd, and returns the node and index of the gap. If nd
// is full it is split first, and split is the new right sibling.
func (z *Set) makeGap(nd *inner, at int) (in *inner, pos int, split *inner) {
	if nd.n < fanout {
		nd.shiftRight(at)
		return nd, at, nil
	}
	split = z.newInner(nd.children != nil)
	cut := fanout / 2
	if at == fanout {
		cut = fanout
	}
	split.appendChildren(nd, cut, nd.n)
	nd.truncate(cut)
	if at <= cut && cut < fanout {
		nd.shiftRight(at)
		return nd, at, split
	}
	split.shiftRight(at - cut)
	return split, at - cut, split
}

// shiftRight opens a gap at index at by shifting the later children right.
func (nd *inner) shiftRight(at int) {
	n := nd.n
	copy(nd.ids[at+1:n+1], nd.ids[at:n])
	copy(nd.counts[at+1:n+1], nd.counts[at:n])
	copy(nd.scores[at+1:n+1], nd.scores[at:n])
	copy(nd.prefix[at+1:n+1], nd.prefix[at:n])
	if nd.children != nil {
		copy(nd.children[at+1:n+1], nd.children[at:n])
	}
	nd.n++
}

// appendChildren appends children [from, to) of src.
func (nd *inner) appendChildren(src *inner, from, to int) {
	n := nd.n
	copy(nd.ids[n:], src.ids[from:to])
	copy(nd.counts[n:], src.counts[from:to])
	copy(nd.scores[n:], src.scores[from:to])
	copy(nd.prefix[n:], src.prefix[from:to])
	if nd.children != nil {
		copy(nd.children[n:], src.children[from:to])
	}
	nd.n += to - from
}

// truncate keeps only the first n children.
func (nd *inner) truncate(n int) {
	if nd.children != nil {
		clear(nd.children[n:nd.n])
	}
	nd.n = n
}

func (nd *inner) removeChild(i int) {
	n := nd.n
	copy(nd.ids[i:], nd.ids[i+1:n])
	copy(nd.counts[i:], nd.counts[i+1:n])
	copy(nd.scores[i:], nd.scores[i+1:n])
	copy(nd.prefix[i:], nd.prefix[i+1:n])
	if nd.children != nil {
		copy(nd.children[i:], nd.children[i+1:n])
	}
	nd.truncate(n - 1)
}

// delete removes k, which is at index pos of its leaf, from the subtree of nd. nd must not be shared.
func (z *Set) delete(nd *inner, k *key, pos int) {
	i := z.findChild(nd, k)
	nd.counts[i]--
	if nd.children == nil {
		l := leaf(z.leaves.get(int(nd.ids[i])))
		z.deleteFromLeaf(nd, i, l, pos, pos+1)
		return
	}
	z.delete(z.mutableChild(nd, i), k, pos)
	z.rebalanceChild(nd, i)
}

// deleteRun removes up to limit consecutive entries of one leaf, starting at rank, from the subtree of
// nd and from the index. It returns the number removed. nd must not be shared.
func (z *Set) deleteRun(nd *inner, rank, limit int) int {
	i := 0
	for ; rank >= int(nd.counts[i]); i++ {
		rank -= int(nd.counts[i])
	}
	if nd.children != nil {
		n := z.deleteRun(z.mutableChild(nd, i), rank, limit)
		nd.counts[i] -= uint32(n)
		z.rebalanceChild(nd, i)
		return n
	}
	id := nd.ids[i]
	l := leaf(z.leaves.get(int(id)))
	size := l.len()
	n := min(limit, size-rank)
	for j := range n {
		z.index.remove(z.hash(l.member(size, rank+j)), id, z.gen)
	}
	nd.counts[i] -= uint32(n)
	z.deleteFromLeaf(nd, i, l, rank, rank+n)
	return n
}

// rebalanceChild updates nd after a deletion under its inner child i. It removes the child if it is
// empty and tries to merge it if it is underfull.
func (z *Set) rebalanceChild(nd *inner, i int) {
	child := nd.children[i]
	if child.n == 0 {
		z.inners--
		nd.removeChild(i)
		return
	}
	nd.scores[i], nd.prefix[i] = child.scores[0], child.prefix[0]
	if child.n < fanout/4 {
		z.mergeChild(nd, i)
	}
}

// deleteFromLeaf removes entries [from, to) of leaf l, which is child i of nd.
func (z *Set) deleteFromLeaf(nd *inner, i int, l leaf, from, to int) {
	id := nd.ids[i]
	l = l.removed(from, to, z.gen)
	z.setLeaf(id, l)
	if l.len() == 0 {
		if nd.n > 1 || nd != z.root {
			z.dropLeaf(id)
			nd.removeChild(i)
		}
		return
	}
	if from == 0 {
		nd.updateFirstKey(i, l)
	}
	if len(l) < minLeafBytes {
		z.mergeLeaf(nd, i)
	}
}

// mergeLeaf merges leaf i of nd with a neighbor if the result is at most maxMergedBytes.
func (z *Set) mergeLeaf(nd *inner, i int) {
	size := len(z.leaves.get(int(nd.ids[i])))
	fits := func(j int) bool {
		return j >= 0 && j < nd.n && size+len(z.leaves.get(int(nd.ids[j])))-leafHead <= maxMergedBytes
	}
	switch {
	case fits(i + 1):
	case fits(i - 1):
		i--
	default:
		return
	}
	a, b := nd.ids[i], nd.ids[i+1]
	left, right := leaf(z.leaves.get(int(a))), leaf(z.leaves.get(int(b)))
	out := newLeaf(len(left)+len(right)-leafHead+leafSlack, z.gen)
	out = out.appended(left, 0, left.len()).appended(right, 0, right.len())
	z.reindex(right, 0, right.len(), b, a)
	z.setLeaf(a, out)
	z.dropLeaf(b)
	nd.counts[i] += nd.counts[i+1]
	nd.removeChild(i + 1)
}

// mergeChild merges inner child i of nd with a neighbor if the result is at most 3/4 full.
func (z *Set) mergeChild(nd *inner, i int) {
	const limit = fanout * 3 / 4
	n := nd.children[i].n
	switch {
	case i+1 < nd.n && n+nd.children[i+1].n <= limit:
	case i > 0 && n+nd.children[i-1].n <= limit:
		i--
	default:
		return
	}
	left, right := z.mutableChild(nd, i), nd.children[i+1]
	left.appendChildren(right, 0, right.n)
	z.inners--
	nd.counts[i] += nd.counts[i+1]
	nd.removeChild(i + 1)
}
