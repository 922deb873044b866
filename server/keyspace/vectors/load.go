package vectors

import (
	"cmp"
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// ErrDamaged means that a set that was read is damaged.
var ErrDamaged = errors.New("a vector set is damaged")

// Node is an element as files have it.
type Node struct {
	ID            uint64 // from 1 on
	Name          []byte
	Attributes    []byte
	Numbers       []byte // as they are stored
	Norm, Largest float32
	Links         [][]uint64 // the ids of the neighbours in each layer
}

// Loader makes a set of what files have. Its nodes come in any order.
type Loader struct {
	set   *Set
	ids   []idAt
	links []uint64 // of all nodes: see Add
	top   int      // the highest layer so far
	entry uint32   // the first place in it
}

type idAt struct {
	id uint64
	at uint32 // the place
}

// NewLoader begins with an empty set. matrix is the one that reduces vectors, if Input is set.
func NewLoader(o Options, matrix []byte) (*Loader, error) {
	s, err := New(o)
	if err != nil || o.Input != 0 && !s.setMatrix(matrix) {
		return nil, ErrDamaged
	}
	return &Loader{set: s, top: -1}, nil
}

// Add adds a node. Nothing of it is kept.
func (l *Loader) Add(n *Node) error {
	s, layer := l.set, len(n.Links)-1
	if _, twice := s.places.Get(n.Name); twice {
		return ErrDamaged
	}
	p := uint32(s.Len())
	s.enter(n.Name, n.Attributes)
	if !s.near.AppendStored(n.Numbers, n.Norm, n.Largest, layer) {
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

// gapsMost is how many ids there may be for each node if a table has them all.
const gapsMost = 8

// byID returns a function that finds the place of an id.
func (l *Loader) byID() (find func(id uint64) (at uint32, ok bool), err error) {
	all := slices.Clone(l.ids)
	slices.SortFunc(all, func(a, b idAt) int { return cmp.Compare(a.id, b.id) })
	for i := range all {
		if all[i].id == 0 || i > 0 && all[i].id == all[i-1].id {
			return nil, ErrDamaged
		}
	}
	if n := len(all); n == 0 || all[n-1].id > uint64(n)*gapsMost {
		return func(id uint64) (uint32, bool) {
			i, ok := slices.BinarySearchFunc(all, id, func(a idAt, id uint64) int { return cmp.Compare(a.id, id) })
			if !ok {
				return 0, false
			}
			return all[i].at, true
		}, nil
	}
	places := make([]uint32, all[len(all)-1].id+1) // plus one
	for _, one := range all {
		places[one.id] = one.at + 1
	}
	return func(id uint64) (uint32, bool) {
		if id >= uint64(len(places)) || places[id] == 0 {
			return 0, false
		}
		return places[id] - 1, true
	}, nil
}

// Set returns the set once all nodes are there. If its graph has more links than there is room
// for, it is made anew.
func (l *Loader) Set() (*Set, error) {
	find, err := l.byID()
	if err != nil {
		return nil, err
	}
	near, rest := l.set.near, l.links
	tooMany := false
	var places []uint32
	for p := range uint32(near.Len()) {
		for layer := range near.Layer(p) + 1 {
			links := rest[1 : 1+rest[0]]
			rest = rest[1+rest[0]:]
			places = places[:0]
			for _, id := range links {
				at, ok := find(id)
				if !ok {
					return nil, ErrDamaged
				}
				places = append(places, at)
			}
			if len(places) > near.Room(layer) {
				tooMany = true
			} else if err := near.SetLinks(p, layer, places); err != nil {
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

// EachNode visits all elements, in the order of their places, with links as places + 1. What a
// node has is valid until the next.
func (s *Set) EachNode(visit func(n *Node)) {
	var n Node
	for p := range uint32(s.Len()) {
		n.ID = uint64(p) + 1
		n.Name, n.Attributes, _ = s.text(p).parts()
		n.Numbers, n.Norm, n.Largest = s.near.Stored(p)
		n.Links = slices.Grow(n.Links[:0], vector.LayersMax+1)[:s.near.Layer(p)+1]
		for layer := range n.Links {
			n.Links[layer] = n.Links[layer][:0]
			for _, q := range s.near.Linked(p, layer) {
				n.Links[layer] = append(n.Links[layer], uint64(q)+1)
			}
		}
		visit(&n)
	}
}
