package list

import (
	"slices"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// List is a Redis list. Returned elements alias the list and are valid until the next modification.
// Create a List with [New] or [Of].
type List struct {
	// Large is the minimum size in bytes of an element stored in a plain node.
	Large int
	// Depth is list-compress-depth: the number of uncompressed nodes at each end, or zero to disable
	// compression. Set it before the list has more than one node.
	Depth int
	// Compressor compresses nodes; nil disables compression. The caller owns it, and the list uses it
	// only during modifications.
	Compressor *lzf.Compressor

	owner  *owner
	root   *branch // nil when empty
	height int     // height of the root; a branch at height 0 has nodes as children
	count  int     // number of elements
	nodes  int
	bytes  int // total uncompressed size of all nodes
	saved  int // bytes saved by compression
	fill   int // list-max-listpack-size at the time of conversion to a quicklist
	packed bool
	front  frontBuffer
}

// LargeDefault is Redis's size threshold for plain nodes, in bytes.
const LargeDefault = 1 << 30

// owner is a copy-on-write token. A list may modify in place only the branches and nodes that carry its
// token.
type owner struct{ _ byte }

// node holds consecutive elements in a listpack, or one raw element if plain is set.
type node struct {
	owner   *owner
	data    []byte // a listpack, or the element
	count   int
	rawSize int // uncompressed size if data is compressed, otherwise 0
	plain   bool
}

// New returns an empty quicklist. fill is the node size limit, as in list-max-listpack-size.
func New(fill int) *List { return &List{Large: LargeDefault, fill: fill} }

// Of returns a listpack-encoded list backed by lp, taking ownership of lp.
func Of(lp []byte) *List {
	var whole struct {
		list  List
		root  branch
		node  node
		first [1]child
	}
	w := &whole
	w.list = List{Large: LargeDefault, packed: true}
	w.node = node{data: lp, count: listpack.Len(lp)}
	if w.node.count > 0 {
		w.first[0] = child{count: w.node.count, node: &w.node}
		w.root.children = w.first[:]
		w.list.root, w.list.count, w.list.nodes, w.list.bytes = &w.root, w.node.count, 1, len(lp)
	}
	return &w.list
}

// Kind implements keyspace.Object.
func (l *List) Kind() keyspace.Kind { return keyspace.List }

// Encoding implements keyspace.Object.
func (l *List) Encoding() keyspace.Encoding {
	if l.packed {
		return keyspace.Listpack
	}
	return keyspace.Quicklist
}

// Len returns the number of elements.
func (l *List) Len() int { return l.count }

// Nodes returns the number of nodes.
func (l *List) Nodes() int { return l.nodes }

// Bytes returns the size of all nodes, uncompressed.
func (l *List) Bytes() int { return l.bytes }

// FreeEffort implements keyspace.Object.
func (l *List) FreeEffort() int { return l.nodes }

// Fixed overhead per list and per node, in bytes.
const (
	listSize = int64(unsafe.Sizeof(List{}) + unsafe.Sizeof(branch{}))
	nodeSize = int64(unsafe.Sizeof(node{}) + unsafe.Sizeof(child{}))
)

// MemoryUsage implements keyspace.Object.
func (l *List) MemoryUsage(samples int) int64 {
	n := listSize + int64(l.nodes)*nodeSize
	if samples == 0 || samples >= l.nodes {
		if l.root != nil {
			n += l.root.capacity(l.height)
		}
		return n
	}
	return n + int64(l.bytes-l.saved)
}

// capacity returns the total bytes allocated for the data of the nodes below b.
func (b *branch) capacity(height int) (n int64) {
	for i := range b.children {
		if height > 0 {
			n += b.children[i].branch.capacity(height - 1)
		} else {
			n += int64(cap(b.children[i].node.data))
		}
	}
	return n
}

// Freeze implements keyspace.Object.
func (l *List) Freeze() keyspace.Object {
	f := *l
	l.owner, f.owner = new(owner), new(owner)
	f.Compressor = nil
	return &f
}

// Packed reports whether the list has the encoding listpack.
func (l *List) Packed() bool { return l.packed }

// Listpack returns the contents of a listpack-encoded list.
func (l *List) Listpack() []byte {
	if l.count == 0 {
		return listpack.New()
	}
	return l.root.children[0].node.data
}

// Detach copies the data of a listpack-encoded list, so that it no longer aliases the buffer passed to
// [Of].
func (l *List) Detach() {
	if l.count > 0 {
		n := l.root.children[0].node
		n.data = slices.Clip(slices.Clone(n.data))
	}
}

// Grow converts a listpack-encoded list to a quicklist if adding the given bytes and elements would
// exceed fill. It reports whether it did.
func (l *List) Grow(fill, bytes, elements int) bool {
	if !l.packed || !exceeds(fill, max(l.bytes, listpack.Empty)+bytes, l.count+elements) {
		return false
	}
	l.packed, l.fill = false, fill
	return true
}

// Shrink converts a single-node quicklist to the listpack encoding if it is within half the fill limit,
// and reports whether it did. If whole is set, as when loading, the full limit applies.
func (l *List) Shrink(fill int, whole bool) bool {
	if l.packed || l.nodes != 1 || l.root.children[0].node.plain {
		return false
	}
	bytes, elements := limits(fill)
	if !whole {
		bytes, elements = bytes/2, elements/2
	}
	if l.bytes > bytes || l.count > elements {
		return false
	}
	var p path
	l.seek(0, &p)
	l.beginEdit(&p, 0) // decompress the node
	for l.height > 0 {
		l.root, l.height = l.root.children[0].branch, l.height-1
	}
	l.packed = true
	return true
}

// AppendNode appends a non-empty listpack or a plain element as a new node, taking ownership of data.
func (l *List) AppendNode(data []byte, plain bool) {
	n := &node{owner: l.owner, data: data, plain: plain, count: 1}
	if !plain {
		n.count = listpack.Len(data)
	}
	l.addNode(l.count, n)
	l.compressAfterPush(false)
}

// EachNode calls fn for each node in order. data is read-only and valid only during the call.
func (l *List) EachNode(fn func(data []byte, plain bool)) {
	if l.root != nil {
		var buf []byte
		l.root.each(l.height, &buf, fn)
	}
}

func (b *branch) each(height int, buf *[]byte, fn func(data []byte, plain bool)) {
	for i := range b.children {
		if height > 0 {
			b.children[i].branch.each(height-1, buf, fn)
		} else {
			n := b.children[i].node
			fn(n.contents(buf), n.plain)
		}
	}
}
