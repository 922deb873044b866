package json

import (
	"bytes"
	"hash/maphash"
	"slices"
	"unsafe"
)

const (
	// TextMax is the maximum size in bytes of an array or object stored as flat text. A larger one
	// becomes a tree node, at any nesting level.
	TextMax = 8 << 10

	// targetChunkBytes is the chunk size used when splitting. Chunks may then grow to TextMax.
	targetChunkBytes = TextMax / 2
)

// owner is a copy-on-write token. A document may modify in place only the nodes that carry its token.
type owner struct{ _ byte }

// node is a large array or object, split into chunks.
type node struct {
	owner   *owner
	kind    Type // Array or Object
	len     int  // number of members
	size    int  // bytes of the text, brackets included
	ownSize int  // bytes of text excluding child nodes
	chunks  []chunk
}

// chunk is a run of members as text, or a single large member with a child node. Its text is immutable;
// updates replace it.
type chunk struct {
	members []byte // comma-separated members; with a child, only the key and colon
	child   *node
	len     int
	// keyHashes holds the sorted hashes of the object keys, so that a lookup can skip most chunks.
	keyHashes []uint16
}

func (p *chunk) size() int {
	if p.child != nil {
		return len(p.members) + p.child.size
	}
	return len(p.members)
}

// buildValue returns the Value for text, building a tree if it is a large container.
func buildValue(text []byte, o *owner) Value {
	if len(text) <= TextMax || text[0] != '{' && text[0] != '[' {
		return Text(text)
	}
	n := &node{owner: o, kind: Text(text).Type()}
	n.chunks = splitChunks(nil, text[1:len(text)-1], n.kind == Object, o)
	n.measure()
	return Value{node: n}
}

// measure recomputes the node's cached sizes from its chunks.
func (n *node) measure() {
	n.len, n.size, n.ownSize = 0, 2+max(len(n.chunks)-1, 0), len(n.chunks)
	for i := range n.chunks {
		n.len += n.chunks[i].len
		n.size += n.chunks[i].size()
		n.ownSize += len(n.chunks[i].members)
	}
}

// splitChunks copies members into new chunks and appends them to chunks.
func splitChunks(chunks []chunk, members []byte, isObject bool, o *owner) []chunk {
	begin, run := 0, 0
	flush := func(end int) {
		if run > 0 {
			chunks = append(chunks, newChunk(members[begin:end-1], run, isObject))
		}
		run = 0
	}
	for i := 0; i < len(members); {
		value := i
		if isObject {
			value = skipString(members, i) + 1
		}
		end := skip(members, value)
		if v := buildValue(members[value:end], o); v.node != nil {
			flush(i)
			chunks = append(chunks, childChunk(members[i:value], v.node))
			i = end + 1
			begin = i
			continue
		}
		if run > 0 && end-begin > targetChunkBytes {
			flush(i)
			begin = i
		}
		run++
		i = end + 1
	}
	flush(len(members) + 1)
	return chunks
}

func newChunk(members []byte, n int, isObject bool) chunk {
	p := chunk{members: bytes.Clone(members), len: n}
	if !isObject {
		return p
	}
	p.keyHashes = make([]uint16, 0, n)
	eachIn(members, true, 0, func(_ int, name []byte, _ Value) bool {
		p.keyHashes = append(p.keyHashes, keyHash(name))
		return true
	})
	slices.Sort(p.keyHashes)
	return p
}

// childChunk returns the chunk for one large member. name is its quoted key and colon, or empty in an
// array.
func childChunk(name []byte, child *node) chunk {
	p := chunk{members: bytes.Clone(name), child: child, len: 1}
	if len(name) > 0 {
		p.keyHashes = []uint16{keyHash(name[:len(name)-1])}
	}
	return p
}

func keyHash(name []byte) uint16 { return uint16(maphash.Bytes(seed, name)) }

func (n *node) appendTo(dst []byte) []byte {
	open, end := byte('['), byte(']')
	if n.kind == Object {
		open, end = '{', '}'
	}
	dst = append(slices.Grow(dst, n.size), open)
	for i := range n.chunks {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, n.chunks[i].members...)
		if c := n.chunks[i].child; c != nil {
			dst = c.appendTo(dst)
		}
	}
	return append(dst, end)
}

