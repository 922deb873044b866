package codec

import (
	"math"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/vectors"
	"github.com/vedette-ha/vedette/server/search/vector"
)

// Flags in the RDB header of a vector set.
const (
	vectorsReduced    = 1
	vectorsAttributes = 2
)

// writeVectors streams a vector set to w without buffering, since it can serialize to a hundred million
// numbers and strings.
func writeVectors(w *rdb.Writer, v keyspace.Value) {
	s := v.Object.(*vectors.Set)
	w.PutValue(rdb.Value{Kind: rdb.KindVectors, Type: rdb.TypeModule2, EachPart: func(put func(*rdb.ModulePart)) {
		var part rdb.ModulePart
		ints := func(all ...uint64) {
			for _, n := range all {
				part = rdb.ModulePart{Code: rdb.ModuleUint, Int: n}
				put(&part)
			}
		}
		text := func(b []byte) {
			part = rdb.ModulePart{Code: rdb.ModuleString, String: b}
			put(&part)
		}
		matrix, flags := s.Matrix(), uint64(0)
		if matrix != nil {
			flags |= vectorsReduced
		}
		if s.AttributesCount() > 0 {
			flags |= vectorsAttributes
		}
		ints(uint64(s.Dim), uint64(s.Len()), uint64(s.Storage)|uint64(s.Options.Links)<<8, flags)
		if matrix != nil {
			ints(uint64(s.Input))
			text(matrix)
		}
		s.EachNode(func(n *vectors.Node) {
			text(n.Name)
			if flags&vectorsAttributes != 0 {
				text(n.Attributes)
			}
			text(n.Numbers)
			numbers := uint64(3)
			for _, links := range n.Links {
				numbers += uint64(2 + len(links))
			}
			ints(numbers, n.ID, uint64(len(n.Links)-1))
			for layer, links := range n.Links {
				ints(uint64(len(links)), uint64(s.Room(layer)))
				ints(links...)
			}
			ints(uint64(math.Float32bits(n.Norm)) | uint64(math.Float32bits(n.Largest))<<32)
		})
	}})
}

// vectorsReader reads the numbers and strings of a serialized vector set in order.
type vectorsReader struct {
	parts *rdb.PackedParts
	bad   bool
}

func (r *vectorsReader) next(code byte) rdb.ModulePart {
	p, ok := r.parts.Next()
	if !ok || p.Code != code {
		r.bad = true
		return rdb.ModulePart{}
	}
	return p
}

func (r *vectorsReader) int() uint64    { return r.next(rdb.ModuleUint).Int }
func (r *vectorsReader) string() []byte { return r.next(rdb.ModuleString).String }

func readVectors(v *rdb.Value) (keyspace.Value, error) {
	if v.ModuleVersion != 0 || v.Packed == nil {
		return keyspace.Value{}, errCorruptModule
	}
	r := vectorsReader{parts: v.Packed}
	dim, n, kind, flags := r.int(), r.int(), r.int(), r.int()
	o := vectors.Options{Dim: int(min(dim, vector.DimMax+1)), Storage: vector.Storage(kind), Links: int(kind >> 8 & math.MaxUint16)}
	var matrix []byte
	if flags&vectorsReduced != 0 {
		o.Input, matrix = int(min(r.int(), vector.DimMax+1)), r.string()
	}
	if n == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	l, err := vectors.NewLoader(o, matrix)
	if err != nil || r.bad || kind&0xff > uint64(vector.Binary) {
		return keyspace.Value{}, errCorruptModule
	}
	for ; n > 0; n-- {
		node := vectors.Node{Name: r.string()}
		if flags&vectorsAttributes != 0 {
			node.Attributes = r.string()
		}
		node.Numbers = r.string()
		r.readGraphNode(&node)
		if r.bad {
			return keyspace.Value{}, errCorruptModule
		}
		if err := l.Add(&node); err != nil {
			return keyspace.Value{}, err
		}
	}
	if _, more := r.parts.Next(); more {
		return keyspace.Value{}, errCorruptModule
	}
	s, err := l.Set()
	if err != nil {
		return keyspace.Value{}, err
	}
	return objectValue(s, nil)
}

// readGraphNode reads the HNSW data of a node: its ID, the links of each layer, and its scale factors.
func (r *vectorsReader) readGraphNode(node *vectors.Node) {
	const versionWithWorstLink = 1 // node format that also stores each layer's worst link
	r.int()                        // skip the count of integers that follow
	node.ID = r.int()
	header := r.int()
	topLayer, version := header&0xff, header>>24
	if topLayer > vector.LayersMax || version > versionWithWorstLink {
		r.bad = true
	}
	for layer := uint64(0); layer <= topLayer && !r.bad; layer++ {
		n := r.int()
		r.int() // skip the layer's link capacity
		var links []uint64
		for ; n > 0 && !r.bad; n-- {
			links = append(links, r.int())
		}
		if node.Links = append(node.Links, links); version == versionWithWorstLink {
			r.int()
		}
	}
	lengths := r.int()
	node.Norm, node.Largest = math.Float32frombits(uint32(lengths)), math.Float32frombits(uint32(lengths>>32))
}
