package vectors

import (
	"cmp"
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// ErrDamaged is returned when a serialized vector set is corrupt.
var ErrDamaged = errors.New("a vector set is damaged")

// Node is the RDB representation of an element.
type Node struct {
	ID            uint64 // at least 1
	Name          []byte
	Attributes    []byte
	Numbers       []byte // vector components in storage format
	Norm, Largest float32
	Links         [][]uint64 // neighbor IDs in each HNSW layer
}

// Loader builds a Set from deserialized nodes, which may arrive in any order.
type Loader struct {
	set   *Set
	ids   []idAt
	links []uint64 // per node and layer: a count, then the neighbor IDs
	top   int      // the highest layer so far
	entry uint32   // HNSW entry point: the first element in the top layer
}

type idAt struct {
	id uint64
	at uint32 // element index
}

// NewLoader returns a Loader for an empty set. matrix is the REDUCE projection matrix, used if o.Input
// is non-zero.
func NewLoader(o Options, matrix []byte) (*Loader, error) {
	s, err := New(o)
	if err != nil || o.Input != 0 && !s.setMatrix(matrix) {
		return nil, ErrDamaged
	}
	return &Loader{set: s, top: -1}, nil
}

// Add adds a node. It does not retain n or its slices.
func (l *Loader) Add(n *Node) error {
	s, layer := l.set, len(n.Links)-1
	if _, dup := s.indexByName.Get(n.Name); dup {
		return ErrDamaged
	}
	p := uint32(s.Len())
	s.register(n.Name, n.Attributes)
	if !s.graph.AppendStored(n.Numbers, n.Norm, n.Largest, layer) {
		return ErrDamaged
	}
	l.ids = append(l.ids, idAt{n.ID, p})
	for _, links := range n.Links {
		l.links = append(append(l.links, uint64(len(links))), links...)
	}
	if layer > l.top {
		l.top, l.entry = layer, p
	}
	s.Added = max(s.Added, n.ID)
	return nil
}

// maxIDSparsity is the largest ratio of highest ID to node count at which byID uses a direct lookup
// table instead of binary search.
const maxIDSparsity = 8

// byID returns a function that maps a node ID to its element index.
func (l *Loader) byID() (find func(id uint64) (at uint32, ok bool), err error) {
	all := slices.Clone(l.ids)
	slices.SortFunc(all, func(a, b idAt) int { return cmp.Compare(a.id, b.id) })
	for i := range all {
		if all[i].id == 0 || i > 0 && all[i].id == all[i-1].id {
			return nil, ErrDamaged
		}
	}
	if n := len(all); n == 0 || all[n-1].id > uint64(n)*maxIDSparsity {
		return func(id uint64) (uint32, bool) {
			i, ok := slices.BinarySearchFunc(all, id, func(a idAt, id uint64) int { return cmp.Compare(a.id, id) })
			if !ok {
				return 0, false
			}
			return all[i].at, true
		}, nil
	}
	indexes := make([]uint32, all[len(all)-1].id+1) // index + 1; zero means absent
	for _, one := range all {
		indexes[one.id] = one.at + 1
	}
	return func(id uint64) (uint32, bool) {
		if id >= uint64(len(indexes)) || indexes[id] == 0 {
			return 0, false
		}
		return indexes[id] - 1, true
	}, nil
}

// Set links the added nodes and returns the set. If any node has more neighbors than its layer allows,
// it rebuilds the graph.
func (l *Loader) Set() (*Set, error) {
	find, err := l.byID()
	if err != nil {
		return nil, err
	}
	near, rest := l.set.graph, l.links
	tooMany := false
	var indexes []uint32
	for p := range uint32(near.Len()) {
		for layer := range near.Layer(p) + 1 {
			links := rest[1 : 1+rest[0]]
			rest = rest[1+rest[0]:]
			indexes = indexes[:0]
			for _, id := range links {
				at, ok := find(id)
				if !ok {
					return nil, ErrDamaged
				}
				indexes = append(indexes, at)
			}
			if len(indexes) > near.Room(layer) {
				tooMany = true
			} else if err := near.SetLinks(p, layer, indexes); err != nil {
				return nil, err
			}
		}
	}
	if tooMany {
		near.Build()
		return l.set, nil
	}
	return l.set, near.Complete(l.entry)
}

// EachNode visits all elements in index order, using index + 1 as the node ID. n is valid only during
// the call.
func (s *Set) EachNode(visit func(n *Node)) {
	var n Node
	for p := range uint32(s.Len()) {
		n.ID = uint64(p) + 1
		n.Name, n.Attributes, _ = s.meta(p).parts()
		n.Numbers, n.Norm, n.Largest = s.graph.Stored(p)
		n.Links = slices.Grow(n.Links[:0], vector.LayersMax+1)[:s.graph.Layer(p)+1]
		for layer := range n.Links {
			n.Links[layer] = n.Links[layer][:0]
			for _, q := range s.graph.Linked(p, layer) {
				n.Links[layer] = append(n.Links[layer], uint64(q)+1)
			}
		}
		visit(&n)
	}
}
