package zset

import "bytes"

// maxDepth is an upper bound on the height of the tree.
const maxDepth = 16

// Cursor is a position in a Set, valid until the next modification.
type Cursor struct {
	z     *Set
	leaf  leaf
	pos   int // entry index in leaf
	n     int // number of entries in leaf
	depth int // number of steps used in path
	path  [maxDepth]step
}

type step struct {
	nd *inner
	i  int
}

// At returns a cursor at the given rank, which must be in range.
func (z *Set) At(rank int) Cursor {
	c := Cursor{z: z}
	for nd := z.root; ; {
		i := 0
		for rank >= int(nd.counts[i]) && i < nd.n-1 {
			rank -= int(nd.counts[i])
			i++
		}
		c.path[c.depth] = step{nd, i}
		c.depth++
		if nd.children == nil {
			break
		}
		nd = nd.children[i]
	}
	c.loadLeaf()
	c.pos = rank
	return c
}

// loadLeaf loads the leaf at the end of the path.
func (c *Cursor) loadLeaf() {
	s := c.path[c.depth-1]
	c.leaf = leaf(c.z.leaves.get(int(s.nd.ids[s.i])))
	c.n = c.leaf.len()
}

// Member returns the member. It aliases the Set: read only.
func (c *Cursor) Member() []byte { return c.leaf.member(c.n, c.pos) }

// Score returns the score.
func (c *Cursor) Score() float64 { return c.leaf.score(c.pos) }

// Next goes to the next member and reports whether there is one.
func (c *Cursor) Next() bool {
	if c.pos+1 < c.n {
		c.pos++
		return true
	}
	if !c.stepLeaf(1) {
		return false
	}
	c.pos = 0
	return true
}

// Prev goes to the member before and reports whether there is one.
func (c *Cursor) Prev() bool {
	if c.pos > 0 {
		c.pos--
		return true
	}
	if !c.stepLeaf(-1) {
		return false
	}
	c.pos = c.n - 1
	return true
}

// stepLeaf moves to the next (by = 1) or previous (by = -1) leaf and reports whether it exists.
func (c *Cursor) stepLeaf(by int) bool {
	d := c.depth - 1
	for ; d >= 0; d-- {
		if i := c.path[d].i + by; i >= 0 && i < c.path[d].nd.n {
			c.path[d].i = i
			break
		}
	}
	if d < 0 {
		return false
	}
	for ; d < c.depth-1; d++ {
		nd := c.path[d].nd.children[c.path[d].i]
		i := 0
		if by < 0 {
			i = nd.n - 1
		}
		c.path[d+1] = step{nd, i}
	}
	c.loadLeaf()
	return true
}

// Members calls visit for up to n members in order, starting at rank, which must be in range. The
// members alias the Set and must not be modified.
func (z *Set) Members(rank, n int, visit func(m []byte)) {
	for c := z.At(rank); ; c.pos = 0 {
		body, ends := c.leaf[bodyAt(c.n):], c.leaf[leafHead+8*c.n:bodyAt(c.n)]
		from := c.leaf.end(c.n, c.pos-1)
		for ; c.pos < c.n; c.pos++ {
			to := int(le.Uint32(ends[4*c.pos:]))
			visit(body[from:to:to])
			from = to
			if n--; n == 0 {
				return
			}
		}
		if !c.stepLeaf(1) {
			return
		}
	}
}

// Rank returns the rank of a member, counted from zero, and its score.
func (z *Set) Rank(member []byte) (rank int, score float64, ok bool) {
	p := z.Locate(member)
	if !p.Found {
		return 0, 0, false
	}
	k := newKey(p.Score, member)
	for nd := z.root; ; {
		i := z.findChild(nd, &k)
		for _, c := range nd.counts[:i] {
			rank += int(c)
		}
		if nd.children == nil {
			return rank + p.pos, p.Score, true
		}
		nd = nd.children[i]
	}
}

// SeekScore returns how many members have a score less than x, or, with after,
// less than or equal to it.
func (z *Set) SeekScore(x float64, after bool) int {
	before := func(s float64) bool { return s < x || after && s == x }
	return z.seek(
		func(nd *inner, i int) bool { return before(nd.scores[i]) },
		func(l leaf, _, i int) bool { return before(l.score(i)) })
}

// SeekMember returns the number of members lexicographically less than m, or less than or equal to m if
// after is set. All scores must be equal.
func (z *Set) SeekMember(m []byte, after bool) int {
	prefix := prefixOf(m)
	before := func(s []byte) bool {
		c := bytes.Compare(s, m)
		return c < 0 || after && c == 0
	}
	return z.seek(
		func(nd *inner, i int) bool {
			if p := nd.prefix[i]; p != prefix {
				return p < prefix
			}
			return before(z.first(nd, i))
		},
		func(l leaf, n, i int) bool { return before(l.member(n, i)) })
}

// seek binary-searches the tree and returns the number of leading entries that satisfy a monotonic
// predicate. child evaluates it for the first entry under child i, and entry for entry i of a leaf with
// n entries.
func (z *Set) seek(child func(nd *inner, i int) bool, entry func(l leaf, n, i int) bool) int {
	rank := 0
	for nd := z.root; ; {
		lo, hi := 1, nd.n
		for lo < hi {
			if mid := int(uint(lo+hi) / 2); child(nd, mid) {
				lo = mid + 1
			} else {
				hi = mid
			}
		}
		for _, c := range nd.counts[:lo-1] {
			rank += int(c)
		}
		if nd.children != nil {
			nd = nd.children[lo-1]
			continue
		}
		l := leaf(z.leaves.get(int(nd.ids[lo-1])))
		n := l.len()
		lo, hi = 0, n
		for lo < hi {
			if mid := int(uint(lo+hi) / 2); entry(l, n, mid) {
				lo = mid + 1
			} else {
				hi = mid
			}
		}
		return rank + lo
	}
}
