package vector

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"
)

// A saved graph has the links of an index without its vectors. Each node is identified by a
// fingerprint of its vector, so the graph can be applied to whichever vectors are present later.
// It is a sequence of chunks:
//
//	chunk  version, Room(1), number of the first node (uvarints); nodes; CRC-32C of all that
//	node   fingerprint (8 bytes), highest layer (1 byte); for each layer from 0 on: the number of
//	       links and the numbers of the linked nodes (uvarints)
const (
	savedVersion = 1
	chunkBytes   = 64 << 10
)

// fingerprint identifies a row across processes. A collision only costs recall.
func fingerprint(row []byte) uint64 {
	return uint64(checksum(row))<<32 | uint64(crc32.ChecksumIEEE(row))
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// SaveGraph returns the graph as it is now, in chunks for [Index.LoadGraph]. It takes constant time.
// The sequence may be read on another goroutine; a chunk is valid until the next.
func (x *Index) SaveGraph() iter.Seq[[]byte] {
	if x.saved != nil {
		return slices.Values(x.saved.chunks)
	}
	d := x.d.Freeze()
	return func(yield func([]byte) bool) {
		var b []byte
		for p := uint32(0); int(p) < d.linked && !d.Flat; {
			b = binary.AppendUvarint(binary.AppendUvarint(append(b[:0], savedVersion), uint64(d.Room(1))), uint64(p))
			for ; int(p) < d.linked && len(b) < chunkBytes; p++ {
				b = d.appendNode(b, p)
			}
			if b = le.AppendUint32(b, checksum(b)); !yield(b) {
				return
			}
		}
	}
}

func (d *Dense) appendNode(b []byte, p uint32) []byte {
	top := d.Layer(p)
	b = append(le.AppendUint64(b, fingerprint(d.bytes.at(p))), byte(top))
	for layer := range top + 1 {
		links := linked(d.links(p, layer))
		b = binary.AppendUvarint(b, uint64(len(links)))
		for _, l := range links {
			b = binary.AppendUvarint(b, uint64(l-1))
		}
	}
	return b
}

// savedGraph is a graph that is being restored.
type savedGraph struct {
	chunks  [][]byte
	bytes   int64
	decoded int // chunks
	nodes   []savedNode
	first   map[uint64]uint32 // by fingerprint: a node without a vector, + 1
	limit   int               // the places from here on have no saved node; -1: not known yet
	adopted int               // nodes with a vector
	checked int               // nodes that repair has looked at
}

type savedNode struct {
	links   []byte // from the highest layer's number on
	same    uint32 // the next node with this fingerprint, + 1
	id      uint32 // of its vector
	place   uint32 // that the vector had when it was adopted
	adopted bool
}

// LoadGraph takes the next chunk of a saved graph, and keeps it. The caller then adds all vectors with
// [Index.Add] before it calls [Index.Link]. What is damaged or does not fit the vectors is rebuilt.
func (x *Index) LoadGraph(chunk []byte) {
	if x.d.Flat || x.d.linked > 0 {
		return
	}
	if x.saved == nil {
		x.saved = &savedGraph{first: map[uint64]uint32{}, limit: -1}
	}
	x.saved.chunks = append(x.saved.chunks, chunk)
	x.saved.bytes += int64(len(chunk))
}

// Restoring reports whether a graph was loaded that [Index.Link] has not applied completely.
func (x *Index) Restoring() bool { return x.saved != nil }

func (s *savedGraph) memory() int64 {
	const perNode = 64 // its savedNode and its entry in first
	return s.bytes + int64(len(s.nodes))*perNode
}

// restore does one step of applying the saved graph, and returns its cost in bytes compared.
func (x *Index) restore() (cost int) {
	s, d := x.saved, x.d
	if s.limit < 0 || s.limit > d.n {
		s.limit = d.n
	}
	switch {
	case s.decoded < len(s.chunks):
		if s.decoded++; !s.decode(s.chunks[s.decoded-1], d.Room(1)) {
			x.saved = nil
		}
		return yieldBytes
	case s.checked == 0 && d.linked < s.limit:
		x.adopt()
		return d.width + d.Room(0)*compareBytes
	case s.adopted < len(s.nodes)-len(s.nodes)/staleShare:
		d.unlinkAll()
		x.saved = nil
	case s.checked < len(s.nodes):
		s.checked++
		return x.repair(&s.nodes[s.checked-1])
	default:
		x.saved = nil
	}
	return 0
}

// staleShare: a graph that has lost more than one node in so many is rebuilt, and a node that has lost
// more than one link in so many is linked again.
const staleShare = 4

// decode appends the nodes of a chunk, and reports whether it is sound.
func (s *savedGraph) decode(chunk []byte, room int) bool {
	end := len(chunk) - crc32.Size
	if end < 0 || checksum(chunk[:end]) != le.Uint32(chunk[end:]) {
		return false
	}
	r := varints{rest: chunk[:end]}
	if r.next() != savedVersion || r.next() != uint64(room) || r.next() != uint64(len(s.nodes)) {
		return false
	}
	for len(r.rest) > 8 {
		sum := le.Uint64(r.rest)
		r.rest = r.rest[8:]
		if len(s.nodes) == cap(s.nodes) { // append would copy them several times as often
			s.nodes = slices.Grow(s.nodes, len(s.nodes))
		}
		s.nodes = append(s.nodes, savedNode{links: r.rest, same: s.first[sum]})
		s.first[sum] = uint32(len(s.nodes))
		top := r.next()
		if top > LayersMax {
			return false
		}
		for range top + 1 {
			n := r.next()
			if n > uint64(2*room) {
				return false
			}
			for range n {
				r.next()
			}
		}
	}
	return len(r.rest) == 0 && !r.failed
}

// varints reads unsigned varints. After a failure it returns zeros.
type varints struct {
	rest   []byte
	failed bool
}

func (r *varints) next() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.rest, r.failed = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// adopt gives the first unlinked vector its saved links to the vectors that were adopted before it.
// Each link is checked as it is made, so the graph is consistent whatever the chunks say. A vector
// without a saved node moves behind the others.
func (x *Index) adopt() {
	s, d := x.saved, x.d
	p := uint32(d.linked)
	sum := fingerprint(d.bytes.at(p))
	at := s.first[sum]
	if at == 0 {
		s.limit--
		x.swap(p, uint32(s.limit))
		return
	}
	node := &s.nodes[at-1]
	s.first[sum] = node.same
	r := varints{rest: node.links}
	top := int(r.next())
	d.place(top)
	if p == 0 || top > d.top {
		d.entry, d.top = p, top
	}
	for layer := range top + 1 {
		for range r.next() {
			if other := r.next(); other < uint64(len(s.nodes)) && s.nodes[other].adopted {
				if q, ok := x.placeOf(&s.nodes[other]); ok {
					d.connect(p, q, layer)
				}
			}
		}
	}
	node.id, node.place, node.adopted = *x.numbers.first(p), p, true
	s.adopted++
}

// placeOf returns where the vector of an adopted node is. Only a deletion moves it.
func (x *Index) placeOf(node *savedNode) (p uint32, ok bool) {
	if int(node.place) < x.d.n && *x.numbers.first(node.place) == node.id {
		return node.place, true
	}
	p, ok = x.places[node.id]
	return p, ok
}

// connect links the latest vector of the graph with an earlier one, if both can have the link.
func (d *Dense) connect(p, q uint32, layer int) {
	if q >= p || layer > 0 && d.Layer(q) < layer {
		return
	}
	mine, theirs := d.links(p, layer), d.links(q, layer)
	if mine[len(mine)-1] == 0 && theirs[len(theirs)-1] == 0 && !slices.Contains(mine, q+1) {
		d.add(p, q, layer)
		d.add(q, p, layer)
	}
}

// repair links a vector again if it has lost too many of its saved neighbours, and returns the cost.
func (x *Index) repair(node *savedNode) (cost int) {
	d := x.d
	p, ok := x.placeOf(node)
	if !node.adopted || !ok || int(p) >= d.linked {
		return compareBytes
	}
	r := varints{rest: node.links}
	r.next()
	if had, has := int(r.next()), len(linked(d.links(p, 0))); has > 0 && has >= had-had/staleShare {
		return compareBytes
	}
	d.begin()
	layer := d.Layer(p)
	d.leave(p)
	d.enter(p, layer, 0)
	return yieldBytes
}
