package vectors

import (
	"encoding/binary"
	"hash/fnv"
	"math/bits"
	"math/rand/v2"
	"slices"
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search/vector"
)

// Options holds the immutable parameters of a set.
type Options struct {
	Dim     int // dimension of stored vectors
	Input   int // input dimension with REDUCE, otherwise 0
	Storage vector.Storage
	Links   int
}

// Set is a vector set. It implements [keyspace.Object]. Vectors are passed as little-endian float32
// values. Arguments must not alias the set. Returned slices alias it and are valid until the next
// modification. It is not safe for concurrent use; see [Set.Freeze].
type Set struct {
	Options
	// ID is a random identifier of the set. Added is the highest element ID assigned so far.
	ID, Added uint64

	graph       *vector.Dense
	indexByName *dict.Dict // element name -> indexKey
	metaByIndex *dict.Dict // indexKey -> elementMeta
	attributes  int        // number of elements that have attributes
	matrix      []float32  // projection matrix; nil for the default
}

// New returns an empty set.
func New(o Options) (*Set, error) {
	near, err := vector.NewDense(vector.Options{Dim: o.Dim, Metric: vector.Cosine, Storage: o.Storage, Links: o.Links})
	if err != nil {
		return nil, err
	}
	o.Links = near.Options.Links // NewDense replaces 0 with the default
	return &Set{Options: o, ID: uint64(rand.Uint32()), graph: near, indexByName: dict.New(), metaByIndex: dict.New()}, nil
}

// elementMeta encodes an element's name and attributes, preceded by a uvarint of len(name)<<1. Its low
// bit is set if the attributes are canonical JSON; see [json.Append].
type elementMeta []byte

func newElementMeta(name, attributes []byte) elementMeta {
	n := uint64(len(name)) << 1
	if canonical, err := json.Append(nil, attributes); err == nil && string(canonical) == string(attributes) {
		n |= 1
	}
	t := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen32+len(name)+len(attributes)), n)
	return append(append(t, name...), attributes...)
}

func (t elementMeta) parts() (name, attributes []byte, canonical bool) {
	n, at := binary.Uvarint(t)
	end := at + int(n>>1)
	return t[at:end:end], t[end:], n&1 != 0
}

// indexKey is an element index encoded for storage in a dict.
type indexKey [4]byte

func keyOf(p uint32) (k indexKey) {
	binary.LittleEndian.PutUint32(k[:], p)
	return k
}

// meta returns the name and attributes of element p.
func (s *Set) meta(p uint32) elementMeta {
	k := keyOf(p)
	t, _ := s.metaByIndex.Get(k[:])
	return t
}

// Place returns the index of the named element, or false if it does not exist.
func (s *Set) Place(name []byte) (uint32, bool) {
	p, ok := s.indexByName.Get(name)
	if !ok {
		return 0, false
	}
	return binary.LittleEndian.Uint32(p), true
}

// Name returns the name of the element at index p.
func (s *Set) Name(p uint32) []byte {
	name, _, _ := s.meta(p).parts()
	return name
}

// Attributes returns the JSON attributes of the element at index p, which may be empty.
func (s *Set) Attributes(p uint32) []byte {
	_, attributes, _ := s.meta(p).parts()
	return attributes
}

// Put adds or updates the named element and reports whether it is new. vec has Dim components, or Input
// with REDUCE. ef is the HNSW candidate list size for choosing neighbors.
func (s *Set) Put(name, vec []byte, ef int) (isNew bool) {
	vec = s.reduce(vec)
	if p, ok := s.Place(name); ok {
		s.graph.Replace(p, vec, ef)
		return false
	}
	s.register(name, nil)
	s.Added++
	s.graph.Append(vec, layerOf(name, s.Len()), ef)
	return true
}

// register assigns the next index to name. The caller must then append its vector.
func (s *Set) register(name, attributes []byte) {
	k := keyOf(uint32(s.graph.Len()))
	s.indexByName.Set(name, k[:])
	s.metaByIndex.Set(k[:], newElementMeta(name, attributes))
	if len(attributes) > 0 {
		s.attributes++
	}
}