func (n *node) each(visit func(i int, name []byte, v Value) bool) bool {
	first := 0
	for i := range n.chunks {
		p := &n.chunks[i]
		if p.child != nil {
			if !visit(first, p.name(), Value{node: p.child}) {
				return false
			}
		} else if !eachIn(p.members, n.kind == Object, first, visit) {
			return false
		}
		first += p.len
	}
	return true
}

// name returns the quoted key of the child node, or nil in an array.
func (p *chunk) name() []byte {
	if len(p.members) == 0 {
		return nil
	}
	return p.members[:len(p.members)-1]
}

func (n *node) at(i int) (Value, bool) {
	k, first := n.chunkOf(i)
	if k == len(n.chunks) {
		return Value{}, false
	}
	if p := &n.chunks[k]; p.child == nil {
		return elementAt(p.members, i-first)
	}
	return Value{node: n.chunks[k].child}, true
}

// chunkOf returns the index of the chunk that holds member i, and the index of that chunk's first
// member.
func (n *node) chunkOf(i int) (index, first int) {
	for k := range n.chunks {
		if i < first+n.chunks[k].len {
			return k, first
		}
		first += n.chunks[k].len
	}
	return len(n.chunks), first
}

func (n *node) member(name []byte) (int, Value) {
	m, first := keyHash(name), 0
	for i := range n.chunks {
		p := &n.chunks[i]
		if _, candidate := slices.BinarySearch(p.keyHashes, m); candidate {
			if p.child != nil && bytes.Equal(p.name(), name) {
				return first, Value{node: p.child}
			}
			if p.child == nil {
				if k, v := memberIn(p.members, name); k >= 0 {
					return first + k, v
				}
			}
		}
		first += p.len
	}
	return -1, Value{}
}

// memory returns the size of the subtree in bytes.
func (n *node) memory() int64 {
	total := int64(unsafe.Sizeof(*n)) + int64(cap(n.chunks))*int64(unsafe.Sizeof(chunk{}))
	for i := range n.chunks {
		p := &n.chunks[i]
		total += int64(cap(p.members)) + int64(cap(p.keyHashes))*2
		if p.child != nil {
			total += p.child.memory()
		}
	}
	return total
}

// mutable returns n if o owns it, and otherwise a copy owned by o.
func (n *node) mutable(o *owner) *node {
	if n.owner == o {
		return n
	}
	c := *n
	c.owner, c.chunks = o, slices.Clone(n.chunks)
	return &c
}

// normalize updates n after an edit and returns its Value. It flattens a node that has become small and
// coalesces fragmented chunks.
func (n *node) normalize() Value {
	n.measure()
	if n.size <= targetChunkBytes {
		return Text(n.appendTo(nil))
	}
	if len(n.chunks) >= 8 && n.size/len(n.chunks) < targetChunkBytes/8 {
		n.coalesce()
	}
	return Value{node: n}
}

// coalesce merges adjacent small chunks.
func (n *node) coalesce() {
	joined := n.chunks[:0:0]
	for i := 0; i < len(n.chunks); {
		members, count := n.chunks[i].members, n.chunks[i].len
		k := i + 1
		for ; n.chunks[i].child == nil && k < len(n.chunks) && n.chunks[k].child == nil &&
			len(members)+n.chunks[k].size() < targetChunkBytes; k++ {
			members = joinMembers(members, n.chunks[k].members)
			count += n.chunks[k].len
		}
		if k == i+1 {
			joined = append(joined, n.chunks[i])
		} else {
			joined = append(joined, newChunk(members, count, n.kind == Object))
		}
		i = k
	}
	n.chunks = joined
}

// joinMembers joins the non-empty member lists with commas.
func joinMembers(runs ...[]byte) []byte {
	return bytes.Join(slices.DeleteFunc(runs, func(r []byte) bool { return len(r) == 0 }), []byte{','})
}
