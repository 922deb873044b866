package stream

import "slices"

// token identifies the copy-on-write owner of a structure. Its size is non-zero so that each token has
// a distinct address.
type token struct{ _ byte }

// maxPageLen is the maximum number of items or children in a page.
const maxPageLen = 64

// tree is a copy-on-write B+ tree keyed by ID. Copies of the struct share pages, and a write first
// copies any page owned by another token. The zero value is empty.
type tree[V any] struct {
	root  *page[V]
	count int
}

// page is a tree node. In a leaf, ids are the keys of vals. In a branch, child i holds the keys in
// [ids[i], ids[i+1]).
type page[V any] struct {
	owner    *token
	ids      []ID
	vals     []V
	children []*page[V] // nil in a leaf
}

// find returns the index or insertion point of id, and whether it exists.
func (p *page[V]) find(id ID) (int, bool) {
	lo, hi := 0, len(p.ids)
	if hi > 0 && p.ids[hi-1].Less(id) {
		return hi, false // fast path for appends
	}
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if p.ids[mid].Less(id) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo, lo < len(p.ids) && p.ids[lo] == id
}

// childFor returns the index of the child whose range contains id.
func (p *page[V]) childFor(id ID) int {
	i, exists := p.find(id)
	if exists {
		return i
	}
	return max(i-1, 0)
}

// mutable returns p if o owns it, and otherwise a copy owned by o.
func (p *page[V]) mutable(o *token) *page[V] {
	if p.owner == o {
		return p
	}
	return &page[V]{owner: o, ids: slices.Clone(p.ids), vals: slices.Clone(p.vals), children: slices.Clone(p.children)}
}

// get returns the value of id. It may be read until the tree changes.
func (t *tree[V]) get(id ID) (*V, bool) {
	p := t.root
	if p == nil {
		return nil, false
	}
	for p.children != nil {
		p = p.children[p.childFor(id)]
	}
	i, ok := p.find(id)
	if !ok {
		return nil, false
	}
	return &p.vals[i], true
}

// edit returns the value of id for in-place modification. It is valid until the next modification or
// snapshot.
func (t *tree[V]) edit(o *token, id ID) (*V, bool) {
	if _, ok := t.get(id); !ok {
		return nil, false
	}
	t.root = t.root.mutable(o)
	p := t.root
	for p.children != nil {
		i := p.childFor(id)
		p.children[i] = p.children[i].mutable(o)
		p = p.children[i]
	}
	i, _ := p.find(id)
	return &p.vals[i], true
}

// put stores v at id and reports whether id is new.
func (t *tree[V]) put(o *token, id ID, v V) bool {
	if t.root == nil {
		t.root = &page[V]{owner: o}
	}
	t.root = t.root.mutable(o)
	right, isNew := t.root.put(o, id, v)
	if right != nil {
		t.root = &page[V]{owner: o, ids: []ID{t.root.ids[0], right.ids[0]}, children: []*page[V]{t.root, right}}
	}
	if isNew {
		t.count++
	}
	return isNew
}

// put inserts into the subtree of p, which o must own. If p splits, it returns the new right sibling.
func (p *page[V]) put(o *token, id ID, v V) (right *page[V], isNew bool) {
	if p.children == nil {
		i, exists := p.find(id)
		if exists {
			p.vals[i] = v
			return nil, false
		}
		return p.insert(o, i, id, v, nil), true
	}
	i := p.childFor(id)
	child := p.children[i].mutable(o)
	p.children[i] = child
	if id.Less(p.ids[i]) {
		p.ids[i] = id
	}
	split, isNew := child.put(o, id, v)
	if split == nil {
		return nil, isNew
	}
	var none V
	return p.insert(o, i+1, split.ids[0], none, split), isNew
}

// insert adds an item or child at index i. A full page is split in the middle, or at the end when
// appending, so that append-only trees have full pages.
func (p *page[V]) insert(o *token, i int, id ID, v V, child *page[V]) (right *page[V]) {
	if len(p.ids) == maxPageLen {
		at := maxPageLen / 2
		if i == maxPageLen {
			at = maxPageLen
		}
		right = p.split(o, at)
		if i >= at {
			right.insertAt(i-at, id, v, child)
			return right
		}
	}
	p.insertAt(i, id, v, child)
	return right
}

func (p *page[V]) insertAt(i int, id ID, v V, child *page[V]) {
	p.ids = slices.Insert(p.ids, i, id)
	if child != nil {
		p.children = slices.Insert(p.children, i, child)
		return
	}
	p.vals = slices.Insert(p.vals, i, v)
}

// split moves the entries at index at and above to a new page.
func (p *page[V]) split(o *token, at int) *page[V] {
	r := &page[V]{owner: o, ids: slices.Clone(p.ids[at:])}
	p.ids = p.ids[:at]
	if p.children != nil {
		r.children = append(make([]*page[V], 0, maxPageLen-at+1), p.children[at:]...)
		clear(p.children[at:])
		p.children = p.children[:at]
		return r
	}
	r.vals = slices.Clone(p.vals[at:])
	clear(p.vals[at:])
	p.vals = p.vals[:at]
	return r
}