// layerOf derives an element's top HNSW layer from its name. The result is capped logarithmically in
// the set size n, so crafted names cannot make the graph tall.
func layerOf(name []byte, n int) int {
	h := fnv.New64a()
	_, _ = h.Write(name)
	return min(vector.LayerOf(h.Sum64()), bits.Len(uint(n))/2+1)
}

// Remove deletes the named element and reports whether it existed.
func (s *Set) Remove(name []byte) bool {
	p, ok := s.Place(name)
	if !ok {
		return false
	}
	if len(s.Attributes(p)) > 0 {
		s.attributes--
	}
	s.graph.Remove(p)
	s.indexByName.Delete(name)
	last := keyOf(uint32(s.graph.Len()))
	if k := keyOf(p); k != last { // the graph moved its last element to index p
		moved := elementMeta(slices.Clone(s.meta(uint32(s.graph.Len()))))
		s.metaByIndex.Set(k[:], moved)
		name, _, _ := moved.parts()
		at, _ := s.indexByName.Ref(name)
		copy(at, k[:])
	}
	s.metaByIndex.Delete(last[:])
	return true
}

// SetAttributes replaces the attributes of element p. An empty value removes them.
func (s *Set) SetAttributes(p uint32, attributes []byte) {
	old := s.Attributes(p)
	if len(old) > 0 {
		s.attributes--
	}
	if len(attributes) > 0 {
		s.attributes++
	}
	k := keyOf(p)
	s.metaByIndex.Set(k[:], newElementMeta(slices.Clone(s.Name(p)), attributes))
}

// AttributesCount returns how many elements have attributes.
func (s *Set) AttributesCount() int { return s.attributes }

// Numbers returns the vector of element p, at its stored precision.
func (s *Set) Numbers(p uint32) []float64 { return s.graph.Numbers(nil, p) }

// Stored returns the raw stored vector of element p, its norm and, for Q8, its quantization range.
func (s *Set) Stored(p uint32) (numbers []byte, norm, largest float32) { return s.graph.Stored(p) }

// Layers returns the number of the top HNSW layer.
func (s *Set) Layers() int { return s.graph.Top() }

// Links returns the neighbors of element p in each layer, starting at layer 0.
func (s *Set) Links(p uint32) [][]uint32 {
	all := make([][]uint32, s.graph.Layer(p)+1)
	for i := range all {
		all[i] = s.graph.Linked(p, i)
	}
	return all
}

// Similarity returns the cosine similarity of elements p and q, scaled from 0 (opposite) to 1 (same
// direction).
func (s *Set) Similarity(p, q uint32) float64 { return 1 - s.graph.Distance(p, q)/2 }

// Kind implements [keyspace.Object].
func (s *Set) Kind() keyspace.Kind { return keyspace.Vectors }

// Encoding implements [keyspace.Object].
func (s *Set) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object]: the number of elements.
func (s *Set) Len() int { return s.graph.Len() }

// MemoryUsage implements [keyspace.Object]. It is exact.
func (s *Set) MemoryUsage(samples int) int64 {
	return int64(unsafe.Sizeof(*s)) + s.graph.Memory() + s.indexByName.MemoryUsage(samples) + s.metaByIndex.MemoryUsage(samples) +
		int64(len(s.matrix))*4
}

// FreeEffort implements [keyspace.Object].
func (s *Set) FreeEffort() int { return s.Len() }

// Freeze implements [keyspace.Object].
func (s *Set) Freeze() keyspace.Object {
	f := *s
	f.graph, f.indexByName, f.metaByIndex = s.graph.Freeze(), s.indexByName.Freeze(), s.metaByIndex.Freeze()
	return &f
}

// Room returns the maximum number of neighbors per element in the given layer.
func (s *Set) Room(layer int) int { return s.graph.Room(layer) }
