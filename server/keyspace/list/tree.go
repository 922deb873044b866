package list

import "slices"

const (
	maxChildren = 64
	// maxHeight cannot be reached with any realistic amount of memory, because a branch splits only
	// after at least maxChildren/2 insertions.
	maxHeight = 10
)

// branch is an internal node of the tree. It always has at least one child.
type branch struct {
	owner    *owner
	children []child
}

// child points to a branch or, at height 0, to a node.
type child struct {
	count  int // number of elements in the subtree
	node   *node
	branch *branch
}

// path is a root-to-node path: the branch and the child index at each height.
type path struct {
	branch [maxHeight]*branch
	child  [maxHeight]int
}

func (p *path) node() *node { return p.branch[0].children[p.child[0]].node }

// seek sets p to the node of element i, which must exist, and returns the element's index in that node.
func (l *List) seek(i int, p *path) (offset int) {
	b, total := l.root, l.count
	for h := l.height; ; h-- {
		k := 0
		if i < total/2 {
			for i >= b.children[k].count {
				i -= b.children[k].count
				k++
			}
		} else {
			back := total - i // position counted from the end; 1 is the last element
			k = len(b.children) - 1
			for back > b.children[k].count {
				back -= b.children[k].count
				k--
			}
			i = b.children[k].count - back
		}
		p.branch[h], p.child[h] = b, k
		if h == 0 {
			return i
		}
		b, total = b.children[k].branch, b.children[k].count
	}
}

// nodeOf returns the node of element i and the list index at which that node starts, or nil if i is out
// of range.
func (l *List) nodeOf(i int) (n *node, first int) {
	if i < 0 || i >= l.count {
		return nil, 0
	}
	var p path
	offset := l.seek(i, &p)
	return p.node(), i - offset
}

// copyPath replaces the shared branches on p with private copies.
func (l *List) copyPath(p *path) {
	l.root = l.mutableBranch(l.root)
	b := l.root
	for h := l.height; ; h-- {
		p.branch[h] = b
		if h == 0 {
			return
		}
		k := &b.children[p.child[h]]
		k.branch = l.mutableBranch(k.branch)
		b = k.branch
	}
}

func (l *List) mutableBranch(b *branch) *branch {
	if b.owner == l.owner {
		return b
	}
	return &branch{owner: l.owner, children: slices.Clone(b.children)}
}

// mutableNode returns the node at p, first copying it and its ancestors if they are shared.
func (l *List) mutableNode(p *path) *node {
	l.copyPath(p)
	k := &p.branch[0].children[p.child[0]]
	if n := k.node; n.owner != l.owner {
		k.node = &node{owner: l.owner, data: slices.Clone(n.data), count: n.count, rawSize: n.rawSize, plain: n.plain}
	}
	return k.node
}

// endEdit updates the list and branch totals for the changes made to the node at p since beginEdit.
func (l *List) endEdit(p *path, before nodeStats) {
	n := p.node()
	l.bytes += len(n.data) - before.bytes
	if by := n.count - before.count; by != 0 {
		l.count += by
		p.add(0, l.height, by)
	}
}

// addNode inserts n at list index at, which must be a node boundary.
func (l *List) addNode(at int, n *node) {
	add := child{count: n.count, node: n}
	defer func() {
		l.count += n.count
		l.nodes++
		l.bytes += n.size()
	}()
	if l.root == nil {
		l.root, l.height = &branch{owner: l.owner, children: []child{add}}, 0
		return
	}
	var p path
	after := 0
	if at == l.count {
		after = 1
	}
	l.seek(at-after, &p)
	l.copyPath(&p)
	for h := 0; ; h++ {
		b := p.branch[h]
		i := p.child[h] + after
		b.children = slices.Insert(b.children, i, add)
		if len(b.children) <= maxChildren {
			p.add(h+1, l.height, n.count)
			return
		}
		right := l.split(b, i, h)
		add, after = child{count: right.count(), branch: right}, 1
		if h == l.height {
			left := child{count: b.count(), branch: b}
			l.root, l.height = &branch{owner: l.owner, children: []child{left, add}}, l.height+1
			return
		}
		p.branch[h+1].children[p.child[h+1]].count = b.count()
	}
}

// add adjusts the element count of each subtree on p whose height is in [from, to] by the given amount.
func (p *path) add(from, to, by int) {
	for h := from; h <= to; h++ {
		p.branch[h].children[p.child[h]].count += by
	}
}

// split moves the trailing children of an overfull branch to a new branch. i is the index of the child
// just added. If it is at either end (or at index 1 above height 0, where the first child has just
// split), the split is uneven, so that repeated pushes leave full branches.
func (l *List) split(b *branch, i, height int) *branch {
	cut := len(b.children) / 2
	switch {
	case i == 0, i == 1 && height > 0:
		cut = 1
	case i == len(b.children)-1:
		cut = i
	}
	right := &branch{owner: l.owner, children: slices.Clone(b.children[cut:])}
	clear(b.children[cut:])
	b.children = b.children[:cut]
	return right
}

func (b *branch) count() (n int) {
	for i := range b.children {
		n += b.children[i].count
	}
	return n
}

// dropNode removes the node at p and invalidates p.
func (l *List) dropNode(p *path) {
	l.copyPath(p)
	n := p.node()
	l.count -= n.count
	l.nodes--
	l.bytes -= n.size()
	l.saved -= n.size() - len(n.data)
	for h := 0; ; h++ {
		b := p.branch[h]
		b.children = slices.Delete(b.children, p.child[h], p.child[h]+1)
		if len(b.children) > 0 {
			p.add(h+1, l.height, -n.count)
			break
		}
		if h == l.height {
			l.root, l.height = nil, 0
			return
		}
	}
	for l.height > 0 && len(l.root.children) == 1 {
		l.root, l.height = l.root.children[0].branch, l.height-1
	}
}