// remove deletes id and reports whether it existed.
func (t *tree[V]) remove(o *token, id ID) bool {
	if _, ok := t.get(id); !ok {
		return false
	}
	t.root = t.root.mutable(o)
	t.root.remove(o, id)
	t.count--
	for t.root != nil && t.root.children != nil && len(t.root.children) == 1 {
		t.root = t.root.children[0]
	}
	if t.count == 0 {
		t.root = nil
	}
	return true
}

// remove deletes id, which must exist, from the subtree of p, which o must own.
func (p *page[V]) remove(o *token, id ID) {
	if p.children == nil {
		i, _ := p.find(id)
		p.ids = slices.Delete(p.ids, i, i+1)
		p.vals = slices.Delete(p.vals, i, i+1)
		return
	}
	i := p.childFor(id)
	child := p.children[i].mutable(o)
	p.children[i] = child
	child.remove(o, id)
	switch n := len(child.ids); {
	case n == 0:
		p.dropChild(i)
	case n >= maxPageLen/4:
	case i > 0 && len(p.children[i-1].ids)+n <= maxPageLen*3/4:
		p.merge(o, i-1)
	case i+1 < len(p.children) && len(p.children[i+1].ids)+n <= maxPageLen*3/4:
		p.merge(o, i)
	}
}

func (p *page[V]) dropChild(i int) {
	p.ids = slices.Delete(p.ids, i, i+1)
	p.children = slices.Delete(p.children, i, i+1)
}

// merge merges children i and i+1.
func (p *page[V]) merge(o *token, i int) {
	left, right := p.children[i].mutable(o), p.children[i+1]
	left.ids = append(left.ids, right.ids...)
	left.vals = append(left.vals, right.vals...)
	left.children = append(left.children, right.children...)
	p.children[i] = left
	p.dropChild(i + 1)
}

// maxDepth is an upper bound on the tree height, which merging of underfull pages keeps low.
const maxDepth = 10

// cursor is a position in a tree, valid until the tree is modified.
type cursor[V any] struct {
	path  [maxDepth]step[V]
	depth int // index of the leaf in path; -1 if the cursor is invalid
}

type step[V any] struct {
	page *page[V]
	at   int
}

// seek returns a cursor at the first key >= id, or an invalid cursor.
func (t *tree[V]) seek(id ID) (c cursor[V]) {
	c.descend(t.root, func(p *page[V]) int { return p.childFor(id) })
	if c.valid() {
		leaf := &c.path[c.depth]
		leaf.at, _ = leaf.page.find(id)
		if leaf.at == len(leaf.page.ids) {
			leaf.at--
			c.next()
		}
	}
	return c
}

// floor returns a cursor at the last key <= id, or an invalid cursor.
func (t *tree[V]) floor(id ID) (c cursor[V]) {
	c.descend(t.root, func(p *page[V]) int { return p.childFor(id) })
	if c.valid() {
		leaf := &c.path[c.depth]
		i, exists := leaf.page.find(id)
		leaf.at = i
		if !exists {
			c.prev()
		}
	}
	return c
}

// first returns a cursor at the first item.
func (t *tree[V]) first() (c cursor[V]) {
	c.descend(t.root, func(*page[V]) int { return 0 })
	return c
}

// last returns a cursor at the last item.
func (t *tree[V]) last() (c cursor[V]) {
	c.descend(t.root, func(p *page[V]) int { return len(p.ids) - 1 })
	return c
}

func (c *cursor[V]) descend(p *page[V], choose func(*page[V]) int) {
	c.depth = -1
	for p != nil {
		c.depth++
		s := &c.path[c.depth]
		s.page, s.at = p, choose(p)
		if p.children == nil {
			return
		}
		p = p.children[s.at]
	}
}

func (c *cursor[V]) valid() bool { return c.depth >= 0 }

func (c *cursor[V]) id() ID { s := &c.path[c.depth]; return s.page.ids[s.at] }

// val returns the value at the cursor. It must not be modified.
func (c *cursor[V]) val() *V { s := &c.path[c.depth]; return &s.page.vals[s.at] }

// next advances the cursor, which becomes invalid after the last item.
func (c *cursor[V]) next() { c.move(1) }

// prev moves the cursor back. It becomes invalid before the first item.
func (c *cursor[V]) prev() { c.move(-1) }

func (c *cursor[V]) move(by int) {
	for d := c.depth; d >= 0; d-- {
		s := &c.path[d]
		s.at += by
		if s.at < 0 || s.at >= len(s.page.ids) {
			continue
		}
		for ; d < c.depth; d++ {
			child := s.page.children[s.at]
			s = &c.path[d+1]
			s.page, s.at = child, 0
			if by < 0 {
				s.at = len(child.ids) - 1
			}
		}
		return
	}
	c.depth = -1
}

// editLast returns the last key and its value for in-place modification. The value is nil if the tree
// is empty.
func (t *tree[V]) editLast(o *token) (ID, *V) {
	if t.root == nil {
		return ID{}, nil
	}
	t.root = t.root.mutable(o)
	p := t.root
	for p.children != nil {
		i := len(p.children) - 1
		p.children[i] = p.children[i].mutable(o)
		p = p.children[i]
	}
	i := len(p.ids) - 1
	return p.ids[i], &p.vals[i]
}
