package codec

import (
	"math"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/list"
)

// writeList serializes a list as TypeListQuicklist2. A listpack-encoded list becomes a single node.
func writeList(w *rdb.Writer, v keyspace.Value) {
	if v.Object == nil {
		w.PutLen(1)
		w.PutListNode(rdb.ListNode{Bytes: v.Bytes})
		return
	}
	writeListObject(w, v.Object)
}

// readList decodes a list. A single listpack node within list-max-listpack-size keeps the listpack
// encoding.
func readList(v *rdb.Value, l *Limits) (keyspace.Value, error) {
	if v.Type == rdb.TypeList {
		return readPlainList(v.Elements, l)
	}
	nodes := v.Nodes
	if len(nodes) > 0 && !nodes[0].Plain && listpack.Len(nodes[0].Bytes) == 0 {
		nodes = nodes[1:] // only a node converted from a ziplist can be empty
	}
	if len(nodes) == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	bytes, limit := listNodeLimit(l)
	if lp := nodes[0].Bytes; len(nodes) == 1 && !nodes[0].Plain && len(lp) <= bytes && listpack.Len(lp) <= limit {
		return listpackValue(keyspace.List, lp), nil
	}
	return objectValue(listOfNodes(nodes, l))
}

func readPlainList(elements [][]byte, l *Limits) (keyspace.Value, error) {
	if len(elements) == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	bytes, limit := listNodeLimit(l)
	if len(elements) <= limit && maxListpackSize(elements)-listpack.Empty <= min(bytes, safeNodeBytes) {
		return listpackValue(keyspace.List, listpackOf(elements)), nil
	}
	return listOfElements(elements, l)
}

// safeNodeBytes caps the size of a node when list-max-listpack-size is an element count.
const safeNodeBytes = 8 << 10

// listNodeLimit returns the byte and element limits that list-max-listpack-size sets for a listpack.
func listNodeLimit(l *Limits) (bytes, elements int) {
	if n := l.ListMaxSize; n >= 0 {
		return math.MaxInt, max(n, 1)
	}
	return 4 << 10 << min(-l.ListMaxSize-1, 4), math.MaxInt
}

// writeListObject serializes a list Object as TypeListQuicklist2: the node count, then each node.
func writeListObject(w *rdb.Writer, o keyspace.Object) {
	l := o.(*list.List)
	w.PutLen(uint64(l.Nodes()))
	l.EachNode(func(data []byte, plain bool) { w.PutListNode(rdb.ListNode{Bytes: data, Plain: plain}) })
}

// eachOfListObject visits the elements in order.
func eachOfListObject(o keyspace.Object, visit func([]byte)) {
	o.(*list.List).EachNode(func(data []byte, plain bool) {
		if plain {
			visit(data)
			return
		}
		eachOfListpack(data, visit)
	})
}

// ListNodes returns the node count and uncompressed size of a list Object. ok is false for any other
// value.
func ListNodes(v keyspace.Value) (nodes int, bytes int64, ok bool) {
	l, ok := v.Object.(*list.List)
	if !ok {
		return 0, 0, false
	}
	l.EachNode(func(data []byte, _ bool) { bytes += int64(len(data)) })
	return l.Nodes(), bytes, true
}

// listOfNodes builds a list Object from non-empty quicklist nodes, preserving their boundaries. It may
// retain their memory.
func listOfNodes(nodes []rdb.ListNode, l *Limits) (keyspace.Object, error) {
	o := list.New(l.ListMaxSize)
	o.Depth = l.ListCompressDepth
	if o.Depth > 0 && len(nodes) > 2*o.Depth {
		o.Compressor = new(lzf.Compressor)
	}
	for _, n := range nodes {
		o.AppendNode(n.Bytes, n.Plain)
	}
	o.Compressor = nil
	return o, nil
}

// listOfElements builds a list by pushing a copy of each element. It is not used for small lists, which
// readPlainList encodes directly.
func listOfElements(elements [][]byte, l *Limits) (keyspace.Value, error) {
	o := list.New(l.ListMaxSize)
	o.Depth = l.ListCompressDepth
	for _, e := range elements {
		o.Push(e, false)
	}
	if o.Shrink(l.ListMaxSize, true) {
		return listpackValue(keyspace.List, o.Listpack()), nil
	}
	return objectValue(o, nil)
}
